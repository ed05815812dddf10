package vfs

import (
	"maps"
	"slices"
)

// memDir is a directory in a Mem. Each entry is a *memDir or a *memNode.
type memDir struct {
	entries map[string]any // current entries
	durable map[string]any // entries guaranteed to survive a power failure
}

// dirChange is a set of directory entry updates that take effect atomically, such as the two halves
// of a rename.
type dirChange []link

// link is an update to one directory entry. It points name at child, or removes the entry if child
// is nil.
type link struct {
	dir   *memDir
	name  string
	child any
}

func newMemDir() *memDir {
	return &memDir{entries: map[string]any{}, durable: map[string]any{}}
}

// change applies links to the current directory entries and records them as one unsynced change.
// The caller must hold mu.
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
	m.unsynced = append(m.unsynced, links)
}

// SyncDir implements [FS]. It makes every unsynced change that involves dir durable. A rename
// between two directories is therefore durable once either of them has been synced.
func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, err := m.dir(dir)
	if err != nil {
		return pathError("syncdir", dir, err)
	}
	kept := m.unsynced[:0]
	for _, op := range m.unsynced {
		if slices.ContainsFunc(op, func(l link) bool { return l.dir == d }) {
			op.makeDurable(func(d *memDir) map[string]any { return d.durable })
		} else {
			kept = append(kept, op)
		}
	}
	m.unsynced = kept
	return nil
}

// makeDurable applies c to the durable entries of the directories that it affects. The entries
// function returns the map to update for a directory.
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
