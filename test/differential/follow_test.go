//go:build redis

package differential

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests live migration from Redis or Valkey. A follow.Follower connects to the old server
// as a replica, copies its data into VegaDB, and then applies its replication stream.
//
// eachServer runs a subtest for each Redis or Valkey binary in $MIGRATE_SERVERS, passing its path
// as program. readGrammar loads a grammar of Redis commands, and g.sequence(seed, section)
// generates a reproducible list of random commands from it. The flags -seed, -sequences and
// -section set firstSeed, sequences and only. serversAgree filters out commands on which Redis and
// Valkey versions disagree, and compareAll fails the test unless two servers hold the same data.

// servers returns the server binaries listed in MIGRATE_SERVERS, separated by colons. If the
// variable is not set, the migration tests have nothing to run.
func servers() []string {
	return strings.FieldsFunc(os.Getenv("MIGRATE_SERVERS"), func(r rune) bool { return r == ':' })
}

func TestFollower_MirrorsTheOldServer(t *testing.T) {
	eachServer(t, followGenerated)
}

// followGenerated runs a Follower against a real server that executes generated commands. After
// every 50 sequences, it may close the Follower's connection to either server, and then checks that
// both servers hold the same data.
func followGenerated(t *testing.T, program string) {
	port := freePort(t)
	realredis.StartProgram(t, program, "--port", port, "--repl-diskless-sync-delay", "0", "--repl-diskless-sync", "yes")
	source := redis.Server{Address: "127.0.0.1:" + port}
	node := vegadbtest.Start(t)
	target := redis.Server{Address: node.Addr()}
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	g := readGrammar(t)
	seed := *firstSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixMilli())
	}
	t.Logf("seed %d", seed)
	old := resptest.Dial(t, source.Address)
	vega := resptest.Dial(t, target.Address)
	run := func(n int) {
		for range n {
			for _, s := range g.sequence(seed, *only) {
				if serversAgree(s) {
					old.Do(s.words())
				}
			}
			seed++
		}
	}
	// Create data for the initial copy before the Follower starts.
	run(100)
	f := follow.New(follow.Options{
		Source: source, Target: target, Client: db, Logf: t.Logf,
		Load: loader.LoadOptions{Store: loader.StoreIn(db, false)},
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		err := f.Run(ctx)
		if ctx.Err() == nil {
			t.Errorf("the Follower stopped unexpectedly: %v", err)
		}
		done <- err
	}()
	defer func() { cancel(); <-done }()
	// Keep writing during the initial copy.
	for followed := false; !followed; followed = f.Status().Phase == follow.Following {
		run(1)
	}
	// XREADGROUP changes the consumer group's state, which must be replicated too.
	old.Pipeline([][]string{{"XADD", "jobs", "1-1", "a", "b"}, {"XGROUP", "CREATE", "jobs", "g", "0"}, {"XREADGROUP", "GROUP", "g", "c", "STREAMS", "jobs", ">"}})
	compareAll(t, "after XREADGROUP", source.Address, target.Address)
	r := rand.New(rand.NewPCG(seed, 1))
	for n := 0; n < *sequences; n += 50 {
		run(50)
		// Each of the two connections is closed with a probability of one in six.
		switch r.IntN(6) {
		case 0:
			old.Do("CLIENT", "KILL", "TYPE", "replica")
		case 1:
			vega.Do("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		}
		compareAll(t, "before seed "+strconv.FormatUint(seed, 10), source.Address, target.Address)
		if t.Failed() {
			t.Logf("%+v", f.Status())
			t.FailNow()
		}
	}
	t.Logf("%+v", f.Status())
}

// freePort returns a local TCP port that is currently unused.
func freePort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port
}
