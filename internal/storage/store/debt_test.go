package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"unsafe"
)

// These tests cover CompactStep, which does one step of moving a table's entries together, so that
// free pages can be returned to the operating system. It starts a pass once the table holds too
// much free memory (its compaction debt; see debt.go), and returns true while there is more work to
// do.
//
// Each test fragments a table by deleting four out of five keys. It then checks that CompactStep
// releases the memory that it can, and that it eventually stops asking for more work.
//
// A key's kind is its data type. Strings and Bloom filters (blobs) are stored with their keys,
// whereas large collections are B+trees whose nodes are allocated from the table's node heap.
// putList(table, key, n) stores a list of n 1000-byte elements, and mustCheck verifies the table's
// invariants.

// compactUntilIdle runs CompactStep to completion a few times, as the sweeper would. It fails the
// test if there is still work to do after that.
func compactUntilIdle(t *testing.T, tables ...*Table) {
	t.Helper()
	const rounds = 4
	for round := range rounds + 1 {
		for _, table := range tables {
			for steps := 0; table.CompactStep(); steps++ {
				if round == rounds || steps > 1000 {
					t.Fatalf("CompactStep still reports more work in round %d after %d steps, want "+
						"it to become idle", round, steps)
				}
			}
		}
	}
}

const debtKeys = 3000

// fillWithKind stores debtKeys values of 1.3 kB each, which is large enough for collections to be
// stored as trees.
func fillWithKind(table *Table, kind uint8) {
	value := pattern(1300)
	value[0] = 0 // document keys must start with 0 or 1
	for i := range debtKeys {
		withKey(table, fmt.Sprint(i), func(s *Stripe, h uint64, key []byte) {
			if IsBlob(kind) {
				s.Put(h, key, value, Meta{Kind: kind})
				return
			}
			var c Collection
			c.Open(s, h, key, kind, false)
			c.Add(Element{Key: value, Value: value})
			c.Close(Meta{})
		})
	}
}

func deleteFourFifths(table *Table) {
	for i := range debtKeys {
		if i%5 != 0 {
			del(table, fmt.Sprint(i))
		}
	}
}

func checksumOfTable(table *Table) uint64 {
	view := table.NewView()
	defer view.Close()
	sum, _ := Checksum(view.Next, 0, func() error { return nil }) // only the pause function can fail
	return sum
}

// wantCompact checks that the table's resident memory (Held plus Dirty) is not much larger than the
// memory in use (Bytes). minDebt, 256 KiB, is too little free memory to trigger compaction.
func wantCompact(t *testing.T, table *Table) {
	t.Helper()
	mustCheck(t, table)
	if s := table.Stats(); s.Held+s.Dirty > s.Bytes+s.Bytes/8+minDebt {
		t.Errorf("%d bytes are resident for %d bytes in use, want at most 1/8 plus minDebt more",
			s.Held+s.Dirty, s.Bytes)
	}
}

// largePages is a source for a system whose pages have the given size.
type largePages struct {
	source
	size int
}

func (s largePages) systemPageSize() int { return s.size }

// alloc aligns the memory as such a system would. It must be used with heapSource, whose free does
// not need the original address.
func (s largePages) alloc(n uintptr) unsafe.Pointer {
	p := s.source.alloc(n + uintptr(s.size))
	return unsafe.Add(p, -uintptr(p)%uintptr(s.size))
}

func (s largePages) discard(p unsafe.Pointer, n uintptr) bool {
	return (uintptr(p)|n)%uintptr(s.size) == 0 && s.source.discard(p, n)
}

