package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// Mem is an in-memory file system that tracks which bytes and directory entries would survive a
// power failure. See the package comment for the crash model, and [Mem.CrashClone] for how to
// simulate a crash.
type Mem struct {
	mu         sync.Mutex // guards the fields below and all memNodes
	root       *memDir
	unsynced   []dirChange     // directory changes, oldest first
	locks      map[string]bool // names of locked files
	limit      int64           // maximum total size of all files
	used       int64           // total size of all files
	poweredOff bool            // set by CutPower; fails every operation
	crashes    int             // simulated power failures so far
}

// NewMem returns a file system that contains only an empty root directory.
func NewMem() *Mem {
	return &Mem{root: newMemDir(), locks: map[string]bool{}, limit: math.MaxInt64}
}

// SetLimit limits the total size of all files. Growing a file beyond the limit fails with ENOSPC,
// as on a full disk.
func (m *Mem) SetLimit(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limit = bytes
}

// Used returns the total size of all files in bytes.
func (m *Mem) Used() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.used
}

func pathError(op, name string, err error) error {
	return &os.PathError{Op: op, Path: name, Err: err}
}

// split returns the elements of a path, or nil for the root directory.
func split(name string) []string {
	clean := path.Clean("/" + filepath.ToSlash(name))
	if clean == "/" {
		return nil
	}
	return strings.Split(clean[1:], "/")
}

// lookup returns the *memDir or *memNode at the given path. The caller must hold mu.
func (m *Mem) lookup(name string) (any, error) {
	if m.poweredOff {
		return nil, ErrPowerCut
	}
	var entry any = m.root
	for _, part := range split(name) {
		d, ok := entry.(*memDir)
		if !ok {
			return nil, syscall.ENOTDIR
		}
		if entry, ok = d.entries[part]; !ok {
			return nil, os.ErrNotExist
		}
	}
	return entry, nil
}

// parent returns the directory that contains name, and the last element of name. The caller must
// hold mu.
func (m *Mem) parent(name string) (*memDir, string, error) {
	parts := split(name)
	if len(parts) == 0 {
		return nil, "", syscall.EISDIR
	}
	d, err := m.dir(strings.Join(parts[:len(parts)-1], "/"))
	return d, parts[len(parts)-1], err
}

// release frees a file's space if it no longer has any names or open handles. The caller must hold
// mu.
func (m *Mem) release(n *memNode) {
	if n.links == 0 && n.open == 0 {
		m.used -= int64(len(n.data))
		n.released = true
	}
}

// Create implements [FS].
func (m *Mem) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parent(name)
	if err != nil {
		return nil, pathError("create", name, err)
	}
	switch old := dir.entries[base].(type) {
	case *memDir:
		return nil, pathError("create", name, syscall.EISDIR)
	case *memNode:
		if err := m.resize(old, 0); err != nil {
			return nil, pathError("create", name, err)
		}
		return m.open(old, name, true), nil
	}
	if err := checkName(base); err != nil {
		return nil, pathError("create", name, err)
	}
	n := &memNode{}
	m.change(link{dir, base, n})
	return m.open(n, name, true), nil
}

// Open implements [FS].
func (m *Mem) Open(name string) (File, error) { return m.openExisting(name, false) }

// OpenReadWrite implements [FS].
func (m *Mem) OpenReadWrite(name string) (File, error) { return m.openExisting(name, true) }

func (m *Mem) openExisting(name string, write bool) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	entry, err := m.lookup(name)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	n, ok := entry.(*memNode)
	if !ok {
		return nil, pathError("open", name, syscall.EISDIR)
	}
	return m.open(n, name, write), nil
}

func (m *Mem) open(n *memNode, name string, write bool) File {
	n.open++
	if write {
		n.writers++
	}
	return &memFile{fs: m, node: n, name: name, write: write}
}

// Remove implements [FS].
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base, err := m.parent(name)
	if err != nil {
		return pathError("remove", name, err)
	}
	if _, ok := dir.entries[base]; !ok {
		return pathError("remove", name, os.ErrNotExist)
	}
	if d, ok := dir.entries[base].(*memDir); ok && len(visibleNames(sortedKeys(d.entries))) > 0 {
		return pathError("remove", name, syscall.ENOTEMPTY)
	}
	if err := checkMovable(dir.entries[base]); err != nil {
		return pathError("remove", name, err)
	}
	m.change(link{dir, base, nil})
	return nil
}

