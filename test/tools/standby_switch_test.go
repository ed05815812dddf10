//go:build integration || long

package tools

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A standby is a read-only cluster that a standby.Follower keeps in sync with a source cluster.
// These tests cover how a standby behaves toward clients, and the two ways to make it writable:
// Switch, a planned switchover that loses no writes, and Promote, which is used after the source is
// lost. The last argument of Switch is the longest that it may pause writes, and the last argument
// of Promote forces the promotion of an unfinished copy.
//
// The tests use these helpers:
//   - start(t, nodes, partitions) starts a cluster and returns it with a client, and startNode(t,
//     partitions) starts a single node that can be restarted. startSite is like start, but lets a
//     test modify the data directories during a restart.
//   - run(t, db, words(...)) executes commands that must succeed and returns the last reply.
//   - startFollower runs a Follower in the background. Its await method waits until the standby has
//     all earlier writes, awaitEqual also compares the two clusters, and result waits for the
//     Follower to exit.
//   - bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
//     time.

const standbyLibrary = `#!lua name=lib
redis.register_function('put', function(keys) return redis.call('SET', keys[1], 1) end)
redis.register_function('get', function(keys) return redis.call('GET', keys[1]) end)`

func TestStandby_RejectsAllWritesAndServesAllReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			_, source := start(t, 1, 1)
			to, target := start(t, nodes, 4)
			run(t, source, words("MSET", "a", 1, "b", 2), words("RPUSH", "l", 1))
			f := startFollower(t, &standby.Follower{Source: source, Target: target})
			f.await()
			run(t, source, words("FUNCTION", "LOAD", standbyLibrary))
			suite.EventuallySucceeds(t, func() error {
				_, err := target.Do(t.Context(), "FCALL", "get", 1, "a")
				return err
			})
			// expect retries its commands, because a leader change can cause unrelated errors.
			expect := func(address, want string, commands ...[]string) {
				t.Helper()
				c := dial(t, address)
				suite.EventuallySucceeds(t, func() error {
					got := ""
					for _, args := range commands {
						v, err := c.Do(args...)
						got = fmt.Sprint(string(v.Bulk), err)
					}
					if !strings.HasPrefix(got, want) {
						return fmt.Errorf("%d nodes, %q: got %q, want %q", nodes, commands, got, want)
					}
					return nil
				})
			}
			const both = "return redis.call('GET', 'a') .. redis.call('GET', 'b')"
			for _, n := range to.Nodes() {
				for _, line := range []string{
					"SET a 5", "MSET a 5 b 5", "RENAME a b", "BLPOP l 1", "BLPOP empty 0", "FLUSHALL", "SWAPDB 0 1", "FCALL put 1 a",
					"FUNCTION FLUSH", "EVAL redis.call('DEL','a','b') 0",
				} {
					expect(n.Addr(), "READONLY", strings.Fields(line))
				}
				expect(n.Addr(), "READONLY", []string{"MULTI"}, []string{"INCR", "a"}, []string{"EXEC"})
				// Read-only scripts work, with or without declared keys. "12" is a's value followed
				// by b's.
				expect(n.Addr(), "12", []string{"EVAL", both, "0"})
				expect(n.Addr(), "12", []string{"EVAL", both, "2", "a", "b"})
				expect(n.Addr(), "1", []string{"FCALL", "get", "1", "a"})
				expect(n.Addr(), "READONLY", []string{"FLUSHDB"})
			}
			if _, err := target.Put(t.Context(), "a", nil); !errors.Is(err, client.ErrReadOnly) {
				t.Errorf("native Put on the standby = %v, want ErrReadOnly", err)
			}
			if got := run(t, target, words("EVAL", both, 2, "a", "b")); got != "12" {
				t.Errorf("native EVAL on the standby = %v, want 12", got)
			}
			f.awaitEqual()
		}
	})
}

func TestStandby_UnblocksBlockedClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			c, db := start(t, nodes, 2)
			waiting := dial(t, c.Nodes()[0].Addr())
			admin := dial(t, c.Nodes()[0].Addr())
			reply := make(chan error, 1)
			go func() {
				_, err := waiting.Do("BLPOP", "empty", "0")
				reply <- err
			}()
			suite.EventuallySucceeds(t, func() error {
				if v, err := admin.Do("INFO", "clients"); !strings.Contains(string(v.Bulk), "blocked_clients:1") {
					return fmt.Errorf("no client is blocked yet (error: %v)", err)
				}
				_, err := db.Admin(t.Context(), []byte(`{"op":"standby","value":"on"}`))
				return err
			})
			if err := <-reply; !strings.HasPrefix(fmt.Sprint(err), "READONLY") {
				t.Errorf("%d nodes: the blocked BLPOP returned %v, want READONLY", nodes, err)
			}
		}
	})
}

