package vfs

import (
	"bytes"
	"errors"
	"maps"
	"math/rand"
)

// This file simulates power failures for Mem, the in-memory file system. Every file (memNode) and
// directory (memDir) has a durable version, as of its last sync. Later writes are listed in
// memNode.pending, and later creations, renames and removals in Mem.unsynced. A simulated crash
// starts from the durable versions and applies a random subset of those changes.

// sectorBytes is the size of an atomic disk write. After a power failure, a sector contains either
// its old or its new data, never a mix of both.
const sectorBytes = 512

// CrashClone returns a copy of the file system in a state that a power failure at this moment could
// produce. It does not modify m.
//
// Synced data always survives, and rng decides which unsynced changes do. If rng is nil, none
// survive, which is the strictest case. The result is deterministic for a given file system state
// and rng state.
func (m *Mem) CrashClone(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.crashClone(rng)
}

// ErrPowerCut is wrapped by the error from every operation on a [Mem] after [Mem.CutPower].
var ErrPowerCut = errors.New("the disk has lost power")

// CutPower is like [Mem.CrashClone], but also makes all later operations on m and its open files
// fail.
//
// Use it when the code using m is still running and others rely on its replies. With CrashClone,
// that code could sync and acknowledge a write after the copy was taken, and the clone would then
// appear to have lost an acknowledged write.
func (m *Mem) CutPower(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.poweredOff = true
	return m.crashClone(rng)
}

// crashClone implements CrashClone. The caller must hold mu.
func (m *Mem) crashClone(rng *rand.Rand) *Mem {
	c := &crash{rng: rng, out: NewMem(), dirs: map[*memDir]map[string]any{}, nodes: map[*memNode]*memNode{}}
	c.out.limit = m.limit
	c.out.crashes = m.crashes + 1
	for _, op := range m.unsynced {
		if c.flipCoin() {
			op.makeDurable(c.survivors)
		}
	}
	c.out.root = c.cloneDir(m.root)
	return c.out
}

// crash holds the state of one call to CrashClone.
type crash struct {
	rng   *rand.Rand
	out   *Mem
	dirs  map[*memDir]map[string]any // surviving entries of directories with unsynced changes
	nodes map[*memNode]*memNode      // cloned files, since a file may survive under two names
}

// flipCoin randomly decides whether an unsynced change survives. It always returns false if rng is
// nil.
func (c *crash) flipCoin() bool { return c.rng != nil && c.rng.Intn(2) == 0 }

// survivors returns the entries of d that survive the crash. The caller may modify the map to add
// or remove entries.
func (c *crash) survivors(d *memDir) map[string]any {
	s, ok := c.dirs[d]
	if !ok {
		s = maps.Clone(d.durable)
		c.dirs[d] = s
	}
	return s
}

// cloneDir recursively copies the surviving entries of d. Everything in the copy is durable.
func (c *crash) cloneDir(d *memDir) *memDir {
	clone := newMemDir()
	entries := c.survivors(d)
	for _, name := range sortedKeys(entries) {
		switch child := entries[name].(type) {
		case *memDir:
			clone.entries[name] = c.cloneDir(child)
		case *memNode:
			n := c.cloneNode(child)
			n.links++
			clone.entries[name] = n
		}
		clone.durable[name] = clone.entries[name]
	}
	return clone
}

// cloneNode returns a copy of n with its synced contents and whichever unsynced writes survive.
func (c *crash) cloneNode(n *memNode) *memNode {
	if clone, ok := c.nodes[n]; ok {
		return clone
	}
	contents := bytes.Clone(n.durable)
	for _, w := range n.pending {
		contents = c.applySurviving(w, contents)
	}
	clone := &memNode{data: contents, durable: bytes.Clone(contents)}
	c.nodes[n] = clone
	c.out.used += int64(len(contents))
	return clone
}

// applySurviving applies all, none or a random subset of the sectors of an unsynced write to
// contents, and returns the result.
func (c *crash) applySurviving(w memWrite, contents []byte) []byte {
	if c.rng == nil {
		return contents
	}
	// With equal probability, the write is lost (0), survives whole (1) or is torn (2). A resize,
	// which has no data, cannot be torn.
	switch outcome := c.rng.Intn(3); {
	case outcome == 0:
		return contents
	case outcome == 1 || w.data == nil:
		return w.apply(contents)
	}
	if end := w.off + int64(len(w.data)); end > int64(len(contents)) && c.flipCoin() {
		contents = setLen(contents, end) // the size survives, with or without the data
	}
	for from := int64(0); from < int64(len(w.data)); {
		// from and to are offsets in w.data. Each piece ends at the file's next sector boundary.
		to := min(int64(len(w.data)), from+sectorBytes-(w.off+from)%sectorBytes)
		if c.flipCoin() {
			contents = memWrite{off: w.off + from, data: w.data[from:to]}.apply(contents)
		}
		from = to
	}
	return contents
}
