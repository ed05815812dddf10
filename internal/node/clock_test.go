//go:build integration || long

package node

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/sweeper"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file tests key expiry when the wall clock jumps. Keys expire by log time, which is the
// timestamp of a partition's latest log entry, and a background sweeper deletes them.
//
// Each test opens a standalone node on an in-memory disk, and restarts it by closing it and opening
// the same disk again. policies lists the three fsync policies. put builds a write with an optional
// expiry time in Unix milliseconds, write submits it and waits for the acknowledgment, and mustPut
// does both for a key that never expires.

// fakeClock provides a wall clock and a monotonic clock. A test can step the wall clock in either
// direction, while the monotonic clock only moves forward.
type fakeClock struct {
	mu   sync.Mutex
	wall time.Time
	mono time.Duration
}

func newFakeClock() *fakeClock {
	return &fakeClock{wall: time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)}
}

func (c *fakeClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wall
}

func (c *fakeClock) elapsed() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mono
}

// advance moves both clocks forward by d.
func (c *fakeClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall = c.wall.Add(d)
	c.mono += d
}

// step moves only the wall clock by d, which may be negative.
func (c *fakeClock) step(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wall = c.wall.Add(d)
}

// clockedOptions returns smallOptions with c as the node's clock.
func clockedOptions(c *fakeClock, disk vfs.FS, policy wal.SyncPolicy) Options {
	o := smallOptions(disk, policy)
	o.Clock = c.now
	o.Elapsed = c.elapsed
	return o
}

// expiry returns the expiration time of key, or 0 if it has none, and reports whether the key is in
// the table.
func expiry(n *Node, key string) (at int64, found bool) {
	visit(n, func(e *store.Entry) {
		if string(e.Key) == key {
			at = e.ExpireAt
			found = true
		}
	})
	return at, found
}

// sweepAll runs active expiry over all partitions of n.
func sweepAll(n *Node) {
	// Use a separate sweeper, because the node's own sweeper is running concurrently.
	s := sweeper.New(n.set, sweeper.Config{
		Clock: &n.now, Schedule: n.schedule, Budget: n.opts.SweepBudget, Logger: n.logger,
	})
	for range 20 {
		for _, p := range n.set.Present() {
			s.Sweep(p, n.opts.Clock())
		}
	}
}

// When the wall clock is set back by five seconds, log timestamps must not decrease. A key written
// afterward must live for its full time to live, also when the sweeper runs and the node restarts.
func TestClock_SmallBackwardStepLosesNoKeys(t *testing.T) {
	for _, policy := range policies {
		clock := newFakeClock()
		disk := vfs.NewMem()
		n := open(t, clockedOptions(clock, disk, policy))
		putWithTTL := func(key string, d time.Duration) {
			t.Helper()
			m := put(n, key, "1", command.PutOp{ExpireAt: n.Now() + d.Milliseconds()})
			if err := write(t, n, m); err != nil {
				t.Fatal(err)
			}
		}
		putWithTTL("before", time.Minute)
		timestamp := n.set.Partition([]byte("before")).Group().State().Timestamp
		clock.step(-5 * time.Second)
		putWithTTL("after", time.Minute)
		for _, p := range n.set.Present() {
			if s := p.Group().State().Timestamp; s != 0 && s < timestamp {
				t.Errorf("%v: the log timestamp decreased by %d ms", policy, timestamp-s)
			}
		}
		sweepAll(n)
		closeNode(t, n)
		n = open(t, clockedOptions(clock, disk, policy))
		if n.Now() < timestamp {
			t.Errorf("%v: after a restart, Now() is %d ms behind the last log timestamp", policy, timestamp-n.Now())
		}
		// One second before the TTL ends, both keys must still be live.
		clock.advance(59 * time.Second)
		sweepAll(n)
		for _, key := range []string{"before", "after"} {
			if at, found := expiry(n, key); !found || at <= n.Now() {
				t.Errorf("%v: key %q expired before its one-minute TTL", policy, key)
			}
		}
		clock.advance(2 * time.Minute)
		sweepAll(n)
		n.mustSync(t)
		sweepAll(n)
		for _, key := range []string{"before", "after"} {
			// The TTL ended about two minutes ago, so the sweeper must have deleted the key.
			if _, found := expiry(n, key); found {
				t.Errorf("%v: key %q still exists two minutes after it expired", policy, key)
			}
		}
		closeNode(t, n)
	}
}