// VEGA REPLAY is the command with which the follower applies encoded changes to a standby. It must
// reject a cluster that is not a standby, truncated input, commands that cannot be replayed, and
// users who are not administrators.
func TestReplay_RequiresAStandbyAndAnAdministrator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			c, db := start(t, nodes, 2)
			conn := dial(t, c.Nodes()[0].Addr())
			// put is the encoding of a change that sets "k" to "v".
			const put = "\x01\x00\x01k\x01v"
			expectError := func(ops, want string) {
				t.Helper()
				suite.EventuallySucceeds(t, func() error {
					if _, err := conn.Do("VEGA", "REPLAY", "state", "", ops); err == nil || !strings.Contains(err.Error(), want) {
						return fmt.Errorf("%d nodes, %q: got %v, want %q", nodes, ops, err, want)
					}
					return nil
				})
			}
			expectError(put, "only a standby")
			suite.EventuallySucceeds(t, func() error {
				_, err := db.Admin(t.Context(), []byte(`{"op":"standby","value":"on"}`))
				return err
			})
			// Send a truncated change, and then encodings of EVAL and PING, which cannot be
			// replayed.
			expectError(put[:5], "cannot replay")
			expectError("\x0b\x00\x02\x04EVAL\x01x", "cannot replay")
			expectError("\x0b\x00\x01\x04PING", "cannot replay")
			for _, line := range []string{"ACL SETUSER w on nopass ~* +@all -acl", "AUTH w password"} {
				if _, err := conn.Do(strings.Fields(line)...); err != nil {
					t.Fatal(err)
				}
			}
			expectError(put, "NOPERM")
			if _, err := conn.Do("FUNCTION", "RESTORE", "", "REPLAY"); !strings.Contains(fmt.Sprint(err), "NOPERM") {
				t.Errorf("FUNCTION RESTORE REPLAY = %v, want NOPERM", err)
			}
			if n := run(t, db, words("EXISTS", "k")); n != int64(0) {
				t.Errorf("%d nodes: a rejected replay wrote its key", nodes)
			}
		}
	})
}

func TestStandby_PacksSortedSetsLikeItsSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			_, source := start(t, 1, 1)
			_, target := start(t, nodes, 2)
			f := startFollower(t, &standby.Follower{Source: source, Target: target})
			f.await()
			for _, key := range []string{"a", "b", "c", "d"} { // one replay can span both partitions
				run(t, source, words("ZADD", key, 1, strings.Repeat("m", 2000)))
			}
			f.await()
			f.stop()
			usage := words("MEMORY", "USAGE", "d")
			if got, want := run(t, target, usage), run(t, source, usage); got != want {
				t.Errorf("%d nodes: MEMORY USAGE is %v on the standby, want %v as on its source", nodes, got, want)
			}
		}
	})
}

