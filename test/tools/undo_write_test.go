//go:build integration || long

package tools

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover package undo, which rebuilds a past state from a base snapshot and the records
// that follow it in the change log, each node's on-disk history of recent writes. An event is a
// destructive command, such as FLUSHALL, that undo lists as a restore point. A gap is a range of
// records that is missing from the change log.
//
// undo.Open returns a Past, which lists the bases that the nodes hold. checker.Restored restores it
// to a target time and returns a map from each key to its contents. must(v, err) returns v and
// panics on an error; must(0, err) checks a lone error. bubble.Test runs a test on a simulated
// clock and network, so sleeps and timeouts take no real time.

// corruptingSource is an undo.Source that flips a bit in every base snapshot held by one node. It
// reports a gap for all records before the oldest base, so that a restore has to use a base.
type corruptingSource struct {
	undo.Source
	holder uint32
	oldest uint64
}

func (d corruptingSource) Read(ctx context.Context, partition int, after uint64) (changelog.Page, error) {
	if after < d.oldest {
		return changelog.Page{}, &changelog.GapError{Partition: partition, After: after}
	}
	return d.Source.Read(ctx, partition, after)
}

func (d corruptingSource) OpenBase(ctx context.Context, base changelog.BaseSnapshot) (snapshot.File, error) {
	f, err := d.Source.OpenBase(ctx, base)
	if err == nil && base.Holder == d.holder {
		f = corruptFile{f}
	}
	return f, err
}

// corruptFile is a snapshot.File in whose middle byte one bit is flipped.
type corruptFile struct{ snapshot.File }

func (f corruptFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	if at := must(f.Size())/2 - offset; at >= 0 && at < int64(n) {
		p[at] ^= 1
	}
	return n, err
}

// retryUntilOK calls try until it succeeds, for requests that may fail during an election.
func retryUntilOK(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(3 * time.Minute)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func TestWrite_UsesAnotherReplicasBaseIfOneIsCorrupt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions = 1 })
		db := connect(t, cluster.Addrs()...)
		var past *undo.Past
		retryUntilOK(t, func() (err error) {
			if _, err := db.Do(t.Context(), "SET", "key", "value"); err != nil {
				return err
			}
			for _, node := range cluster.Nodes() {
				must(0, node.Snapshot(t.Context()))
			}
			past, err = undo.Open(t.Context(), db)
			if err == nil && !slices.ContainsFunc(past.Bases, func(b changelog.BaseSnapshot) bool { return b.Holder != past.Bases[0].Holder }) {
				err = errors.New("only one node has a base")
			}
			return err
		})
		// Corrupt the bases of the node that holds the newest one. The restore must fall back to
		// the other node's.
		newest := slices.MaxFunc(past.Bases, func(a, b changelog.BaseSnapshot) int { return int(a.Index) - int(b.Index) })
		source := corruptingSource{past.Source, newest.Holder, newest.Index}
		for _, b := range past.Bases {
			source.oldest = min(source.oldest, b.Index)
		}
		past.Source = source
		target := undo.At(time.Now().Add(time.Hour))
		if state, err := checker.Restored(t.Context(), past, target); !slices.Equal(state["key"], []string{"value"}) {
			t.Errorf("restored state = %v, %v; want key = value", state, err)
		}
		// Without a base to fall back on, the corruption must be reported.
		past.Bases = []changelog.BaseSnapshot{newest}
		if _, err := checker.Restored(t.Context(), past, target); !errors.Is(err, snapshot.ErrCorrupt) {
			t.Errorf("restoring with only the corrupt base = %v, want ErrCorrupt", err)
		}
	})
}

// Every node's change log has the same gap, and one node is down. Listing the events must skip the
// gap promptly, rather than wait for that node in case it has the records.
func TestEvents_DoNotWaitAtAGapForANodeThatIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 1 })
		db := connect(t, cluster.Addrs()...)
		do := func(name string, args ...any) {
			retryUntilOK(t, func() error {
				_, err := db.Do(t.Context(), name, args...)
				return err
			})
			time.Sleep(2 * time.Second) // let every node write it to its change log
		}
		do("SET", "key", "before the gap")
		for _, node := range cluster.Nodes() {
			must(0, node.Snapshot(t.Context()))
		}
		do("SET", "key", "in the gap")
		// The nodes' data is in a sibling of this temporary directory.
		files := must(filepath.Glob(filepath.Join(t.TempDir(), "..", "*", "*", "history", "*.open")))
		if len(files) != 3 {
			t.Fatalf("open change log files = %v, want one per node", files)
		}
		// Create the gap by deleting the change log file that each node is writing.
		for _, path := range files {
			must(0, os.Remove(path))
		}
		time.Sleep(10 * time.Second) // let the nodes notice and write new bases
		do("FLUSHALL")
		must(0, cluster.Stop(t.Context(), 2))
		do("SET", "key", "after the failover")
		past := must(undo.Open(t.Context(), db))
		startTime := time.Now()
		events := must(past.Events(t.Context()))
		if took := time.Since(startTime); len(events) != 1 || took > 10*time.Second {
			t.Errorf("Events() returned %+v after %v, want one event within 10s", events, took)
		}
	})
}

func TestEvents_ListAFlushInAScriptOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions = 3 })
		db := connect(t, cluster.Addrs()...)
		do := func(name string, args ...any) {
			retryUntilOK(t, func() error {
				_, err := db.Do(t.Context(), name, args...)
				return err
			})
		}
		do("SET", "a", "old") // partition 0, which records the events, stays empty
		do("EVAL", "redis.call('FLUSHALL')", 0)
		for _, key := range []string{"a", "b", "c", "d"} {
			do("SET", key, "new")
		}
		do("SET", "later", "new")
		past := must(undo.Open(t.Context(), db))
		events := must(past.Events(t.Context()))
		if len(events) == 0 {
			t.Fatal("Events() is empty, want the flush")
		}
		state := must(checker.Restored(t.Context(), past, events[0].Before()))
		if events[0].Command != "FLUSHALL (script or transaction)" || !slices.Equal(state["a"], []string{"old"}) ||
			state["later"] != nil {
			t.Errorf("before the event %+v, the state is %v; want a scripted FLUSHALL preceded only by a = old",
				events[0], state)
		}
	})
}