// Setting the clock forward by an hour expires the keys whose TTL is shorter than that, and no
// others. They stay expired after the clock is corrected.
func TestClock_ForwardStepExpiresOnlyKeysThatAreDue(t *testing.T) {
	clock := newFakeClock()
	disk := vfs.NewMem()
	n := open(t, clockedOptions(clock, disk, wal.Always))
	if err := write(t, n, put(n, "minute", "1", command.PutOp{ExpireAt: n.Now() + 60_000})); err != nil {
		t.Fatal(err)
	}
	if err := write(t, n, put(n, "day", "1", command.PutOp{ExpireAt: n.Now() + 86_400_000})); err != nil {
		t.Fatal(err)
	}
	mustPut(t, n, "ever", "1")
	// Jump ahead and let the sweeper run. Then correct the clock and restart.
	clock.step(time.Hour)
	sweepAll(n)
	n.mustSync(t)
	sweepAll(n)
	clock.step(-time.Hour)
	closeNode(t, n)
	n = open(t, clockedOptions(clock, disk, wal.Always))
	// The sweeper uses log time, which has not moved backward.
	sweepAll(n)
	for key, want := range map[string]bool{"minute": false, "day": true, "ever": true} {
		if _, found := expiry(n, key); found != want {
			t.Errorf("key %q exists = %v, want %v", key, found, want)
		}
	}
	closeNode(t, n)
}

// A clock that is a year ahead expires the keys that have a time to live. Once it is corrected, it has no effect on
// new keys, even after a restart.
func TestClock_WrongClockHasNoEffectOnceItIsCorrected(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for _, policy := range policies {
		for _, restart := range []bool{false, true} {
			clock := newFakeClock()
			disk := vfs.NewMem()
			n := open(t, clockedOptions(clock, disk, policy))
			putWithTTL := func(key string, d time.Duration) {
				t.Helper()
				if err := write(t, n, put(n, key, "1", command.PutOp{ExpireAt: clock.now().Add(d).UnixMilli()})); err != nil {
					t.Fatal(err)
				}
			}
			// checkLive checks whether key exists and has not expired. when labels the step in the
			// failure message.
			checkLive := func(when, key string, want bool) {
				t.Helper()
				if at, found := expiry(n, key); ((found && at > n.Now()) || (found && at == 0)) != want {
					t.Errorf("%v, restart=%v, %s: key %q is live = %v, want %v",
						policy, restart, when, key, !want, want)
				}
			}
			mustPut(t, n, "ever", "1")
			putWithTTL("before", time.Hour)
			// Jump a year ahead, which expires "before". Write a key so that log time jumps too,
			// and then correct the clock.
			clock.step(year)
			checkLive("ahead", "before", false)
			putWithTTL("ahead", time.Hour)
			clock.step(-year)
			// After a restart, only log time is still ahead, as in data directories written by
			// older versions.
			if restart {
				closeNode(t, n)
				n = open(t, clockedOptions(clock, disk, policy))
			}
			// A key with a ten-minute TTL must be live after nine minutes and a restart, and
			// expired after eleven.
			putWithTTL("after", 10*time.Minute)
			n.mustSync(t)
			checkLive("after the correction", "after", true)
			checkLive("after the correction", "ever", true)
			clock.advance(9 * time.Minute)
			sweepAll(n)
			n.mustSync(t)
			sweepAll(n)
			checkLive("nine minutes later", "after", true)
			closeNode(t, n)
			n = open(t, clockedOptions(clock, disk, policy))
			checkLive("after a restart", "after", true)
			clock.advance(2 * time.Minute)
			checkLive("eleven minutes later", "after", false)
			for _, p := range n.set.Present() {
				if p.Group().LogTime().Ahead(n.Now()) {
					t.Errorf("%v: log time of partition %d is still ahead", policy, p.Number)
				}
			}
			closeNode(t, n)
		}
	}
}

// mustSync makes all accepted writes durable. The sweeper skips entries that are not durable yet.
func (n *Node) mustSync(t *testing.T) {
	t.Helper()
	if err := n.syncIfOnDisk(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// The sweeper also releases unused table memory, and must do so even if no key has a time to live.
func TestSweeper_ReleasesMemoryEvenIfNothingExpires(t *testing.T) {
	o := smallOptions(vfs.NewMem(), wal.Never)
	o.Partitions = 1
	n := open(t, o)
	defer n.Close()
	value := strings.Repeat("x", 4000)
	for i := range 500 {
		// The two-letter suffix is i in base 26, which makes each key unique.
		mustPut(t, n, "key-"+string(rune('a'+i%26))+string(rune('a'+i/26)), value)
	}
	full := n.set.Partitions()[0].Table.Stats().Mapped
	if err := n.Keyspace().Flush(t.Context(), database.All, nil); err != nil {
		t.Fatal(err)
	}
	sweepAll(n)
	if mapped := n.set.Partitions()[0].Table.Stats().Mapped; mapped > full/2 {
		t.Errorf("%d bytes are mapped after FLUSHALL, want at most half of the %d before", mapped, full)
	}
}
