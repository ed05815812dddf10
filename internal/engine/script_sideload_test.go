//go:build integration || long

package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests scripts and cross-partition commands on large collections. Both run on copies of
// their keys, yet their cost in log space and memory must not grow with the size of the collection.
// A large result is sideloaded, which means that it is stored in a separate file instead of the
// log.

// Commands that move or copy large collections between partitions must not write whole collections
// to the log. The test compares a node that has several partitions with a node that has only one,
// both before and after a simulated power failure.
func TestEval_CrossPartitionCommandsDoNotLogLargeCollections(t *testing.T) {
	// These are the sizes of the largest collections that are still written to the log.
	const copyElements, resultElements = 2048, 32 << 10
	disk := vfs.NewMem()
	h := harness.New(t, harness.Options{Dir: "data", FS: disk, Policy: wal.Always})
	partitioned := h.Connect()
	reference := harness.New(t, harness.Options{Settings: func(s *config.Server) { s.Partitions = 1 }}).Connect()
	for _, c := range []*harness.Conn{partitioned, reference} {
		for _, command := range []string{"RPUSH {a}l %d", "RPUSH {b}l %d", "ZADD {a}z 1 %d", "HSET {a}h %d v",
			"XADD {a}x * n %d", "XADD {b}x * n %d"} {
			fillLarge(c, command, copyElements+100)
		}
		// The set is used by SUNIONSTORE, so it must exceed the larger threshold, for computed
		// results.
		fillLarge(c, "SADD {a}s %d", resultElements+100)
	}
	if h.Engine.Partition([]byte("a")) == h.Engine.Partition([]byte("b")) {
		t.Fatal("invalid test setup: the tags {a} and {b} map to the same partition")
	}
	checkSame := func(request string) {
		t.Helper()
		request = strings.ReplaceAll(request, "; ", "\r\n") + "\r\n"
		if got, want := partitioned.Exchange(request), reference.Exchange(request); got != want ||
			strings.HasPrefix(got, "-") {
			t.Fatalf("%q returned %.200q, want %.200q and no error", request, got, want)
		}
	}
	logBytes := func() uint64 { return h.Node.Status().Stats().Log.RecordBytes }
	// Semicolons separate pipelined commands. Keys are named after their type: l is a list, z a
	// sorted set, h a hash, x a stream and s a set. The keys named "no" do not exist.
	for _, request := range []string{
		"LMOVE {a}l {b}l LEFT RIGHT", "RPOPLPUSH {a}l {b}l", "BLMOVE {b}l {a}l RIGHT RIGHT 0",
		"LMPOP 2 {b}no {a}l RIGHT COUNT 3",
		"ZMPOP 2 {b}no {a}z MAX COUNT 2", "MULTI; BLPOP {b}no {a}l 0; BZPOPMIN {b}no {a}z 0; EXEC",
		"XGROUP CREATE {a}x g 0; XGROUP CREATE {b}x g 0; XREADGROUP GROUP g c COUNT 2 STREAMS {a}x {b}x > >",
		"LMOVEM {a}l {b}l LEFT LEFT COUNT 3 OBO; LMOVEM {b}l {a}l RIGHT LEFT EXACTLY 2 BULK",
		"XREADGROUP GROUP g d COUNT 3 MAXCOUNT 4 CLAIM 0 STREAMS {a}x {b}x > >; XREADGROUP GROUP g e MAXSIZE 1 STREAMS {a}x {b}x > >",
		"EXPIRE {a}h 1000; RENAME {a}h {b}h; HSET {b}h 1 w; RENAME {b}h {b}i; RENAMENX {b}i {c}h",
		"COPY {a}z {b}z; ZREM {b}z 7", "COPY {a}x {c}x",
		"MULTI; RENAME {a}l {c}l; RENAME {b}l {a}l; RENAME {c}l {b}l; LPOP {b}l; EXEC",
		"SUNIONSTORE {b}s {a}s {c}no", "SREM {b}s 5; SMOVE {a}s {b}s 5", "MULTI; SADD {a}s new; COPY {a}s {c}s; EXEC",
	} {
		before := logBytes()
		if checkSame(request); logBytes()-before > 2000 {
			t.Errorf("%s wrote %d bytes to the log, want at most 2000", request, logBytes()-before)
		}
	}
	// Compare all keys, and then compare them again after a simulated power failure.
	for range 2 {
		for _, tag := range []string{"{a}", "{b}", "{c}"} {
			for _, kind := range "lzhxs" {
				checkSame(fmt.Sprintf("DUMP %s%c; TTL %[1]s%c", tag, kind))
			}
		}
		partitioned = harness.New(t,
			harness.Options{Dir: "data", FS: disk.CrashClone(nil), Policy: wal.Always}).Connect()
	}
}

// Each run of the script copies one path of the collection's tree. The old nodes must be freed
// promptly, because the background sweeper alone frees only a few hundred of them per second.
func TestEval_ScriptsOnALargeCollectionDoNotAccumulateGarbage(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	fillLarge(c, "RPUSH l %0100d", 4000)
	memory := h.Node.PartitionSet().Limiter.Usage
	before := memory.Used()
	for range 1000 {
		c.Do(fmt.Sprintf(`EVAL "redis.call('LSET', KEYS[1], %d, 'x')" 1 l`, rng.IntN(4000)))
	}
	if after := memory.Used(); after > before+before/4 || !strings.Contains(c.Do("LRANGE l 0 -1"), "x") {
		t.Errorf("memory usage was %d bytes before the scripts and %d after, want the writes applied with "+
			"at most a quarter more", before, after)
	}
}