// A value of 100 kB fills 25 or more pages of 4 KiB, so its ends rarely coincide with the ends of
// larger pages. Only the partial pages on either side of a remaining value may stay resident.
func TestCompact_ReleasesMemoryWithAnyPageSize(t *testing.T) {
	for _, src := range []source{defaultSource(), largePages{heapSource{}, 16 << 10}, largePages{heapSource{}, 64 << 10}} {
		table, _ := newTable(t, Options{Stripes: 1, source: src})
		rng := rand.New(rand.NewPCG(1, 2))
		value := pattern(110_000)
		for i := range 100 {
			put(table, fmt.Sprint(i), value[:90_000+rng.IntN(20_000)], Meta{})
		}
		for _, i := range rng.Perm(100)[:80] {
			del(table, fmt.Sprint(i))
		}
		before := checksumOfTable(table)
		table.Compact()
		compactUntilIdle(t, table)
		mustCheck(t, table)
		size := src.systemPageSize()
		if got, limit := table.Stats().Dirty, int64(20*2*(size-pageSize)); got > limit {
			t.Errorf("with %d-byte pages, %d free bytes are still resident, want at most %d", size, got, limit)
		}
		if checksumOfTable(table) != before {
			t.Errorf("with %d-byte pages, compaction changed the remaining values", size)
		}
	}
}

func TestCompactStep_ReclaimsEveryKindAndBecomesIdle(t *testing.T) {
	for kind := range uint8(Kinds) {
		t.Run(fmt.Sprint("kind ", kind), func(t *testing.T) {
			table, _ := newTable(t, Options{})
			fillWithKind(table, kind)
			deleteFourFifths(table)
			before := checksumOfTable(table)
			compactUntilIdle(t, table)
			wantCompact(t, table)
			if checksumOfTable(table) != before {
				t.Error("the table's checksum changed during compaction")
			}
		})
	}
}

// The keys are deleted during the last phase of a pass, which is too late for that pass. Their
// memory must not be written off as unreclaimable.
func TestCompactStep_ReclaimsKeysDeletedDuringAPass(t *testing.T) {
	table, _ := newTable(t, Options{})
	fillWithKind(table, KindString)
	// Create and delete a large list to trigger a compaction pass, and run the pass up to its last
	// phase.
	putList(table, "list", 2000)
	del(table, "list")
	for table.sweep.debt.pass.phase != trimNodes {
		if !table.CompactStep() {
			t.Fatal("CompactStep() = false after deleting a large list, want it to run a compaction pass")
		}
	}
	deleteFourFifths(table)
	compactUntilIdle(t, table)
	wantCompact(t, table)
}

// After a partition split, the child's trees remain in the parent's node heap. Compacting both
// tables must reclaim the space that deletions in the child free up there.
func TestCompactStep_MovesTreesThatASplitHasLeftInTheParent(t *testing.T) {
	parent, _ := newTable(t, Options{})
	child, _ := newTable(t, Options{})
	fillWithKind(parent, KindHash)
	// Simulate a split that moves every key to the child.
	mirror := parent.Mirror(child, func([]byte) bool { return true })
	for mirror.Scan() {
	}
	mirror.Complete(func(int64) {})
	parent.Clear()
	deleteFourFifths(child)
	compactUntilIdle(t, parent, child)
	wantCompact(t, parent)
}

// Pinning a collection preserves it for a reader by sharing its nodes, and compaction cannot move
// shared nodes. CompactStep must give up instead of retrying forever, and a full Compact must
// succeed once the pins are released.
func TestCompactStep_BecomesIdleWhenSharedNodesCannotMove(t *testing.T) {
	table, _ := newTable(t, Options{})
	fillWithKind(table, KindHash)
	deleteFourFifths(table)
	var pinned []*Pinned
	table.Scan(0, debtKeys, func(e *Entry) { pinned = append(pinned, PinCollection(e)) })
	compactUntilIdle(t, table)
	for _, p := range pinned {
		p.Release()
	}
	table.Compact()
	wantCompact(t, table)
}

// A stripe remembers the collection that it found last, and must forget it when the entry moves.
func TestCompactStep_DoesNotLeaveAStaleFoundBlock(t *testing.T) {
	for found := 0; found < debtKeys; found += debtKeys / 10 {
		table, _ := newTable(t, Options{Stripes: 1})
		for i := range debtKeys {
			withKey(table, fmt.Sprint(i), func(s *Stripe, h uint64, key []byte) {
				var c Collection
				c.Open(s, h, key, KindList, false)
				c.Insert(0, make([]byte, 400)) // small enough to be stored in the entry
				c.Close(Meta{})
			})
		}
		deleteFourFifths(table)
		get(table, fmt.Sprint(found))
		compactUntilIdle(t, table)
		mustCheck(t, table)
	}
}
