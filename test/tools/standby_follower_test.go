//go:build integration || long

package tools

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A standby is a read-only cluster that mirrors a source cluster. Its standby.Follower makes an
// initial copy and then replays the source's change log (the on-disk history of recent writes),
// applying the changes in groups. In these tests, "follower" always means that process, not a Raft
// follower. Its Replace option allows it to overwrite the data on the target.
//
// The tests use these helpers:
//   - start(t, nodes, partitions) starts a cluster and returns it with a client, and startNode(t,
//     partitions) starts a single node that can be restarted.
//   - run(t, db, words(...)) executes commands that must succeed and returns the last reply.
//   - startFollower runs a Follower in the background. Its await method waits until the standby has
//     all earlier writes, awaitEqual also compares the two clusters, and result waits for the
//     Follower to exit.
//   - bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
//     time.

// writesOf returns the write commands in a conformance file. It gives their keys a prefix that
// changes every few cases, so that a single comparison at the end sees the results of all cases.
func writesOf(t *testing.T, path string) (writes [][][]byte) {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	round := 0
	for line := range strings.Lines(string(text)) {
		parser := resp.Parser{Limits: resp.DefaultLimits()}
		args, _, err := parser.Next([]byte(strings.TrimSuffix(line, "\n")+"\r\n"), nil)
		if err != nil || len(args) == 0 {
			// A blank or unparsable line counts as the end of a case. The prefix changes at every
			// fourth one.
			round++
			continue
		}
		spec, err := types.Table().Resolve(args)
		if err != nil || spec.Kind != command.KindWrite {
			continue
		}
		keys := spec.KeysOf(args)
		for i := range keys.Len() {
			args[keys.Position(i)] = fmt.Appendf(nil, "%s:%d:%s", filepath.Base(path), round/4, keys.At(i))
		}
		writes = append(writes, args)
	}
	return writes
}

// The conformance cases cover every command of every type. The source has one partition, so its
// change log contains commands whose keys belong to several partitions on the standby.
func TestFollower_ReplaysEveryCommandOnADifferentPartitioning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 1)
		_, target := start(t, suite.Size(1, 4), 5)
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		paths, _ := filepath.Glob("../../internal/types/*/testdata/conformance/*.txt")
		common, _ := filepath.Glob("../../internal/types/testdata/conformance/*.txt")
		for _, path := range append(paths, common...) {
			for _, args := range writesOf(t, path) {
				_, _ = source.DoKey(t.Context(), nil, args, false, 2) // many cases are expected to fail
			}
		}
		f.awaitEqual()
		if n := f.Status().Transactions; n < 800 {
			t.Errorf("the follower applied only %d transactions, want at least 800", n)
		}
		f.stop()

		// An initial copy must handle the same data, as well as collections that are too large to
		// send in one group.
		for i := range 60 {
			text := fmt.Sprint(i, strings.Repeat(rand.Text(), 400))
			run(t, source, words("RPUSH", "list", text), words("SADD", "set", text), words("ZADD", "zset", i, text),
				words("HSET", "hash", i, text), words("XADD", "stream", "*", "f", text))
		}
		run(t, source, words("EXPIRE", "list", 1000), words("HEXPIRE", "hash", 1000, "FIELDS", 2, 0, 50),
			words("XGROUP", "CREATE", "stream", "g", 0), words("XREADGROUP", "GROUP", "g", "c", "COUNT", 5, "STREAMS", "stream", ">"))
		f = startFollower(t, &standby.Follower{Source: source, Target: target, Replace: true})
		f.awaitEqual()
		run(t, source, words("RENAME", "list", "other list"), words("SUNIONSTORE", "other set", "set"))
		f.awaitEqual()
	})
}

func TestFollower_ReplaysFlushesAndSwaps(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Each pair is the number of nodes in the source and in the standby.
		for _, nodes := range [][2]int{{1, 3}, {3, 1}} {
			from, source := start(t, nodes[0], 2)
			to, target := start(t, nodes[1], 3)
			c := dial(t, from.Nodes()[0].Addr())
			must(c.Do("CONFIG", "SET", "databases", "300"))
			must(dial(t, to.Nodes()[0].Addr()).Do("CONFIG", "SET", "databases", "300"))
			f := startFollower(t, &standby.Follower{Source: source, Target: target})
			f.await()
			for _, lines := range []string{
				"MSET {a}1 1 b 2 c 3,SELECT 2,MSET b 4 d 5,MOVE d 3,RENAME b {a}2,SWAPDB 0 2,APPEND b x,COPY c e DB 7",
				"SET f 6,FLUSHDB,SET g 7",
				"MULTI,RPUSH l 1,COPY l l DB 7,SET i 1,FLUSHDB,RPUSH l 2,RPUSH {l}2 3,RPOPLPUSH l {l}2,SET f 1 EX 900,EXEC",
				"MOVE l 257,SELECT 257,COPY l m DB 16,SWAPDB 16 2,MULTI,FLUSHDB,SET j 1,SELECT 7,FLUSHDB,EXEC",
				// After the first megabyte, the standby defers the values that span its partitions.
				"SETRANGE {v}0 600000 x,MULTI,COPY {v}0 v1,COPY v1 v2,COPY v2 v3,COPY v3 v4,COPY v4 v5,APPEND v5 y," +
					"COPY v5 v6,PEXPIRE v6 900000,RENAME v4 v7,DEL v3,EXEC,SWAPDB 7 2",
				"FLUSHALL,SET h 8",
			} {
				for line := range strings.SplitSeq(lines, ",") {
					// Ignore errors, which a leader change may cause. Only the final comparison
					// matters.
					_, _ = c.Do(strings.Fields(line)...)
				}
				f.awaitEqual()
			}
		}
	})
}

