//go:build redis

package differential

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/lead"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// eachServer runs a subtest for each Redis or Valkey binary in $MIGRATE_SERVERS, passing its path
// as program. readGrammar loads a grammar of Redis commands, and g.sequence(seed, section)
// generates a reproducible list of random commands from it. The flags -seed, -sequences and
// -section set firstSeed, sequences and only. compareAll fails the test unless two servers hold the
// same data. It rechecks a key that differs, which allows for replication lag.

// TestLead_RealReplicasFollowVegaDB tests package lead, which serves VegaDB's data over the Redis
// replication protocol. It makes a real Redis or Valkey server a replica of VegaDB with REPLICAOF,
// runs generated commands on VegaDB, and compares the data on both servers.
func TestLead_RealReplicasFollowVegaDB(t *testing.T) {
	eachServer(t, leadGenerated)
}

func leadGenerated(t *testing.T, program string) {
	port := freePort(t)
	realredis.StartProgram(t, program, "--port", port)
	replica := redis.Server{Address: "127.0.0.1:" + port}
	node := vegadbtest.Start(t)
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		done <- lead.Serve(ctx, l, lead.Options{Client: db, Logf: t.Logf})
	}()
	defer func() { cancel(); <-done }()

	g := readGrammar(t)
	seed := *firstSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixMilli())
	}
	t.Logf("seed %d", seed)
	vega := resptest.Dial(t, node.Addr())
	old := resptest.Dial(t, replica.Address)
	// Skip the hash field expiration commands if the replica does not support them.
	if !strings.Contains(old.Do("COMMAND", "INFO", "hpexpire"), "hpexpire") {
		g.forms = slices.DeleteFunc(g.forms, func(f form) bool { return f.name[0] == 'H' && strings.Contains(f.name, "EX") })
	}
	// These commands trigger a full resynchronization, which would hide incorrectly replicated
	// changes.
	g.forms = slices.DeleteFunc(g.forms, func(f form) bool { return strings.HasPrefix(f.name, "FLUSH") || f.name == "SWAPDB" })
	run := func(n int) {
		for range n {
			for _, s := range g.sequence(seed, *only) {
				vega.Do(s.words())
			}
			seed++
		}
	}
	run(50)
	// The replica must receive this function, along with the existing data, in its initial
	// synchronization.
	vega.Do("FUNCTION", "LOAD", "#!lua name=led\nredis.register_function{function_name='seven', callback=function() return 7 end, flags={'no-writes'}}")
	_, leadPort, _ := net.SplitHostPort(l.Addr().String())
	if reply := old.Do("REPLICAOF", "127.0.0.1", leadPort); reply != "+OK\r\n" {
		t.Fatalf("REPLICAOF = %q, want OK", reply)
	}
	// Keep writing while the replica synchronizes.
	for begin := time.Now(); !strings.Contains(old.Do("INFO", "replication"), "master_link_status:up"); run(1) {
		if time.Since(begin) > time.Minute {
			t.Fatal("the replica's link is still down after a minute")
		}
	}
	if reply := old.Do("FCALL_RO", "seven", "0"); reply != ":7\r\n" {
		t.Errorf("FCALL_RO of VegaDB's function on the replica = %s, want 7", reply)
	}
	// From here on, changes reach the replica through the replication stream.
	for n := 0; n < *sequences; n += 50 {
		run(50)
		compareAll(t, "before seed "+strconv.FormatUint(seed, 10), node.Addr(), replica.Address)
		if t.Failed() {
			t.FailNow()
		}
	}
}
