//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"
)

// The replies in this file are those of Redis 8.8.

func TestInfo_CountsTheHitsAndMissesOfRedis(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect()
	c.send("XADD x 1-1 f v\r\n")
	for request, want := range map[string]string{
		"XREAD STREAMS x none 0 0": "keyspace_hits:2\r\nkeyspace_misses:2\r\n",
		"MEMORY USAGE x":           "keyspace_hits:0\r\nkeyspace_misses:0\r\n",
		"MEMORY USAGE none":        "keyspace_hits:0\r\nkeyspace_misses:0\r\n",
	} {
		for _, way := range []string{
			"%s", "MULTI\r\n%s\r\nEXEC", "MULTI\r\nDEL {x}a\r\n%s\r\nEXEC", `EVAL "return redis.call(unpack(ARGV))" 0 %s`,
		} {
			c.send("CONFIG RESETSTAT\r\n" + fmt.Sprintf(way, request) + "\r\n")
			if info := c.send("INFO stats\r\n"); !strings.Contains(info, want) {
				t.Errorf("%q as %q: %.45q", request, way, info[strings.Index(info, "keyspace_hits"):])
			}
		}
	}
}

func TestReplies_OfRareRequestsAreThoseOfRedis(t *testing.T) {
	var members strings.Builder
	for i := range 128 {
		fmt.Fprintf(&members, " m%060d", i)
	}
	for request, want := range map[string]string{
		"SADD s" + members.String() + "\r\nSSCAN s 0 COUNT 50": "*2\r\n$1\r\n0\r\n*128\r\n",
		"HELLO 3\r\nCLIENT TRACKING ON BCAST\r\nCLIENT INFO":   " flags=tB ",
		"CONFIG SET maxmemory 0 MAXMEMORY 0":                   "'maxmemory') - duplicate parameter",
		"COMMAND GETKEYS ZINTERSTORE out 5 a":                  "-ERR Invalid arguments specified for command",
		"COMMAND GETKEYS MSETEX 2 a 1 b 2":                     "*2\r\n$1\r\na\r\n$1\r\nb\r\n",
		"COMMAND GETKEYS EVAL script 0":                        "*0\r\n",
	} {
		if got := newHarness(t, harnessOptions{}).connect().send(request + "\r\n"); !strings.Contains(got, want) {
			t.Errorf("%.60q: %.200q lacks %q", request, got, want)
		}
	}
}