// The workload pushes to lists, so a write that is applied twice shows up as a duplicate element.
func TestFollower_AppliesEachWriteOnceWithRestartsAndTwoFollowers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := startNode(t, 3)
		to := startNode(t, 2)
		source := from.db
		target := to.db
		push := func() {
			for i := range 50 {
				run(t, source, words("RPUSH", fmt.Sprint("list", i%5), i))
			}
		}
		push()
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		push()
		f.await()
		// Run two followers at once while the source and then the standby restart.
		second := startFollower(t, &standby.Follower{Source: source, Target: target})
		for _, n := range []*node{from, to} {
			push()
			n.restart()
			push()
		}
		f.stop()
		second.awaitEqual()
		second.stop()
		push()
		f = startFollower(t, &standby.Follower{Source: source, Target: target})
		f.awaitEqual()
		// Keys counts the keys of an initial copy, so 0 means that the follower resumed from its
		// saved position.
		if s := f.Status(); s.Keys != 0 {
			t.Errorf("the restarted follower made a new initial copy: %+v", s)
		}
		if _, err := target.Do(t.Context(), "SET", "k", "v"); !errors.Is(err, client.ErrReadOnly) {
			t.Errorf("SET on the restarted standby = %v, want ErrReadOnly", err)
		}
	})
}

// Keys are made persistent on the source while the follower is stopped, and their old expiration
// time then passes on the standby. The standby must hide them but keep them, so that they reappear
// when the follower catches up. The loop doubles the TTL if the machine was too slow to persist
// them in time.
func TestFollower_KeepsAKeyWhoseExpiryWasChangedInTime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			_, source := start(t, 1, 1)
			_, target := start(t, nodes, 4)
			for ttl, tooSlow := 800, true; tooSlow; ttl *= 2 {
				f := startFollower(t, &standby.Follower{Source: source, Target: target})
				run(t, source, words("HSET", "h", "f", 1), words("HPEXPIRE", "h", ttl, "FIELDS", 1, "f"),
					words("SET", "a", 1, "PX", ttl), words("SET", "b", 2, "PX", ttl), words("SET", "gone", 3, "PX", ttl))
				f.await()
				f.stop()
				run(t, source, words("SWAPDB", 4, 5)) // writes an entry to every partition first
				run(t, source, words("PERSIST", "a"), words("COPY", "b", "c", "REPLACE"), words("PERSIST", "c"),
					words("HPERSIST", "h", "FIELDS", 1, "f"))
				tooSlow = run(t, source, words("EXISTS", "h", "a", "c")) != int64(3)
			}
			suite.EventuallySucceeds(t, func() error {
				if n, err := target.Do(t.Context(), "EVAL", "return redis.call('EXISTS', unpack(KEYS))", 3, "a", "b", "gone"); n != int64(0) {
					return fmt.Errorf("%v expired keys are still visible on the standby (error: %v)", n, err)
				}
				return nil
			})
			startFollower(t, &standby.Follower{Source: source, Target: target}).awaitEqual()
		}
	})
}

func TestFollower_WaitsAtTheMemoryLimitAndEvictsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 1)
		to, target := start(t, 1, 2, func(c *vegadb.Config) { c.MemoryLimit, c.Eviction = 1<<20, "allkeys-lru" })
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		for i := range 40 {
			run(t, source, words("SET", i, strings.Repeat("x", 100<<10)))
		}
		suite.EventuallySucceeds(t, func() error {
			if to.Nodes()[0].Facts().Memory.RejectedWrites == 0 {
				return errors.New("the standby has not rejected any writes yet")
			}
			return nil
		})
		// Lift the limit. The follower must then catch up, with none of the 40 keys evicted.
		if _, err := dial(t, to.Addrs()[0]).Do("CONFIG", "SET", "maxmemory", "0"); err != nil {
			t.Fatal(err)
		}
		f.awaitEqual()
	})
}

func TestFollower_KeepsUpWithACacheOfTheSameSize(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cache := func(c *vegadb.Config) { c.MemoryLimit, c.Eviction = 2<<20, "allkeys-lru" }
		_, source := start(t, 1, 1, cache)
		_, target := start(t, 1, 2, cache)
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		for i := range 200 {
			run(t, source, words("SET", i, strings.Repeat("x", 30<<10)))
		}
		f.awaitEqual()
	})
}

