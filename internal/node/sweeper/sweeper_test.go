package sweeper

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// fixture is a Sweeper for one standalone in-memory partition, with a clock that the test advances.
// The sweeper's goroutine does not run, so tests trigger sweeps with sweepAfter or round.
//
// In production, the sweeper runs one round every sweepEvery. A round first examines a few keys in
// each partition (sweepEach), and then spends the rest of its time budget on the partitions that
// have more work (catchUp). The tests observe p.Table.Len, the number of stored keys including
// expired ones, and p.State().Index, the index of the last applied log entry.
type fixture struct {
	*Sweeper
	t   *testing.T
	p   *partition.Partition
	now time.Time
}

func newFixture(t *testing.T) *fixture {
	b := &fixture{t: t, now: time.UnixMilli(1_700_000_000_000)}
	clock := &monoclock.Clock{Wall: func() time.Time { return b.now }, Start: b.now}
	state := new(standby.State)
	set := partition.NewSet(partition.Config{
		Commands: types.Table(), Memory: store.NewMemory(0), Clock: clock, Standby: state, Own: new(peers.Own),
		Founding: 1, MaxPartitions: 1, Fatal: func(doing string, err error) {
			t.Errorf("fatal error: cannot %s: %v", doing, err)
		},
	})
	set.SetReady(true)
	t.Cleanup(set.CloseTables)
	b.Sweeper = New(set, Config{Clock: clock, Logger: slog.New(slog.DiscardHandler)})
	b.p = set.Partitions()[0]
	return b
}

// discard is a partition.Waiter that ignores the outcome.
type discard struct{}

func (discard) Result(int, *command.Result) {}
func (discard) Done()                       {}
func (discard) Failed(error)                {}

func (b *fixture) write(entry []byte) {
	b.t.Helper()
	if _, err := b.set.Writer.Submit(b.p, b.set.Now(), entry, discard{}); err != nil {
		b.t.Fatal(err)
	}
}

// call executes a command such as "hget key field".
func (b *fixture) call(format string, args ...any) {
	b.t.Helper()
	b.write(command.AppendCall(command.Begin(nil), bytes.Fields(fmt.Appendf(nil, format, args...))))
}

// putExpiring writes "key" with a TTL of 100 ms.
func (b *fixture) putExpiring() {
	b.t.Helper()
	b.write(command.AppendPut(command.Begin(nil), []byte("key"), []byte("1"), command.PutOp{ExpireAt: b.set.Now() + 100}))
}

// sweepAfter advances the clock by d and sweeps once. It returns the number of log entries that the
// sweeper wrote.
func (b *fixture) sweepAfter(d time.Duration) (entries uint64) {
	b.now = b.now.Add(d)
	before := b.p.State().Index
	b.sweepEach(b.set.Present(), b.now)
	return b.p.State().Index - before
}

// A key may be deleted only after log time, the latest timestamp in the partition's log, has passed
// its expiry time. Without client writes, this takes two sweeps: the first writes a no-op entry to
// advance log time, and the second deletes the key.
func TestSweeper_AdvancesLogTimeWithoutWrites(t *testing.T) {
	b := newFixture(t)
	b.putExpiring()
	if b.sweepAfter(0) != 0 || b.p.Table.Len() != 1 {
		t.Error("before the key expired, the sweeper removed it or wrote a log entry; want neither")
	}
	if got := b.sweepAfter(200 * time.Millisecond); got != 1 || b.p.Table.Len() != 1 {
		t.Errorf("first sweep after expiry: %d log entries written, %d keys left; want 1 and 1, because "+
			"log time must advance first", got, b.p.Table.Len())
	}
	if b.sweepAfter(0) != 0 || b.p.Table.Len() != 0 || b.Expired.Load() != 1 {
		t.Errorf("second sweep after expiry: %d keys left, %d expired; want 0 and 1, and no log entry",
			b.p.Table.Len(), b.Expired.Load())
	}
	for range 3 {
		if b.sweepAfter(time.Minute) != 0 {
			t.Error("the sweeper wrote a log entry although no key is due to expire")
		}
	}
}