// Rename implements [FS].
func (m *Mem) Rename(oldname, newname string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	from, oldbase, err := m.parent(oldname)
	if err != nil {
		return pathError("rename", oldname, err)
	}
	to, newbase, err := m.parent(newname)
	if err != nil {
		return pathError("rename", newname, err)
	}
	child, ok := from.entries[oldbase]
	if !ok {
		return pathError("rename", oldname, os.ErrNotExist)
	}
	if d, ok := to.entries[newbase].(*memDir); ok && d != child {
		return pathError("rename", newname, syscall.EISDIR)
	}
	// As with rename(2), nothing happens if both names already refer to the same file.
	if to.entries[newbase] == child {
		return nil
	}
	if err := cmp.Or(checkMovable(child), checkName(newbase)); err != nil {
		return pathError("rename", oldname, err)
	}
	if isOpen(to.entries[newbase]) {
		return pathError("rename", newname, notPortable("the file to be replaced is open"))
	}
	m.change(link{to, newbase, child}, link{from, oldbase, nil})
	return nil
}

// MkdirAll implements [FS].
func (m *Mem) MkdirAll(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.poweredOff {
		return pathError("mkdir", dir, ErrPowerCut)
	}
	current := m.root
	for _, part := range split(dir) {
		switch next := current.entries[part].(type) {
		case nil:
			if err := checkName(part); err != nil {
				return pathError("mkdir", dir, err)
			}
			d := newMemDir()
			m.change(link{current, part, d})
			current = d
		case *memDir:
			current = next
		default:
			return pathError("mkdir", dir, syscall.ENOTDIR)
		}
	}
	return nil
}

// List implements [FS].
func (m *Mem) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, err := m.dir(dir)
	if err != nil {
		return nil, pathError("list", dir, err)
	}
	return visibleNames(sortedKeys(d.entries)), nil
}

// dir returns the directory at the given path. The caller must hold mu.
func (m *Mem) dir(name string) (*memDir, error) {
	entry, err := m.lookup(name)
	if err != nil {
		return nil, err
	}
	d, ok := entry.(*memDir)
	if !ok {
		return nil, syscall.ENOTDIR
	}
	return d, nil
}

// Stat implements [FS].
func (m *Mem) Stat(name string) (Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	entry, err := m.lookup(name)
	if err != nil {
		return Info{}, pathError("stat", name, err)
	}
	if n, ok := entry.(*memNode); ok {
		return Info{Size: int64(len(n.data))}, nil
	}
	return Info{IsDir: true}, nil
}

// Lock implements [FS]. Locks are not copied to a crash clone, because the processes that held them
// would have died.
func (m *Mem) Lock(name string) (io.Closer, error) {
	key := strings.Join(split(name), "/")
	m.mu.Lock()
	held := m.locks[key]
	m.locks[key] = true
	m.mu.Unlock()
	if held {
		return nil, fmt.Errorf("lock %s: %w", name, ErrLocked)
	}
	f, err := m.OpenReadWrite(name)
	if errors.Is(err, os.ErrNotExist) {
		f, err = m.Create(name)
	}
	if err != nil {
		m.unlock(key)
		return nil, err
	}
	return &memLock{fs: m, key: key, file: f}, nil
}

func (m *Mem) unlock(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.locks, key)
}

type memLock struct {
	fs   *Mem
	key  string
	file File
	once sync.Once
}

func (l *memLock) Close() error {
	l.once.Do(func() {
		l.file.Close()
		l.fs.unlock(l.key)
	})
	return nil
}

// Free implements [FS].
func (m *Mem) Free(dir string) (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.poweredOff {
		return 0, pathError("free", dir, ErrPowerCut)
	}
	return uint64(max(0, m.limit-m.used)), nil
}

// CacheID implements [FS]. The ID changes with each simulated power failure.
func (m *Mem) CacheID(string) string { return fmt.Sprint(m.crashes) }
