package vfs

import (
	"bytes"
	"errors"
	"maps"
	"math/rand"
)

// sectorBytes is the unit of a disk write: after a power cut a sector is either old or new, never a mix.
const sectorBytes = 512

// CrashClone returns a copy of the file system as a power cut at this moment could leave it. Synced data is
// always kept. rng decides which unsynced changes survive; with a nil rng none survive, which is the
// strictest case. The same state and the same rng give the same clone. The original does not change.
func (m *Mem) CrashClone(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.crashClone(rng)
}

// ErrPowerCut is matched by the error of each operation on a [Mem] after [Mem.CutPower].
var ErrPowerCut = errors.New("the power of this disk was cut")

// CutPower returns a clone like [Mem.CrashClone], and makes every later operation on m and its files fail.
// Use it if the program on m is still running and others rely on its answers. With CrashClone, that program
// could sync a write after the copy was made, and acknowledge it: the clone would lack an acknowledged write.
func (m *Mem) CutPower(rng *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.off = true
	return m.crashClone(rng)
}

// crashClone requires mu.
func (m *Mem) crashClone(rng *rand.Rand) *Mem {
	c := &crash{rng: rng, out: NewMem(), dirs: map[*memDir]map[string]any{}, nodes: map[*memNode]*memNode{}}
	c.out.limit = m.limit
	c.out.cuts = m.cuts + 1
	for _, op := range m.ops {
		if c.coin() {
			op.makeDurable(c.survivors)
		}
	}
	c.out.root = c.cloneDir(m.root)
	return c.out
}

// crash is the state of one CrashClone.
type crash struct {
	rng   *rand.Rand
	out   *Mem
	dirs  map[*memDir]map[string]any // surviving entries of directories with unsynced changes
	nodes map[*memNode]*memNode      // clones of files; a file may survive under two names
}

func (c *crash) coin() bool { return c.rng != nil && c.rng.Intn(2) == 0 }

// survivors returns the surviving entries of d. The caller may change the result.
func (c *crash) survivors(d *memDir) map[string]any {
	s, ok := c.dirs[d]
	if !ok {
		s = maps.Clone(d.durable)
		c.dirs[d] = s
	}
	return s
}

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

func (c *crash) cloneNode(n *memNode) *memNode {
	if clone, ok := c.nodes[n]; ok {
		return clone
	}
	contents := bytes.Clone(n.durable)
	for _, w := range n.pending {
		contents = c.survive(w, contents)
	}
	clone := &memNode{data: contents, durable: bytes.Clone(contents)}
	c.nodes[n] = clone
	c.out.used += int64(len(contents))
	return clone
}

// survive applies the surviving part of an unsynced change: all, nothing, or some sectors.
func (c *crash) survive(w memWrite, contents []byte) []byte {
	if c.rng == nil {
		return contents
	}
	switch outcome := c.rng.Intn(3); {
	case outcome == 0:
		return contents
	case outcome == 1 || w.data == nil:
		return w.apply(contents)
	}
	if end := w.off + int64(len(w.data)); end > int64(len(contents)) && c.coin() {
		contents = setLen(contents, end) // the size survives, with or without the data
	}
	for from := int64(0); from < int64(len(w.data)); {
		to := min(int64(len(w.data)), from+sectorBytes-(w.off+from)%sectorBytes)
		if c.coin() {
			contents = memWrite{off: w.off + from, data: w.data[from:to]}.apply(contents)
		}
		from = to
	}
	return contents
}
