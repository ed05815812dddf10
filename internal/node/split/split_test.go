package split

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

const keys = 400

// fixture is a single-voter Raft group, the parent, with 400 keys of 4000 bytes each. A split is
// pending that will move the upper half of its slots to a new partition, the child. The fixture
// runs on the fake clock of package synctest. It also implements the Splitter's Replicas and
// Snapshots interfaces, and backs the loop's Supervisor. Setting diskFull makes snapshots fail.
type fixture struct {
	*Splitter
	t             *testing.T
	set           *partition.Set
	parent, child *partition.Partition
	view          *meta.State
	diskFull      atomic.Bool
	savedKeys     [2]atomic.Int64 // key count in each partition's newest snapshot
}

func newFixture(t *testing.T) *fixture { return newFixtureWithin(t, nil) }

// newFixtureWithin is like newFixture, but charges the tables to a memory budget, which models the
// memory of a container.
func newFixtureWithin(t *testing.T, budget *footprint.Budget) *fixture {
	self := ring.NodeID{1}
	f := &fixture{t: t, view: meta.Bootstrap(ring.NodeID{9}, meta.Member{NodeInfo: meta.NodeInfo{ID: self}}, 1, 1)}
	f.view.Placements = append(f.view.Placements,
		meta.Placement{Target: f.view.Placements[0].Target, From: &meta.SplitFrom{At: ring.Slots / 2}})
	view := func() *meta.State { return f.view }
	fatal := func(doing string, err error) { t.Errorf("fatal error: cannot %s: %v", doing, err) }
	states := peers.NewStates()
	f.set = partition.NewSet(partition.Config{
		Commands: types.Table(), Memory: store.NewMemory(0).Within(budget), Standby: new(standby.State),
		Clock:    &monoclock.Clock{Wall: time.Now, Start: time.Now()},
		Founding: 1, MaxPartitions: 2, QueueBytes: 64 << 20,
		Leaders: peers.NewLeaders(self, 3), Peers: states, Own: new(peers.Own), View: view, Fatal: fatal, Raft: true,
	})
	f.parent, f.child = f.set.Partitions()[0], f.set.Partitions()[1]
	loop := raftgroup.NewLoop(raftgroup.Options{})
	f.set.SetLoop(loop)
	f.set.SetReady(true)
	log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "log", OnDurable: loop.Durable}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	f.Splitter = New(Config{
		Local: peers.Local{
			Loop: loop, Peers: states, Logger: slog.New(slog.DiscardHandler),
			Network: peers.NewNetwork(meta.NodeInfo{ID: self}, nil, states, nil, nil),
		},
		Partitions: f.set, View: view, Replicas: f, Snapshots: f,
		SlotsChanged: func() {}, MaintainSoon: func() {},
		Context: t.Context(), Group: &group, Fatal: fatal,
	})
	f.parent.Group().SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: self, Role: raftgroup.Voter}))
	if err := f.parent.StartRaft(raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: 1}}, f.Begin); err != nil {
		t.Fatal(err)
	}
	group.Go(func() { loop.Run(t.Context().Done(), raftgroup.Environment{Log: log, Supervisor: supervisor{f}}) })
	t.Cleanup(func() {
		group.Wait()
		log.Close()
		f.set.CloseTables()
	})
	time.Sleep(time.Second)
	f.putAll(f.set.Partition, 4000)
	return f
}

func (f *fixture) MayCreate(uint32, uint64) bool { return true }

func (f *fixture) Save(_ context.Context, p *partition.Partition) (saved bool, err error) {
	if f.diskFull.Load() {
		return false, wal.ErrNoSpace
	}
	f.savedKeys[p.Number].Store(int64(p.Table.Len()))
	return true, nil
}

type supervisor struct{ f *fixture }

func (supervisor) UnknownGroup(*raftgroup.Message) {}
func (supervisor) RoutingError(uint32) error       { return raftgroup.ErrNotLeader }
func (supervisor) Maintain()                       {}

func (s supervisor) Changed(group uint32) {
	st, _ := s.f.Loop.Host().Status(group)
	s.f.all[group-1].Raft().SetStatus(&st)
}