// The sweeper removes expired hash fields even if no client writes to the hash, and removes the
// hash along with its last field.
func TestSweeper_RemovesExpiredFields(t *testing.T) {
	b := newFixture(t)
	b.call("hsetex key px 100 fields 1 field value")
	if b.sweepAfter(0); b.p.Table.Len() != 1 {
		t.Fatal("the field was removed before it expired")
	}
	if b.sweepAfter(200 * time.Millisecond); b.p.Table.Len() != 0 {
		t.Fatal("the hash still exists after its only field expired")
	}
	for range 3 {
		if got := b.sweepAfter(time.Minute); got != 0 {
			t.Errorf("the sweeper wrote %d entries with no fields left, want 0", got)
		}
	}
}

// round advances the clock by one sweep interval and performs the sweeps of a full round.
func (b *fixture) round() {
	b.now = b.now.Add(sweepEvery)
	b.catchUp(b.sweepEach(b.set.Present(), b.now), b.now)
}

func TestSweeper_RemovesExpiredHashesAmongManyKeysInOneRound(t *testing.T) {
	b := newFixture(t)
	const others, hashes = 10_000, 50
	for i := range others {
		b.call("hset other%d field value", i)
	}
	for i := range hashes {
		b.call("hsetex %d px 50 fields 1 field value", i)
	}
	b.round()
	if left := b.p.Table.Len() - others; left != 0 {
		t.Errorf("%d of %d expired hashes remain after one round, want 0", left, hashes)
	}
}

// Deleting four of every five hashes fragments the table's memory. A single round must compact the
// table enough to release at least half of it.
func TestSweeper_FreesMemoryOfDeletedHashesInOneRound(t *testing.T) {
	b := newFixture(t)
	const hashes = 5000
	for i := range hashes {
		// Each value is padded to 1,300 bytes.
		b.call("hset %d field %01300d", i, i)
	}
	full := b.p.Table.Stats().Held
	for i := range hashes {
		if i%5 != 0 {
			b.call("hdel %d field", i)
		}
	}
	b.round()
	// Held is the memory that the table occupies, and Dirty is free pages that are still resident.
	if s := b.p.Table.Stats(); s.Held+s.Dirty > full/2 {
		t.Errorf("resident bytes = %d with a fifth of the hashes left, want at most half of %d", s.Held+s.Dirty, full)
	}
}

// An expired key that a client is watching is normally deleted with a log entry, by removeWatched.
// It must not be written while a two-phase commit holds a lock on it. The log must therefore stay
// at index 2, the transaction's PREPARE, which locks all keys.
func TestSweeper_DoesNotWriteAKeyThatATransactionHasLocked(t *testing.T) {
	b := newFixture(t)
	b.putExpiring()
	lockAll := &txn.Prepare{ID: txn.ID{Epoch: 1, Counter: 1}, Participants: []int{0, 1}, AllKeys: true}
	entry := command.AppendTransaction(command.Begin(nil), lockAll.Append(nil))
	// The put was entry 1. Apply the PREPARE as entry 2 and never finish the transaction.
	err := b.p.Replay(raftgroup.Entry{Type: raftgroup.RecordEntry, Index: 2, Term: 1, Payload: entry})
	if err != nil || b.p.Locks() == nil {
		t.Fatalf("Replay of a PREPARE returned %v, want no error and the key to be locked", err)
	}
	if b.removeWatched(b.p, b.set.Now()+200, [][]byte{[]byte("key")}); b.p.State().Index != 2 {
		t.Error("the sweeper wrote to a locked key")
	}
}

