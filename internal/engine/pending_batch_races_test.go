//go:build integration || long

package engine_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests races between cross-partition transactions and other requests, in a real
// three-node cluster. bubble.Test runs a test with a fake clock and a simulated network.
//
// Under two-phase commit, a transaction is first prepared, which locks its keys, and is applied
// later. The leader of partition 0 normally coordinates it. The lockedPartition fixture
// (pending_batch_test.go) lets a test send the two phases to partition 1 itself, with participate,
// and pause between them. Its send method starts commands on a new connection, with "#" standing
// for the partition's hash tag.
//
// Other tests act as a job by using a remote.View, through which a job copies keys from other
// nodes. A job can reserve keys or whole partitions, which blocks other writes to them for a
// limited time. A job that lists keys, called a listing, reserves whole partitions. In a
// LockRequest, Keys is indexed by partition number, and Slow lets the job wait for other
// reservations and hold its own for reserve.Longest.

// Each table is guarded by several mutexes, called lock stripes. In this test, a cross-partition
// transaction is prepared, and could thus be acknowledged, while a read is blocked on a stripe. The
// read must notice the transaction's key locks after it acquires the stripe, and return the new
// value.
//
// The test uses the real clock, because a goroutine that is blocked on a stripe would stall a
// simulated clock.
func TestPendingBatch_ReadChecksKeyLocksUnderItsStripes(t *testing.T) {
	// This test is not parallel, because it searches the stacks of all goroutines for the reader.
	l := newLockedPartition(t)
	l.send("MSET #a old #b old").WantNext("+OK")
	table := l.partition.Table
	stripe := table.Stripe(table.Hash([]byte(l.tag + "a")))
	// Hold the stripe of key a, so that the MGET blocks on it.
	stripe.Lock()
	reading := l.send("MGET #a #b")
	stacks := make([]byte, 8<<20)
	suite.Eventually(t, "the read waits for the stripe", func() bool {
		return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "read.(*executor).lock")
	})
	// While the read is blocked, prepare a transaction that sets a to "new".
	body := command.NewCommit(command.MaxValueBytes, clusterversion.V1)
	body.Execute(l.Node.Now(), command.AppendPut(nil, []byte(l.tag+"a"), []byte("new"), command.PutOp{}), 1)
	l.id.Counter++
	l.participate(&txn.Prepare{ID: l.id, Participants: []int{1}, Body: body.Entry()})
	stripe.Unlock()
	// This write goes through the log, which gives the read time to complete too early.
	l.send("INCR #free").WantNext(1)
	l.participate(&txn.Finish{Epoch: 1, ID: l.id, Commit: true})
	reading.WantNext([]any{"new", "old"})
}

// discardWorkspace is a remote.Workspace that discards the fetched values.
type discardWorkspace struct{}

func (discardWorkspace) Table() *store.Table { return nil }

func (discardWorkspace) BeginSlowStep() error { return nil }

func (discardWorkspace) Replace(string, int, func() error) error { return nil }

// A two-step read first copies its keys and then confirms that they are unchanged. The confirmation
// must detect every kind of intervening change, including a key that was created and deleted again.
func TestSecondStep_DetectsEveryChangeSinceTheFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := newLockedPartition(t)
		l.send("SET #a old").WantNext("+OK")
		view := remote.NewClient(l.Engine.Dataset, func() {}).NewView(discardWorkspace{})
		defer view.End()
		var last *remote.Confirmation
		// isCurrent copies a key, calls between, and reports whether the copy is confirmed.
		isCurrent := func(name string, between func()) bool {
			key := l.tag + name
			var version uint64
			suite.Eventually(t, "the first step succeeds", func() bool {
				view.Begin()
				var err error
				version, _, err = view.Copy(1, key, l.Node.Now())
				return err == nil // on a slow machine, the view may time out
			})
			between()
			got, err := view.Confirm([]remote.Read{{Key: key, Partition: 1, Version: version}}, false, wire.Linearizable)
			if err != nil {
				t.Fatal(err)
			}
			last = got
			return got.Current
		}
		for _, name := range []string{"a", "absent"} {
			suite.Eventually(t, "an unchanged key is confirmed", func() bool { return isCurrent(name, func() {}) })
		}
		if isCurrent("a", func() { l.send("SET #a changed").WantNext("+OK") }) {
			t.Error("Confirm reported an overwritten key as unchanged")
		}
		l.send("SET #deleted old").WantNext("+OK")
		if isCurrent("deleted", func() { l.send("DEL #deleted").WantNext(1) }) {
			t.Error("Confirm reported a deleted key as unchanged")
		}
		if isCurrent("absent", func() { l.send("SET #absent 1; DEL #absent").WantNext("+OK", 1) }) {
			t.Error("Confirm reported a key that was created and deleted as unchanged")
		}
		l.send("SET #absent 1; DEL #absent").WantNext("+OK", 1)
		// This time, the change precedes the copy. Continue links this attempt to the previous
		// confirmation, so the change must still be detected.
		if isCurrent("absent", func() { view.Continue(last) }) {
			t.Error("Confirm reported a key that was created and deleted between two attempts as unchanged")
		}
		if isCurrent("a", l.prepare) {
			t.Error("Confirm reported a key that a prepared transaction writes as unchanged")
		}
	})
}

