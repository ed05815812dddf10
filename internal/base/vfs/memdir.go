package vfs

import (
	"maps"
	"slices"
)

// memDir is a directory. A child is a *memDir or a *memNode.
type memDir struct {
	entries map[string]any // entries that programs see
	durable map[string]any // entries that survive a power cut
}

// dirChange is one atomic change of directory entries.
type dirChange []link

// link sets a name in a directory to child, or removes it if child is nil.
type link struct {
	dir   *memDir
	name  string
	child any
}

func newMemDir() *memDir {
	return &memDir{entries: map[string]any{}, durable: map[string]any{}}
}

// change applies a directory change to the entries that programs see, and records that it is not synced.
// Requires mu.
func (m *Mem) change(links ...link) {
	for _, l := range links {
		if old, ok := l.dir.entries[l.name].(*memNode); ok && old != l.child {
			old.links--
			m.release(old)
		}
		if l.child == nil {
			delete(l.dir.entries, l.name)
			continue
		}
		l.dir.entries[l.name] = l.child
		if n, ok := l.child.(*memNode); ok {
			n.links++
		}
	}
	m.ops = append(m.ops, links)
}

// SyncDir implements [FS].
func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, err := m.dir(dir)
	if err != nil {
		return pathError("syncdir", dir, err)
	}
	kept := m.ops[:0]
	for _, op := range m.ops {
		if slices.ContainsFunc(op, func(l link) bool { return l.dir == d }) {
			op.makeDurable(func(d *memDir) map[string]any { return d.durable })
		} else {
			kept = append(kept, op)
		}
	}
	m.ops = kept
	return nil
}

// makeDurable applies the change to the durable entries of its directories. The function entries returns
// these.
func (c dirChange) makeDurable(entries func(*memDir) map[string]any) {
	for _, l := range c {
		if l.child == nil {
			delete(entries(l.dir), l.name)
		} else {
			entries(l.dir)[l.name] = l.child
		}
	}
}

func sortedKeys(entries map[string]any) []string {
	return slices.Sorted(maps.Keys(entries))
}
