package fork

import (
	"errors"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests split a partition, the parent, at ring.Slots/2, so that the keys in the upper half of
// the hash slots move to a new partition, the child. A store.Table holds a partition's keys, and a
// statemachine.Group applies log entries to it, as in g.Apply(table, index, term, entry, nil).
// After the split's log entry, Parent.AfterApply returns a Fork, which describes the child.
//
// Keys reach the child either through a Mirror, which copies them before the split, or through
// Fork.Fill, which moves them afterward. Parent.DropMoved then deletes any that remain in the
// parent.

// After the split, the test tries to delete every key through the parent, which must accept the
// deletion only for the keys it still owns. Fill must then deliver exactly the moved keys to the
// child, with their original versions.
func TestFork_DividesTheEntries(t *testing.T) {
	const at = ring.Slots / 2
	parent := store.New(store.Options{})
	child := store.New(store.Options{})
	defer parent.Close()
	defer child.Close()
	g := statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	g.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}))
	index := uint64(0)
	apply := func(entry []byte) (*Fork, error) {
		index++
		command.SetTimestamp(entry, 1000+int64(index))
		err := g.Apply(parent, index, 2, entry, nil)
		return new(Parent).AfterApply(g, parent, store.NewMemory(0), entry), err
	}
	key := func(i int) []byte { return fmt.Appendf(nil, "key-%d", i) }
	const keys = 2000
	for i := range keys {
		entry := command.AppendPut(command.Begin(nil), key(i), key(i), command.PutOp{})
		// Make every tenth key a list, so that collections are moved too.
		if i%10 == 0 {
			entry = command.AppendCall(command.Begin(nil), [][]byte{[]byte("RPUSH"), key(i), []byte("a"), []byte("b")})
		}
		if f, err := apply(entry); f != nil || err != nil {
			t.Fatalf("apply = %v, %v; want no fork and no error", f, err)
		}
	}
	f, err := apply(command.AppendSplit(command.Begin(nil), command.Split{At: at, Into: 1}))
	if f == nil || err != nil || f.First != g.State() {
		t.Fatalf("applying the split = %v, %v; want a fork of the parent's state", f, err)
	}
	defer f.View.Close()
	for i := range keys { // the parent continues to accept writes
		if _, err := apply(command.AppendDelete(command.Begin(nil), key(i), command.DeleteOp{})); err != nil != (ring.Slot(key(i)) >= at) {
			t.Fatalf("deleting key %d through the parent: error = %v, want an error if and only if "+
				"the key has moved", i, err)
		}
	}
	if err := f.Fill(child, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	// The test deleted the keys that stayed, and Fill removed those that moved.
	if parent.Len() != 0 {
		t.Errorf("parent has %d entries after Fill, want 0", parent.Len())
	}
	for i := range keys {
		h := child.Hash(key(i))
		s := child.Stripe(h)
		s.Lock()
		var e store.Entry
		found := s.Find(h, key(i), &e)
		s.Unlock()
		// A key's version is the log index of its write, which is i+1.
		if found != (ring.Slot(key(i)) >= at) || (found && e.Version != uint64(i+1)) {
			t.Errorf("key %d in the child: found = %v, version = %d; want it found only if moved, with version %d",
				i, found, e.Version, i+1)
		}
	}
}

// An error from the pause callback, which signals a shutdown, must stop both Fill and DropMoved.
func TestFork_FillAndDropReturnPauseError(t *testing.T) {
	table := store.New(store.Options{})
	stop := errors.New("stop")
	defer table.Close()
	h := table.Hash([]byte("k"))
	s := table.Stripe(h)
	s.Lock()
	s.Put(h, []byte("k"), nil, store.Meta{Version: 1})
	s.Unlock()
	g := statemachine.NewGroup(types.Table(), 2, statemachine.State{})
	f := new(Parent).NewFork(command.Split{}, g, table, store.NewMemory(0))
	defer f.View.Close()
	into := store.New(store.Options{})
	defer into.Close()
	if err := f.Fill(into, func() error { return stop }); err != stop {
		t.Errorf("Fill() = %v, want %v", err, stop)
	}
	if err := new(Parent).DropMoved(table, func([]byte) bool { return false }, func() error { return stop }); err != stop {
		t.Errorf("DropMoved() = %v, want %v", err, stop)
	}
}

// noMovedKeys is an observer that fails the test if the parent emits an event for a moved key.
// Reporting the expiry of those keys is the child's job.
type noMovedKeys struct {
	store.Observer
	t *testing.T
}

func (noMovedKeys) Swapped() {}

func (o noMovedKeys) KeyChanged(c *store.Change) {
	if ring.Slot(c.Key) >= ring.Slots/2 {
		o.t.Errorf("the parent emitted %s for the moved key %q", c.Event, c.Key)
	}
}

