//go:build integration || long

package app_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file holds a differential test of the router, the proxy that forwards clients' commands to a
// cluster. Clients must not be able to tell a router from a single node, so the test uses a
// standalone node as the reference for every reply, including errors. TestRouter_ServesARealCluster
// runs it against an empty cluster.

// randomDataCommand returns a random data command, valid or invalid, whose reply does not depend on
// the current time.
func randomDataCommand(r *rand.Rand) []string {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	key := func() string { return fmt.Sprintf("key:%d", r.IntN(12)) }
	value := func() string {
		// The values include the largest int64, which makes INCR overflow, and bytes that are
		// special in RESP.
		return pick("", "1", "-7", "9223372036854775807", "word", "\x00\r\n\xff", strings.Repeat("x", r.IntN(3000)))
	}
	// Expiration times: two in the year 2100, three in the past, and two invalid ones.
	expiry := func() string { return pick("4102444800", "4102444801", "1", "0", "-5", "x", "99999999999999999999") }
	args := []string{pick("SET", "set", "GET", "GETSET", "GETDEL", "GETEX", "APPEND", "STRLEN", "INCR", "DECR", "INCRBY", "DECRBY",
		"SETNX", "SETEX", "PSETEX", "MSET", "MGET", "DEL", "UNLINK", "EXISTS", "TOUCH", "TYPE", "EXPIREAT", "PEXPIREAT", "PERSIST",
		"EXPIRETIME", "PEXPIRETIME", "TTL")}
	switch strings.ToUpper(args[0]) {
	case "SET":
		args = append(args, key(), value())
		for range r.IntN(3) {
			args = append(args, pick("NX", "XX", "GET", "KEEPTTL", "EXAT", "PXAT", expiry(), "junk"))
		}
	case "GETSET", "APPEND", "SETNX":
		args = append(args, key(), value())
	case "SETEX", "PSETEX":
		// Use only invalid TTLs, because a valid one would be relative to the current time.
		args = append(args, key(), pick("-1", "0", "x"), value())
	case "GETEX":
		args = append(args, key())
		if r.IntN(2) == 0 {
			args = append(args, pick("EXAT", "PERSIST", "junk"), expiry())
		}
	case "INCRBY", "DECRBY":
		args = append(args, key(), pick("1", "-3", "x", "9223372036854775807"))
	case "EXPIREAT", "PEXPIREAT":
		args = append(args, key(), expiry())
		if r.IntN(3) == 0 {
			args = append(args, pick("NX", "XX", "GT", "LT", "junk"))
		}
	case "MSET":
		for range 1 + r.IntN(5) {
			args = append(args, key(), value())
		}
	case "MGET", "DEL", "UNLINK", "EXISTS", "TOUCH":
		for range 1 + r.IntN(5) {
			args = append(args, key())
		}
	default:
		args = append(args, key())
	}
	if r.IntN(30) == 0 { // occasionally drop some arguments
		args = args[:1+r.IntN(len(args))]
	}
	if args[0] == "TTL" { // a TTL depends on the current time
		args[0] = "EXPIRETIME"
	}
	return args
}

// testRepliesMatchNode sends the same random pipelines to the router r and to a standalone node,
// and checks that the replies are identical byte for byte. proto is the RESP version, "2" or "3".
// Receive returns the next reply as raw RESP, and Next returns it as readable text.
func testRepliesMatchNode(t *testing.T, r *testRouter, proto string) {
	node := vegadbtest.Start(t)
	direct := resptest.Dial(t, node.Addr())
	routed := r.dial()
	for _, c := range []*resptest.Client{direct, routed} {
		c.Send("HELLO " + proto)
		c.Next()
	}
	rnd := rand.New(rand.NewPCG(1, 2))
	// Send 15 pipelines normally, and 60 with the "long" build tag.
	for round := 0; round < suite.Size(15, 60) && !t.Failed(); round++ {
		var commands [][]string
		var pipeline []byte
		for range 1 + rnd.IntN(60) {
			args := randomDataCommand(rnd)
			commands = append(commands, args)
			pipeline = append(pipeline, resptest.Command(args)...)
		}
		// Write in the background, so that a large pipeline cannot deadlock with its unread
		// replies.
		go direct.Write(pipeline)
		go routed.Write(pipeline)
		// Read every reply even after a mismatch, so that no command outlives this test.
		for _, args := range commands {
			want := direct.Receive()
			got := routed.Receive()
			if got != want {
				t.Errorf("reply to %q:\n got %.200q\nwant %.200q", args, got, want)
			}
		}
	}
	// DBSIZE adds up the partitions that each node leads, so it can miss a partition during a
	// leadership transfer. Retry until it matches.
	direct.Send("DBSIZE")
	want := direct.Next()
	r.eventually("DBSIZE matches the standalone node", func() bool {
		routed.Send("DBSIZE")
		return routed.Next() == want
	})
}