// step calls Maintain and advances the clock by three seconds. The first step makes the early copy,
// and the second performs the split.
func (f *fixture) step() {
	f.Loop.DoAndWait(func() { f.Maintain(1, &f.view.Placements[1], time.Now()) })
	time.Sleep(3 * time.Second)
}

func key(i int) []byte { return fmt.Append(nil, "key-", i) }

func (f *fixture) put(p *partition.Partition, key []byte, bytes int) error {
	entry := command.AppendPut(command.Begin(nil), key, []byte(strings.Repeat("v", bytes)), command.PutOp{})
	return f.set.Writer.SubmitAndWait(f.t.Context(), partition.Part{Partition: p, Entry: entry})
}

// putAll sets every key to a value of the given size, in the partition that route selects.
func (f *fixture) putAll(route func(key []byte) *partition.Partition, bytes int) {
	f.t.Helper()
	for i := range keys {
		if err := f.put(route(key(i)), key(i), bytes); err != nil {
			f.t.Fatalf("put(%s) failed: %v", key(i), err)
		}
	}
}

// expectDivided checks that each key is only in the table of the partition that owns its slot, and
// that its value has the given size.
func (f *fixture) expectDivided(bytes int) {
	f.t.Helper()
	if f.parent.Splits.HasMovedKeys() || f.child.Table.Len() == 0 || f.parent.Table.Len()+f.child.Table.Len() != keys {
		f.t.Fatalf("parent has %d keys and child has %d, want a finished split with %d keys divided between them",
			f.parent.Table.Len(), f.child.Table.Len(), keys)
	}
	for i := range keys {
		if got := f.set.Partition(key(i)).Table.ValueBytes(key(i)); int(got) != bytes {
			f.t.Fatalf("ValueBytes(%s) = %d, want %d", key(i), got, bytes)
		}
	}
}

// The test rewrites all keys at each stage of a split, using the value size (4000, 10, then 20
// bytes) to tell the versions apart.
func TestSplitter_ChildSeesWritesDuringAndAfterTheCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.step()
		if f.child.Table.Len() == 0 || len(f.set.Present()) != 1 {
			t.Fatalf("after the copy: child has %d keys, node has %d partitions; want some keys and "+
				"still 1 partition", f.child.Table.Len(), len(f.set.Present()))
		}
		f.putAll(f.set.Partition, 10)
		f.step()
		// The split has happened, and the child must have the values written after the early copy.
		f.expectDivided(10)
		for i := range keys {
			// The parent must reject writes to the keys that now belong to the child.
			if f.set.Partition(key(i)) == f.child && !errors.Is(f.put(f.parent, key(i), 1), partition.ErrNoLeader) {
				t.Fatalf("parent did not reject a write to the moved key %s with ErrNoLeader", key(i))
			}
		}
		f.putAll(f.set.Partition, 20)
		f.expectDivided(20)
	})
}

// Without an early copy, the first step performs the split, and the keys are moved afterward. Such
// a child cannot start before it has a snapshot, so it stays in ModeForming while the disk is full.
func TestSplitter_CopiesAfterTheEntryIfThereIsNoEarlyCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.StopCopy(1)
		f.diskFull.Store(true)
		f.step()
		if f.child.Mode() != partition.ModeForming {
			t.Fatalf("mode of the child without a snapshot = %d, want ModeForming", f.child.Mode())
		}
		if total := f.parent.Table.Len() + f.child.Table.Len(); total != keys {
			t.Errorf("while the disk is full, the tables have %d keys, want %d", total, keys)
		}
		f.diskFull.Store(false)
		f.step()
		f.expectDivided(4000)
	})
}

// A child with an early copy serves writes before it has a snapshot. Until then, a restart would
// rebuild it from the parent's log, so that log must be kept.
func TestSplitter_ParentKeepsItsLogUntilTheChildIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.diskFull.Store(true)
		f.step()
		f.step()
		f.putAll(f.set.Partition, 10)
		if !f.parent.Splits.LogNeeded() || !f.child.Leads() {
			t.Fatal("while the disk is full, want the child to be leading and the parent's LogNeeded() to be true")
		}
		f.diskFull.Store(false)
		f.step()
		if f.parent.Splits.LogNeeded() {
			t.Error("LogNeeded() = true after the child was saved, want false")
		}
	})
}