// Each COPY takes only a few bytes in the change log, but together the copies exceed the memory
// limit of one transaction on the standby. The follower must apply them in smaller groups.
func TestFollower_SplitsAGroupThatTheStandbyRejects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 1)
		_, target := start(t, 1, 4, func(c *vegadb.Config) { c.MemoryLimit = 4 << 20 })
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		run(t, source, words("SET", "original", strings.Repeat("x", 400<<10)))
		f.await()
		f.stop()
		for i := range 40 {
			run(t, source, words("COPY", "original", i), words("DEL", i))
		}
		startFollower(t, &standby.Follower{Source: source, Target: target}).awaitEqual()
	})
}

func TestUndo_OnAStandbyRejectsATimeWithLaterWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 1)
		_, target := start(t, 1, 1)
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		before := time.Now()
		f.await()
		run(t, source, words("SET", "later", 1))
		f.await()
		past, err := undo.Open(t.Context(), target)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := past.Plan(t.Context(), undo.At(before))
		if err == nil {
			_, err = plan.Write(t.Context(), backup.Local(vfs.OS(), t.TempDir()), undo.Selection{}, backup.Options{})
		}
		// On a very slow machine the write may be more than 15 s after the target, in which case no
		// error is expected.
		if !strings.Contains(fmt.Sprint(err), "standby's change log") && time.Since(before) < 10*time.Second {
			t.Errorf("undo on the standby returned %v, want an error about a standby's change log", err)
		}
	})
}

// The source is restored from an older copy of its data directory and loses a write that the
// standby has. The follower must detect this, whether or not it was running at the time.
func TestFollower_DetectsARollbackOfItsSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, keepRunning := range []bool{false, true} {
			source := startNode(t, 1)
			oldDir := t.TempDir()
			_, target := start(t, 1, 1)
			f := startFollower(t, &standby.Follower{Source: source.db, Target: target})
			f.await()
			source.restart(func(*vegadb.Config) { // the node is stopped during this call
				if err := os.CopyFS(oldDir, os.DirFS(source.dir)); err != nil {
					t.Fatal(err)
				}
			})
			run(t, source.db, words("SET", "lost", 1))
			f.await()
			if !keepRunning {
				f.stop()
			}
			// Extend the copy's log before the follower sees it, so that its length does not reveal
			// the rollback.
			oldNode := vegadbtest.Start(t, func(c *vegadb.Config) {
				c.InMemory, c.DataDir, c.Partitions = false, oldDir, 1
			})
			db := connect(t, oldNode.Addr())
			for i := range 10 {
				run(t, db, words("SET", i, 1))
			}
			vegadbtest.Stop(t, oldNode)
			source.restart(func(*vegadb.Config) {
				if err := errors.Join(os.RemoveAll(source.dir), os.CopyFS(source.dir, os.DirFS(oldDir))); err != nil {
					t.Fatal(err)
				}
			})
			if !keepRunning {
				f = startFollower(t, &standby.Follower{Source: source.db, Target: target})
			}
			if err := f.result(); !errors.Is(err, standby.ErrNeedsCopy) ||
				!strings.Contains(err.Error(), "lost its most recent writes") {
				t.Errorf("Run() = %v, want ErrNeedsCopy because the source lost writes", err)
			}
		}
	})
}

func TestFollower_RejectsSetupsThatWouldLoseData(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := startNode(t, 1)
		source := from.db
		_, target := start(t, 1, 1)
		_, other := start(t, 1, 1)
		run(t, source, words("SET", "k", "source"))
		run(t, target, words("SET", "k", "target"))
		expectFailure := func(from, to *client.Client, replace bool, want string) {
			t.Helper()
			err := startFollower(t, &standby.Follower{Source: from, Target: to, Replace: replace}).result()
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Run() = %v, want an error that contains %q", err, want)
			}
		}
		// The third argument is Replace. A target with data requires it, and no cluster can follow
		// itself.
		expectFailure(source, target, false, standby.ErrNotEmpty.Error())
		expectFailure(target, target, true, "the same cluster")
		run(t, target, words("APPEND", "k", "!"))

		f := startFollower(t, &standby.Follower{Source: source, Target: target, Replace: true})
		f.awaitEqual()
		f.stop()
		// Now that target is a standby, it cannot be a source, nor resume from a different cluster.
		expectFailure(target, source, true, "itself a standby")
		expectFailure(other, target, false, "the position is from cluster")

		// Make a write while the source keeps no change log. The follower must fail at the gap
		// rather than apply the later write.
		from.restart(func(c *vegadb.Config) { c.History = 0 })
		run(t, source, words("SET", "k", "not recorded"))
		if err := from.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		from.restart()
		run(t, source, words("SET", "later", 1))
		expectFailure(source, target, false, standby.ErrNeedsCopy.Error())
		if got := run(t, target, words("MGET", "k", "later")); fmt.Sprint(got) != "[source <nil>]" {
			t.Errorf("MGET k later on the standby = %v, want [source <nil>]", got)
		}
	})
}