// The first attempt of this script changes its own input, so a second execution would write to a
// different partition. A retry must return the stored reply instead of running the script again.
func TestJobAcross_RetryDoesNotExecuteAnotherBranch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := leaderOf(newCluster(t), 0)
		keys := []string{s.KeyIn(0), s.KeyIn(1), s.KeyIn(2)}
		const script = `
local n = redis.call('INCR', KEYS[1])
redis.call('SET', KEYS[1 + n], 'written')
return n`
		c := newNativeClient(s)
		for attempt := 1; attempt <= 2; attempt++ {
			// Both attempts use sequence number 1, which makes the second a retry.
			if got := c.do(1, append([]string{"EVAL", script, "3"}, keys...)...); got != ":1\r\n" {
				t.Fatalf("attempt %d returned %q, want 1", attempt, got)
			}
		}
	})
}

// A flush must wait for a job that has reserved whole partitions. If both ran concurrently, each
// could acquire some of the partitions and then wait for the others.
func TestFlush_WaitsForAJobThatListsKeysUntilItsReservationExpires(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := leaderOf(newCluster(t), 0)
		n := s.Node
		flush := func() bool { return n.Keyspace().Flush(t.Context(), 0, nil) == nil }
		suite.Eventually(t, "a flush succeeds", flush)

		view := remote.NewClient(s.Engine.Dataset, func() {}).NewView(discardWorkspace{})
		// The reservation is held until the test ends, as it would be by an endless script.
		defer view.End()
		view.Begin()
		view.Reserve(&remote.LockRequest{Keys: map[int][]string{1: nil}, Whole: true, Slow: true, MayWrite: true})
		before := n.Transactions().Coordinator.Stats()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_ = n.Keyspace().Flush(ctx, 0, nil)
		// Unchanged statistics show that the flush has not started a transaction. It may have done
		// so only if the reservation has already expired.
		if n.Transactions().Coordinator.Stats() != before && !view.Overdue(false) {
			t.Error("the flush started a transaction while the job still held its reservation")
		}
		if suite.Long {
			suite.Eventually(t, "the flush succeeds after the reservation expires", flush)
		}
	})
}

// A listing needs to reserve partitions 0 and 1, but partition 1 is already reserved. While the
// listing waits, it must not block writes to partition 0.
func TestListing_DoesNotBlockWritesWhileWaitingForAPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// This test is not parallel, because it searches the stacks of all goroutines for the
		// listing.
		servers := newCluster(t)
		var views [2]*remote.View
		for i := range views {
			views[i] = remote.NewClient(servers[i].Engine.Dataset, func() {}).NewView(discardWorkspace{})
			views[i].Begin()
			defer views[i].End()
		}
		earlier := views[0]
		listing := views[1]
		earlier.Reserve(&remote.LockRequest{Keys: map[int][]string{1: nil}, Whole: true, Slow: true, MayWrite: true})
		began := time.Now()
		var reserved atomic.Bool
		go func() {
			listing.Reserve(&remote.LockRequest{Keys: map[int][]string{0: nil, 1: nil}, Whole: true, Slow: true,
				MayWrite: true})
			reserved.Store(true)
		}()

		stacks := make([]byte, 8<<20)
		suite.Eventually(t, "the listing waits at the leader", func() bool {
			all := string(stacks[:runtime.Stack(stacks, true)])
			// The prefix matches AwaitFree and AddPartitions, in which the listing may be waiting.
			return strings.Contains(all, "engine/reserve.(*Table).A") || reserved.Load()
		})
		for _, s := range servers {
			if s.Engine.Partitions[0].WriteLocked() && time.Since(began) < reserve.Longest/2 {
				t.Error("partition 0 is locked for writes while the listing is still waiting for partition 1")
			}
		}
		earlier.End()
		suite.Eventually(t, "the listing acquires its reservation", reserved.Load)
	})
}