func TestSplitter_WaitsForMemoryBeforeCopying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		usage := f.set.Limiter.Usage
		// The ceiling is 25% above the limit, which is not enough to copy half of the keys.
		usage.SetLimit(usage.Data())
		// No key has an expiry time, so requesting evictions would not help.
		f.set.Limiter.Evictor.SetEviction("volatile-lru")
		f.step()
		f.step()
		if f.AwaitingMemory() != f.parent || f.set.Limiter.Evictor.Needed() {
			t.Error("the split requested evictions or did not report that it is waiting")
		}
		f.parent.Locked(func(g *statemachine.Group) {
			if g.HasSplit(1) || f.child.Table.Len() > 0 {
				t.Error("the split proceeded without enough memory, want it to wait")
			}
		})
		// Remove the limit, which lets the split proceed.
		usage.SetLimit(0)
		f.step()
		f.step()
		f.expectDivided(4000)
		if f.AwaitingMemory() != nil {
			t.Error("the split is still reported as waiting for memory")
		}
		if f.ReservedBytes() != 0 {
			t.Errorf("ReservedBytes() = %d after the split, want 0", f.ReservedBytes())
		}
	})
}

// Until both partitions have new snapshots, a restart would load the moved keys twice. The memory
// for the copy must therefore stay reserved, even though the split is otherwise finished.
func TestSplitter_KeepsMemoryReservedUntilBothPartitionsAreSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixtureWithin(t, footprint.NewBudget(256<<20, footprint.HostProcess{}))
		f.diskFull.Store(true)
		f.step()
		f.step()
		f.expectDivided(4000)
		if f.ReservedBytes() == 0 {
			t.Error("ReservedBytes() = 0 before the snapshots were written, want the reservation to remain")
		}
		f.diskFull.Store(false)
		time.Sleep(3 * time.Second)
		if saved := f.savedKeys[0].Load() + f.savedKeys[1].Load(); saved != keys || f.ReservedBytes() != 0 {
			t.Errorf("new snapshots contain %d keys, want %d; ReservedBytes() = %d, want 0",
				saved, keys, f.ReservedBytes())
		}
	})
}

func TestSplitter_GivesUpItsCopyWhenTheBudgetIsExhausted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := footprint.NewBudget(256<<20, footprint.HostProcess{})
		f := newFixtureWithin(t, budget)
		f.step()
		// The early copy is complete. Exceed the budget by one byte, which must make the Splitter
		// discard the copy. The split must still finish.
		budget.AddTables(budget.Size() - budget.Used() + 1)
		time.Sleep(time.Second)
		if f.child.Table.Len() > 0 || budget.Level() == footprint.Exhausted {
			t.Errorf("child has %d keys and budget level is %d, want the copy discarded and the budget no "+
				"longer exhausted", f.child.Table.Len(), budget.Level())
		}
		f.step()
		f.expectDivided(4000)
	})
}

// While the moved keys are waiting to be deleted, a full container must hold back incoming entries,
// because the deletion is about to free memory. Once the split has finished, entries are admitted
// again.
func TestSplitter_EntriesWaitForTheMemoryOfMovedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := footprint.NewBudget(256<<20, footprint.HostProcess{})
		f := newFixtureWithin(t, budget)
		mayDrop := make(chan struct{})
		// Block the deletion of the moved keys until mayDrop is closed.
		f.BeforeDrop = func(context.Context) { <-mayDrop }
		expect := func(when string, want error) {
			admission := f.set.Limiter.Follower
			committed, uncommitted := admission.AdmitCommitted(1), admission.AdmitUncommitted(false)
			if !errors.Is(committed, want) || !errors.Is(uncommitted, want) {
				t.Errorf("%s: AdmitCommitted() = %v, AdmitUncommitted() = %v; want %v",
					when, committed, uncommitted, want)
			}
		}
		f.step()
		f.step()
		expect("with enough memory", nil)
		budget.AddTables(budget.Size() - budget.Used())
		expect("in a full container", wal.ErrBusy)
		close(mayDrop)
		f.step()
		expect("after the split", nil)
	})
}