// Clients keep writing to the source during a switchover. The promoted standby must contain every
// acknowledged write, and the old source must be able to become its standby.
func TestSwitch_LosesNoAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			_, source := start(t, nodes, 4)
			_, target := start(t, 1, 1)
			f := startFollower(t, &standby.Follower{Source: source, Target: target})
			f.await()
			f.stop()
			run(t, source, words("SET", "k", 1))
			// With the follower stopped, the standby cannot catch up. Switch must fail and leave
			// the source writable.
			if _, err := standby.Switch(t.Context(), source, target, 50*time.Millisecond); err == nil {
				t.Fatal("Switch succeeded without a running follower, want an error")
			}
			run(t, source, words("SET", "k", 2), words("FUNCTION", "LOAD", standbyLibrary))

			f = startFollower(t, &standby.Follower{Source: source, Target: target})
			var acknowledged atomic.Int64
			var writers sync.WaitGroup
			for _, write := range [][]any{
				words("INCR", "a"),
				words("EVAL", "for i = 1, 1e5 do end redis.call('INCR', 'b')", 0),
				words("EVAL", "redis.call('SET', 'x', 1) redis.call('SET', 'y', 1) redis.call('INCR', 'c')", 0),
			} {
				writers.Go(func() {
					for t.Context().Err() == nil {
						if _, err := source.Do(t.Context(), write[0].(string), write[1:]...); err == nil {
							acknowledged.Add(1)
						} else if errors.Is(err, client.ErrReadOnly) && followerExited(f) {
							return
						}
						time.Sleep(suite.Size[time.Duration](20, 1) * time.Millisecond)
					}
				})
			}
			t.Cleanup(writers.Wait)
			f.await()
			suite.EventuallySucceeds(t, func() error {
				paused, err := standby.Switch(t.Context(), source, target, time.Minute)
				t.Logf("%d nodes: Switch paused writes for %v (error: %v)", nodes, paused, err)
				return err
			})
			if err := f.result(); err != nil {
				t.Error(err)
			}
			writers.Wait()
			sum := run(t, target, words("EVAL", "local n = 0 for _, k in ipairs(KEYS) do n = n + redis.call('INCRBY', k, 0) end return n", 3, "a", "b", "c"))
			// Every write increments a, b or c. The sum may be higher, because a write can succeed
			// without being acknowledged.
			if sum.(int64) < acknowledged.Load() {
				t.Errorf("%d nodes: the promoted standby has %v of %d acknowledged writes",
					nodes, sum, acknowledged.Load())
			}
			run(t, target, words("FCALL", "put", 1, "new"))
			if n := run(t, target, words("EXISTS", standby.Key)); n != int64(0) {
				t.Error("the standby's state key still exists after the switchover")
			}
			// The old source can now follow the new one.
			startFollower(t, &standby.Follower{Source: target, Target: source, Replace: true}).awaitEqual()
		}
	})
}

func TestSwitch_OldFollowerExitsCleanlyIfTheDirectionIsReversed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 4)
		_, target := start(t, 1, 1)
		run(t, source, words("SET", "k", 1))
		for range 2 { // switch over, then switch back
			f := startFollower(t, &standby.Follower{Source: source, Target: target, Replace: true})
			f.await()
			suite.EventuallySucceeds(t, func() error {
				_, err := standby.Switch(t.Context(), source, target, time.Minute)
				return err
			})
			back := startFollower(t, &standby.Follower{Source: target, Target: source, Replace: true})
			if err := f.result(); err != nil {
				t.Error(err)
			}
			back.awaitEqual()
			back.stop()
			source, target = target, source
		}
	})
}

func followerExited(f *runningFollower) bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

func TestPromote_ReportsHowCurrentTheDataIs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		from := startNode(t, 2)
		source := from.db
		to, target := start(t, 1, 1)
		if _, err := standby.Promote(t.Context(), target, false); !errors.Is(err, standby.ErrNoStandby) {
			t.Errorf("Promote on a cluster that is not a standby = %v, want ErrNoStandby", err)
		}
		f := startFollower(t, &standby.Follower{Source: source, Target: target})
		f.await()
		run(t, source, words("SET", "early", 1))
		early := time.Now()
		f.await()
		// Wait until the idle follower's progress report has reached the node.
		suite.EventuallySucceeds(t, func() error {
			since := time.Since(early) - 50*time.Millisecond
			if lag := *to.Nodes()[0].Facts().Node.StandbyLag; lag > since.Seconds() {
				return fmt.Errorf("the standby still reports a lag of %v s", lag)
			}
			return nil
		})
		f.stop()
		// This write never reaches the standby, so Promote must report a time between the two
		// writes.
		run(t, source, words("SET", "late", 1))
		late := time.Now()
		vegadbtest.Stop(t, from.Node)
		p, err := standby.Promote(t.Context(), target, false)
		if err != nil || p.Complete.Before(early) || p.Complete.After(late.Add(25*time.Millisecond)) {
			t.Fatalf("Promote = %+v, want Complete between %v and %v (error: %v)", p, early, late, err)
		}
		if got := run(t, target, words("SET", "own", 1), words("MGET", "early", "late")); fmt.Sprint(got) != "[1 <nil>]" {
			t.Errorf("MGET early late = %v, want [1 <nil>]", got)
		}

		from.restart()
		// When the old source returns, its change feed must yield the lost write at the reported
		// position.
		feed, err := source.Feed(t.Context(), client.After(p.Position))
		if err != nil {
			t.Fatal(err)
		}
		for rest, err := range feed.Transactions(t.Context()) {
			if err != nil || rest.Commands[0].Keys[0] != "late" {
				t.Errorf("first transaction after the promotion's position = %+v, %v; want "+
					"the write of late", rest, err)
			}
			break
		}
	})
}