// The sweep list holds the partitions that the sweeper visits in every round. In a cluster with 900
// partitions, it must contain a partition only while its replica is on this node and for
// lingerRounds rounds afterward, during which the table frees its memory. A partition's mode is
// ModeAbsent if the node has no replica of it. Partition 517 is an arbitrary choice.
func TestSweeper_VisitsOnlyLocalAndRecentlyRemovedReplicas(t *testing.T) {
	set := partition.NewSet(partition.Config{Memory: store.NewMemory(0), Founding: 1, MaxPartitions: 900})
	set.Partitions()[0].SetMode(partition.ModeAbsent)
	round := 0
	list := sweepList{until: make([]int, 900)}
	// The last partition does not exist until the split below.
	all := set.Partitions()[:899]
	// expect runs the given number of rounds. visits is the expected total number of partition
	// visits in those rounds, and replicas is the expected number of local replicas afterward.
	expect := func(when string, rounds, visits, replicas int) {
		t.Helper()
		got := 0
		for range rounds {
			got += len(list.update(all, round, set.TakeModeChange()))
			round++
		}
		if got != visits || list.replicas != replicas {
			t.Errorf("%s: %d visits and %d replicas, want %d and %d", when, got, list.replicas, visits, replicas)
		}
	}
	expect("without a replica", 3, 0, 0)
	all[517].SetMode(partition.ModeRaft)
	expect("after a replica arrives", 2*lingerRounds, 2*lingerRounds, 1)
	all[517].SetMode(partition.ModeAbsent)
	expect("after the replica leaves", lingerRounds, lingerRounds, 0)
	// Skip to a multiple of lingerRounds, at which the list is rebuilt.
	round = 4 * lingerRounds
	expect("much later", 3, 0, 0)
	// A split creates partition 899, which is visited only once it is included in all.
	set.Partitions()[899].SetMode(partition.ModeForming)
	expect("during a split", 1, 0, 0)
	all = set.Partitions()
	expect("after the split", 1, 1, 1)
	// The cached list must be used now. Accessing any partition in all would panic.
	clear(all)
	expect("with no changes", 10, 10, 1)
}

// The fake clock advances by 1 ms each time it is read, so the duration of a round shows which
// budget the sweeper applied.
func TestSweeper_UsesItsBudgetAndWorksHarderWhenManyKeysHaveExpired(t *testing.T) {
	const keys, stepTime = 20_000, time.Millisecond
	for _, c := range []struct {
		name         string
		expiredOneIn int
		budget, want time.Duration
	}{
		// One key in 50 has expired, which is below the threshold of a tenth, so the 5 ms budget
		// applies. The last column is the expected duration of the round.
		{"few keys expired", 50, 5 * time.Millisecond, 5 * time.Millisecond},
		{"all keys expired", 1, 5 * time.Millisecond, catchUpBudget},
		{"budget above catchUpBudget", 1, 30 * time.Millisecond, 30 * time.Millisecond},
	} {
		b := newFixture(t)
		for i := range keys {
			op := command.PutOp{ExpireAt: b.set.Now() + time.Hour.Milliseconds()}
			if i%c.expiredOneIn == 0 {
				op.ExpireAt = b.set.Now() + 100
			}
			b.write(command.AppendPut(command.Begin(nil), fmt.Append(nil, i), nil, op))
		}
		b.sweepAfter(time.Second) // advances log time
		began := b.now
		b.Budget = c.budget
		b.Clock = &monoclock.Clock{Wall: func() time.Time {
			b.now = b.now.Add(stepTime)
			return b.now
		}}
		b.catchUp([]task{{Partition: b.p, keys: true}}, began)
		// The round ends with the first step that exceeds the budget, hence the extra stepTime.
		if took := b.now.Sub(began); took != c.want+stepTime || b.Expired.Load() == 0 {
			t.Errorf("%s: the round took %v and deleted %d keys, want it to end after %v",
				c.name, took, b.Expired.Load(), c.want)
		}
	}
}

func TestSweeper_AdvancesLogTimeAfterTheWallClockWasSetBack(t *testing.T) {
	b := newFixture(t)
	for _, step := range []time.Duration{0, -time.Hour} {
		b.now = b.now.Add(step)
		b.putExpiring()
		b.sweepAfter(2 * clockEntryEvery)
		if b.sweepAfter(0); b.p.Table.Len() != 0 {
			t.Errorf("after a step of %v, an expired key is still stored", step)
		}
	}
}