// The parent's key counts must exclude the moved keys at every step of their deletion, even when
// keys expire and SWAPDB and FLUSHDB run in between.
func TestParent_DoesNotCountMovedKeysWhileItDeletesThem(t *testing.T) {
	var p Parent
	var observation store.Observation
	observation.Begin(noMovedKeys{t: t})
	observation.Interest(1)
	table := store.New(store.Options{Observation: &observation})
	child := store.New(store.Options{})
	g := statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	g.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}))
	split := command.AppendSplit(command.Begin(nil), command.Split{At: ring.Slots / 2, Into: 1})
	if err := g.Apply(table, 1, 1, split, nil); err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	defer child.Close()
	moves := func(key []byte) bool { return ring.Slot(key) >= ring.Slots/2 }
	const high = 500
	var want [high + 1]store.Count
	version := uint64(1)
	// Spread the keys over databases 0 to 2, and make every other key expire at time 1. want counts
	// only the keys that stay in the parent.
	for i := range 12 * ScanBatch {
		db := i % 3
		expiring := i % 2
		e := store.Entry{Key: fmt.Append(database.Prefix(db), "key", i), Version: 1, ExpireAt: int64(expiring)}
		err := table.Load(&e)
		if moves(e.Key) {
			err = errors.Join(err, child.Load(&e))
		} else {
			want[db].Entries++
			want[db].Expiring += expiring
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	check := func() error {
		got := p.Databases(table, database.All)
		for db := range want {
			if got[db] != want[db] {
				return fmt.Errorf("Databases() = %v, want %v in database %d", got, want[db], db)
			}
		}
		return nil
	}
	p.begin()
	f := &Fork{generations: table.Generations()}
	change := func(a, b int) { // SWAPDB a b, or FLUSHDB if a == b
		table.LockAll()
		defer table.UnlockAll()
		if a == b {
			table.ClearDatabaseLocked(a)
			want[a] = store.Count{}
			return
		}
		version++
		table.SwapLocked(a, b, version)
		want[a], want[b] = want[b], want[a]
	}
	change(0, high) // swap before a late copy has finished
	if p.CountIsExact() {
		t.Error("CountIsExact() = true before CountMoved, want false")
	}
	p.CountMoved(f, child)
	// Sweep the whole table at time 2, which removes all expiring keys.
	table.SetTime(2)
	for !p.Sweep(table, g.Moved(), store.SweepLimit{Version: 1, Time: 2}, 2, ScanBatch).Wrapped {
	}
	for db := range want {
		want[db] = store.Count{Entries: want[db].Entries - want[db].Expiring}
	}
	steps := 0
	err := errors.Join(check(), p.DropMoved(table, moves, func() error {
		// Flush database 2 after the first batch of deletions, and swap databases 1 and 500 after
		// every batch.
		if steps++; steps == 1 {
			change(2, 2)
		}
		change(1, high)
		return check()
	}))
	p.EndSplit()
	if err := errors.Join(err, check()); err != nil || steps < 3 {
		t.Errorf("DropMoved took %d steps with error %v, want at least 3 steps and no error", steps, err)
	}
}

// The child must end up with the latest value of each moving key, including values written after
// the mirror's scan.
func TestMirror_FillsChildWhenSplitIsApplied(t *testing.T) {
	usage := store.NewMemory(0)
	table := store.New(store.Options{Memory: usage})
	child := store.New(store.Options{Memory: usage})
	defer table.Close()
	defer child.Close()
	g := statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	g.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}))
	var p Parent
	apply := func(entry []byte) *Fork {
		if err := g.Apply(table, g.State().Index+1, 1, entry, nil); err != nil {
			t.Fatal(err)
		}
		return p.AfterApply(g, table, usage, entry)
	}
	const keys = 3 * maxPending
	putAll := func(value string) {
		for i := range keys {
			apply(command.AppendPut(command.Begin(nil), fmt.Append(nil, i), []byte(value), command.PutOp{}))
		}
	}
	putAll("old")
	split := command.Split{At: ring.Slots / 2, Into: 1}
	m := p.BeginMirror(split, g, table, child)
	for m.Scan() {
	}
	// The scan is complete. Change more moving keys than maxPending, so that AfterApply has to copy
	// some of them.
	putAll("latest")
	if m.Pending() > maxPending || !p.Mirrors(m) || p.BeginMirror(split, g, table, child) != nil {
		t.Fatalf("Pending() = %d, want at most %d, a valid mirror, and a second BeginMirror to fail",
			m.Pending(), maxPending)
	}
	f := apply(command.AppendSplit(command.Begin(nil), split))
	defer f.View.Close()
	p.AbortMirror(m) // too late to have an effect
	if !f.Filled || !p.HasMovedKeys() || f.DuplicateBytes() == 0 {
		t.Fatalf("the fork is %+v, want it filled, with moved keys and duplicate bytes", f)
	}
	for i := range keys {
		key := fmt.Append(nil, i)
		// "old" and "latest" differ in length, so comparing sizes detects a stale copy.
		if got := child.ValueBytes(key); got == table.ValueBytes(key) != (ring.Slot(key) >= split.At) {
			t.Fatalf("child's value for key %s has %d bytes, want the parent's value if and only if "+
				"the key has moved", key, got)
		}
	}
}