func TestStandby_StaysPromotedUntilItIsReplaced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := start(t, 1, 1)
		to := startNode(t, 1)
		run(t, source, words("RPUSH", "jobs", "pay"))
		f := startFollower(t, &standby.Follower{Source: source, Target: to.db})
		f.await()
		if _, err := standby.Promote(t.Context(), to.db, false); errors.Join(err, f.result()) != nil {
			t.Fatalf("Promote returned %v and the follower returned %v, want no errors", err, f.err)
		}
		run(t, to.db, words("LPOP", "jobs"))
		to.restart()
		if err := startFollower(t, &standby.Follower{Source: source, Target: to.db}).result(); err != standby.ErrWasPromoted {
			t.Errorf("restarting the old follower returned %v, want ErrWasPromoted", err)
		}
		run(t, to.db, words("SET", "k", 1))
		startFollower(t, &standby.Follower{Source: source, Target: to.db, Replace: true}).awaitEqual()
	})
}

func TestStandby_ReportsItsRoleAsReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, db := start(t, 3, 1)
		for value, want := range map[string]string{"on": "slave slave replica", "off": "master master master"} {
			if _, err := db.Admin(t.Context(), (&wire.AdminRequest{Op: wire.AdminStandby, Value: value}).Append(nil)); err != nil {
				t.Fatal(err)
			}
			for _, n := range c.Nodes() {
				conn := dial(t, n.Addr())
				info, _ := conn.Do("INFO", "replication")
				role, _ := conn.Do("ROLE")
				hello, _ := conn.Do("HELLO")
				// The role is the third word of the INFO section, and element 11 of the HELLO
				// reply.
				_, inInfo, _ := strings.Cut(strings.Fields(string(info.Bulk))[2], "role:")
				if got := fmt.Sprintf("%s %s %s", inInfo, role.Elements[0].Bulk, hello.Elements[11].Bulk); got != want {
					t.Errorf("roles in INFO, ROLE and HELLO = %q, want %q", got, want)
				}
			}
			// Routers learn about standby mode from the topology.
			suite.EventuallySucceeds(t, func() error {
				if topology, err := db.Topology(t.Context()); topology.Standby != (value == "on") {
					return fmt.Errorf("the topology does not reflect the standby mode yet (error: %v)", err)
				}
				return nil
			})
		}
	})
}

func TestStandby_ReportsAProblemWhileUnusable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		source := startSite(t, 1, 1)
		target := startSite(t, 1, 1)
		await := func(want string) {
			t.Helper()
			suite.EventuallySucceeds(t, func() error {
				var status wire.ClusterStatus
				text, err := target.db.Admin(t.Context(), (&wire.AdminRequest{Op: wire.AdminStatus}).Append(nil))
				if err := errors.Join(err, json.Unmarshal(text, &status)); err != nil {
					return err
				}
				if got := status.Standby.Problem; !strings.Contains(got, want) || (want == "" && got != "") {
					return fmt.Errorf("Standby.Problem = %q, want %q", got, want)
				}
				return nil
			})
		}
		f := startFollower(t, &standby.Follower{Source: source.db, Target: target.db})
		f.await()
		await("")
		f.stop()
		await("may be missing the last")
		target.restart(func(int, string) error { return nil })
		await("no follower has reported")

		// Delete the source's change log before the standby has seen this write. Only a new copy
		// (Replace) can then clear the problem.
		run(t, source.db, words("SET", "missed", 1))
		if err := source.Nodes()[0].Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		source.restart(func(_ int, dir string) error { return os.RemoveAll(filepath.Join(dir, "history")) })
		startFollower(t, &standby.Follower{Source: source.db, Target: target.db})
		await("needs a new copy")
		findings := func() []health.Finding { return target.Nodes()[0].Facts().Health.Findings }
		healthtest.Incident(t, health.StandbyUnusable, "needs a new copy", findings, func() {
			startFollower(t, &standby.Follower{Source: source.db, Target: target.db, Replace: true})
		})
		await("")
	})
}