// Slow jobs reserve the same keys in several partitions. If two of them each obtained a part of the
// keys, they would wait for each other until their leases expired.
func TestReservation_SlowJobsDoNotWaitForEachOtherInACycle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := newCluster(t)
		client := remote.NewClient(servers[0].Engine.Dataset, func() {})
		began := time.Now()
		var jobs sync.WaitGroup
		for range 6 {
			jobs.Go(func() {
				view := client.NewView(discardWorkspace{})
				defer view.End()
				for range 15 {
					view.Begin()
					keys := map[int][]string{0: {"a"}, 1: {"b"}, 2: {"c"}}
					view.Reserve(&remote.LockRequest{Keys: keys, Slow: true, MayWrite: true})
					time.Sleep(time.Millisecond)
				}
			})
		}
		jobs.Wait()
		if took := time.Since(began); took >= reserve.Longest {
			t.Errorf("the jobs took %v of simulated time, want less than %v", took, reserve.Longest)
		}
	})
}

// An eviction is logged despite a reservation. It must not invalidate a long listing, whereas the
// loss of the reservation must.
func TestListing_SurvivesAnEviction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := newCluster(t)
		view := remote.NewClient(servers[0].Engine.Dataset, func() {}).NewView(discardWorkspace{})
		defer view.End()
		for _, duration := range []time.Duration{time.Second, 2 * reserve.Longest} {
			view.Begin()
			all := map[int][]string{}
			for number := range view.Slots.Len() {
				all[number] = nil
			}
			view.Reserve(&remote.LockRequest{Keys: all, Whole: true, Slow: true, MayWrite: true, Renewable: true})
			for _, s := range servers {
				s.Engine.Set.Evict([]memory.Victim{{Partition: 1, Key: []byte("a"), Version: 1}})
			}
			time.Sleep(duration)
			confirmation, err := view.Confirm(nil, true, wire.Linearizable)
			if want := duration < reserve.Longest; err != nil || confirmation.Current != want {
				t.Errorf("after %v, Confirm() = %v, %v; want %v", duration, confirmation.Current, err, want)
			}
		}
	})
}

func TestReservation_EndsWhenAnotherNodeBecomesTheCoordinator(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var oldCoordinator *harness.Harness // the coordinator
		var other *node.Node
		for _, s := range newCluster(t) {
			n := s.Node
			if oldCoordinator == nil && n.PartitionSet().Reader.Leads(n.PartitionSet().Partitions()[0]) {
				oldCoordinator = s
			} else {
				other = n
			}
		}
		partition := slices.IndexFunc(other.PartitionSet().Partitions(), other.PartitionSet().Reader.Leads)
		if oldCoordinator == nil || partition < 1 {
			t.Fatal("invalid test setup: want a coordinator, and a different node that leads another partition")
		}
		view := remote.NewClient(oldCoordinator.Engine.Dataset, func() {}).NewView(discardWorkspace{})
		view.Begin()
		defer view.End()
		began := time.Now()
		view.Reserve(&remote.LockRequest{Keys: map[int][]string{partition: nil}, Whole: true, Slow: true,
			MayWrite: true})
		if !other.PartitionSet().Partitions()[partition].WriteLocked() && time.Since(began) < reserve.Longest {
			t.Fatal("WriteLocked() = false after Reserve, want true")
		}

		// Make the coordinator give up its leadership. The reservation must end well before
		// reserve.Longest, its maximum duration.
		oldCoordinator.Node.HandOver(t.Context())
		// On a slow machine, the reservation may expire before the coordinator has changed.
		inTime := time.Since(began) < reserve.Longest/4
		suite.Eventually(t, "the reservation is released",
			func() bool { return !other.PartitionSet().Partitions()[partition].WriteLocked() })
		if inTime && time.Since(began) >= reserve.Longest {
			t.Error("the reservation lasted until it expired, want it released when the coordinator changed")
		}
	})
}

// Version checks cannot detect that a new key has been created, so a listing is protected only by
// its reservation. A commit that claims a reservation that it does not hold must fail with a
// conflict.
func TestListing_IsNotCommittedWithoutItsReservation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := leaderOf(newCluster(t), 0)
		n := s.Node
		view := remote.NewClient(s.Engine.Dataset, func() {}).NewView(discardWorkspace{})
		defer view.End()
		suite.Eventually(t, "the partition votes no", func() bool {
			view.Begin()
			// The argument true claims that the job has listed keys, and thus reserved partition 1.
			err := view.Commit([]partition.Part{{Partition: n.PartitionSet().Partitions()[1]}}, true, nil)
			if err == nil {
				t.Fatal("Commit succeeded without the reservation, want ErrConflict")
			}
			return errors.Is(err, coordinator.ErrConflict)
		})
	})
}
