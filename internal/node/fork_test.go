package node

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

// Every key is in one of the two tables afterwards, with its version, whatever happens to the parent meanwhile.
func TestSplit_DividesTheEntries(t *testing.T) {
	const at = ring.Slots / 2
	parent, child := store.New(store.Options{}), store.New(store.Options{})
	defer parent.Close()
	defer child.Close()
	g := statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	g.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}))
	index := uint64(0)
	apply := func(entry []byte) (*fork, error) {
		index++
		command.SetTimestamp(entry, 1000+int64(index))
		return (&Partition{group: g, Table: parent}).applyAndFork(index, 2, entry, nil)
	}
	key := func(i int) []byte { return fmt.Appendf(nil, "key-%d", i) }
	const keys = 2000
	for i := range keys {
		entry := command.AppendPut(command.Begin(nil), key(i), key(i), command.PutOp{})
		if i%10 == 0 {
			entry = command.AppendCall(command.Begin(nil), [][]byte{[]byte("RPUSH"), key(i), []byte("a"), []byte("b")})
		}
		if f, err := apply(entry); f != nil || err != nil {
			t.Fatal(f, err)
		}
	}
	f, err := apply(command.AppendSplit(command.Begin(nil), command.Split{At: at, Into: 1}))
	if f == nil || err != nil || f.First != g.State() {
		t.Fatal(f, err)
	}
	defer f.Image.Close()
	for i := range keys { // the parent goes on
		if _, err := apply(command.AppendDelete(command.Begin(nil), key(i), command.DeleteOp{})); err != nil != (ring.Slot(key(i)) >= at) {
			t.Fatalf("key %d: %v", i, err)
		}
	}
	if err := f.fill(child, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	if err := new(movedKeys).drop(parent, g.Moved(), func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	if parent.Len() != 0 {
		t.Errorf("the parent still has %d entries", parent.Len())
	}
	for i := range keys {
		h := child.Hash(key(i))
		s := child.Stripe(h)
		s.Lock()
		var e store.Entry
		found := s.Find(h, key(i), &e)
		s.Unlock()
		if found != (ring.Slot(key(i)) >= at) || found && e.Version != uint64(i+1) {
			t.Errorf("key %d: %v, version %d", i, found, e.Version)
		}
	}
}

func TestSplit_FillAndDropEndWithTheErrorOfPause(t *testing.T) {
	table, stop := store.New(store.Options{}), errors.New("stop")
	defer table.Close()
	h := table.Hash([]byte("k"))
	s := table.Stripe(h)
	s.Lock()
	s.Put(h, []byte("k"), nil, store.Meta{Version: 1})
	s.Unlock()
	f := &fork{Group: statemachine.NewGroup(types.Table(), 2, statemachine.State{}), Image: table.NewView()}
	defer f.Image.Close()
	into := store.New(store.Options{})
	defer into.Close()
	if err := f.fill(into, func() error { return stop }); err != stop {
		t.Errorf("fill: %v", err)
	}
	if err := new(movedKeys).drop(table, func([]byte) bool { return false }, func() error { return stop }); err != stop {
		t.Errorf("drop: %v", err)
	}
}

func TestPartition_DoesNotCountMovedKeysWhileItDeletesThem(t *testing.T) {
	p, child := &Partition{Table: store.New(store.Options{})}, store.New(store.Options{})
	p.group = statemachine.NewGroup(types.Table(), 1, statemachine.State{})
	p.group.SetConfiguration(raftgroup.Among(raftgroup.Replica{ID: 1, Node: ring.NodeID{1}, Role: raftgroup.Voter}))
	split := command.AppendSplit(command.Begin(nil), command.Split{At: ring.Slots / 2, Into: 1})
	if err := p.group.Apply(p.Table, 1, 1, split, nil); err != nil {
		t.Fatal(err)
	}
	defer p.Table.Close()
	defer child.Close()
	moves := func(key []byte) bool { return ring.Slot(key) >= ring.Slots/2 }
	var want [database.Count]store.Count
	version := uint64(1)
	for i := range 12 * dropAtOnce {
		db, expiring := i%3, i%2
		e := store.Entry{Key: fmt.Append(database.Prefix(db), "key", i), Version: 1, ExpireAt: int64(expiring)}
		err := p.Table.Load(&e)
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
		if got := p.Databases(); got != want {
			return fmt.Errorf("%d keys: %v, not %v", p.Len(), got, want)
		}
		return nil
	}
	p.beginSplit()
	generations := p.Table.Generations()
	change := func(a, b int) { // SWAPDB, or FLUSHDB if both are equal
		p.Table.LockMask(p.Table.AllStripes())
		defer p.Table.UnlockMask(p.Table.AllStripes())
		if a == b {
			p.Table.ClearDatabaseLocked(a)
			want[a] = store.Count{}
			return
		}
		version++
		p.Table.SwapLocked(a, b, version)
		want[a], want[b] = want[b], want[a]
	}
	change(0, 5) // before a late copy has ended
	if p.CountIsExact() {
		t.Error("the count is exact before the moved keys are known")
	}
	p.moved.add(child, generations)
	p.Table.SetTime(2)
	for !p.sweepTable(store.SweepLimit{Version: 1, Time: 2}, 2).Wrapped {
	}
	for db := range want {
		want[db] = store.Count{Entries: want[db].Entries - want[db].Expiring}
	}
	steps := 0
	err := errors.Join(check(), p.moved.drop(p.Table, moves, func() error {
		if steps++; steps == 1 {
			change(2, 2)
		}
		change(1, 5)
		return check()
	}))
	p.splitting.Add(-1)
	if err := errors.Join(err, check()); err != nil || steps < 3 {
		t.Errorf("after %d steps: %v", steps, err)
	}
}
