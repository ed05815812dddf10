//go:build unix

package faultfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// ShadowDir returns the directory with the synced data of a data directory.
func ShadowDir(root string) string { return root + ".shadow" }

// The parts of a shadow: see the package comment.
const (
	liveDir = "live"
	keptDir = "kept"
	treeDir = "tree"
)

// shadow is a file system that records which data of one directory has been synced.
type shadow struct {
	vfs.FS
	root, dir string
	after     func(vfs.Op) // called after each successful sync, synced change of names, and rename

	mu     sync.Mutex // serializes changes of names and their effects on the shadow directory
	states map[uint64]*state
}

// state is the unsynced range of a file, independent of its names.
type state struct {
	syncing sync.Mutex // one sync at a time: when it returns, the data is in the shadow

	mu     sync.Mutex
	lo, hi int64 // range written since the last sync; guarded by mu
}

func (s *state) dirty(lo, hi int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lo == s.hi {
		s.lo = lo
		s.hi = hi
	}
	s.lo = min(s.lo, lo)
	s.hi = max(s.hi, hi)
}

func (s *state) take() (lo, hi int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lo, hi = s.lo, s.hi
	s.lo = 0
	s.hi = 0
	return lo, hi
}

// wholeFile is the end of the range for a file that an earlier process has written.
const wholeFile = 1 << 62

// openShadow returns files, and records the syncs below root. Existing data counts as synced, unless an
// earlier process has left a shadow.
func openShadow(files vfs.FS, root string, after func(vfs.Op)) (*shadow, error) {
	s := &shadow{FS: files, root: root, dir: ShadowDir(root), after: after, states: map[uint64]*state{}}
	if _, err := os.Stat(s.dir); err == nil {
		return s, nil
	}
	begun := s.dir + ".new"
	if err := os.RemoveAll(begun); err != nil {
		return nil, err
	}
	for _, part := range []string{liveDir, keptDir, treeDir} {
		if err := os.MkdirAll(filepath.Join(begun, part), 0o700); err != nil {
			return nil, err
		}
	}
	s.dir = begun
	if _, err := os.Stat(root); err == nil {
		if err := s.adopt(); err != nil {
			return nil, err
		}
	}
	s.dir = ShadowDir(root)
	return s, os.Rename(begun, s.dir)
}

// adopt marks the data directory with all its content as durable.
func (s *shadow) adopt() error {
	return fs.WalkDir(os.DirFS(s.root), ".", func(within string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		durable := filepath.Join(s.dir, treeDir, within)
		if e.IsDir() {
			return os.MkdirAll(durable, 0o700)
		}
		name := filepath.Join(s.root, within)
		id, err := s.id(name)
		if err != nil {
			return err
		}
		s.states[id] = &state{}
		content, err := os.ReadFile(name)
		kept := s.path(keptDir, id)
		return errors.Join(err, os.WriteFile(kept, content, 0o600), os.Link(kept, durable))
	})
}

func (s *shadow) path(part string, id uint64) string {
	return filepath.Join(s.dir, part, strconv.FormatUint(id, 10))
}

// id returns the number of the file with this name. A new file has no durable content.
func (s *shadow) id(name string) (uint64, error) {
	id, err := inode(name)
	if err != nil {
		return 0, err
	}
	live := s.path(liveDir, id)
	if _, err := os.Lstat(live); err == nil {
		return id, nil
	}
	if err := os.WriteFile(s.path(keptDir, id), nil, 0o600); err != nil {
		return 0, err
	}
	s.states[id] = &state{hi: wholeFile}
	return id, os.Link(name, live)
}

func inode(name string) (uint64, error) {
	info, err := os.Lstat(name)
	if err != nil {
		return 0, err
	}
	return info.Sys().(*syscall.Stat_t).Ino, nil
}

// state returns the state of a file. Requires mu.
func (s *shadow) state(id uint64) *state {
	st := s.states[id]
	if st == nil { // an earlier process may have written it
		st = &state{hi: wholeFile}
		s.states[id] = st
	}
	return st
}

// Create implements [vfs.FS].
func (s *shadow) Create(name string) (vfs.File, error) {
	return s.open(name, s.FS.Create, true)
}

// Open implements [vfs.FS].
func (s *shadow) Open(name string) (vfs.File, error) {
	return s.open(name, s.FS.Open, false)
}

// OpenReadWrite implements [vfs.FS].
func (s *shadow) OpenReadWrite(name string) (vfs.File, error) {
	return s.open(name, s.FS.OpenReadWrite, false)
}

func (s *shadow) open(name string, open func(string) (vfs.File, error), emptied bool) (vfs.File, error) {
	if _, ok := inside(s.root, name); !ok {
		return open(name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	id, err := s.id(name)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	st := s.state(id)
	if emptied {
		st.dirty(0, wholeFile)
	}
	return &shadowFile{File: f, shadow: s, id: id, state: st}, nil
}

// Remove implements [vfs.FS].
func (s *shadow) Remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.FS.Remove(name)
}

// Rename implements [vfs.FS].
func (s *shadow) Rename(oldname, newname string) error {
	s.mu.Lock()
	err := s.FS.Rename(oldname, newname)
	s.mu.Unlock()
	if err == nil {
		s.after(vfs.Op{Kind: vfs.OpRename, Name: oldname, To: newname})
	}
	return err
}

// SyncDir implements [vfs.FS].
func (s *shadow) SyncDir(dir string) error {
	within, ok := inside(s.root, dir)
	if !ok {
		return s.FS.SyncDir(dir)
	}
	if err := s.syncDir(dir, within); err != nil {
		return err
	}
	s.after(vfs.Op{Kind: vfs.OpSyncDir, Name: dir})
	return nil
}

func (s *shadow) syncDir(dir, within string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.FS.SyncDir(dir); err != nil {
		return err
	}
	tree := filepath.Join(s.dir, treeDir, within)
	had, err := os.ReadDir(tree)
	if err != nil {
		return fmt.Errorf("faultfs: a directory is synced whose own name is not: %w", err)
	}
	has, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	there := map[string]bool{}
	for _, e := range has {
		there[e.Name()] = true
		if err := s.keepName(dir, tree, e); err != nil {
			return err
		}
	}
	for _, e := range had {
		if !there[e.Name()] {
			if err := os.RemoveAll(filepath.Join(tree, e.Name())); err != nil {
				return err
			}
		}
	}
	return s.sweep()
}

// keepName makes a name durable.
func (s *shadow) keepName(dir, tree string, e os.DirEntry) error {
	at := filepath.Join(tree, e.Name())
	if e.IsDir() {
		return os.MkdirAll(at, 0o700)
	}
	id, err := s.id(filepath.Join(dir, e.Name()))
	if err != nil {
		return err
	}
	kept, err := inode(s.path(keptDir, id))
	if err != nil {
		return err
	}
	if now, err := inode(at); err == nil && now == kept {
		return nil
	}
	next := filepath.Join(s.dir, "next")
	if err := os.RemoveAll(next); err != nil {
		return err
	}
	if err := os.Link(s.path(keptDir, id), next); err != nil {
		return err
	}
	return os.Rename(next, at)
}

// sweep removes files that have no name now and would have none after a power cut.
func (s *shadow) sweep() error {
	all, err := os.ReadDir(filepath.Join(s.dir, liveDir))
	if err != nil {
		return err
	}
	for _, e := range all {
		live := filepath.Join(s.dir, liveDir, e.Name())
		kept := filepath.Join(s.dir, keptDir, e.Name())
		if links(live) > 1 || links(kept) > 1 {
			continue
		}
		if err := os.Remove(live); err != nil {
			return err
		}
		if err := os.RemoveAll(kept); err != nil {
			return err
		}
		if id, err := strconv.ParseUint(e.Name(), 10, 64); err == nil {
			delete(s.states, id)
		}
	}
	return nil
}

func links(name string) uint64 {
	info, err := os.Lstat(name)
	if err != nil {
		return 0
	}
	return uint64(info.Sys().(*syscall.Stat_t).Nlink)
}

// shadowFile is an open file below the root.
type shadowFile struct {
	vfs.File
	shadow *shadow
	id     uint64
	state  *state
}

// Write implements [vfs.File]. Only the file knows the offset, so the whole file counts as changed.
func (f *shadowFile) Write(p []byte) (int, error) {
	defer f.state.dirty(0, wholeFile)
	return f.File.Write(p)
}

// WriteAt implements [vfs.File].
func (f *shadowFile) WriteAt(p []byte, off int64) (int, error) {
	// After the write, because a running sync may have already passed this range.
	defer f.state.dirty(off, off+int64(len(p)))
	return f.File.WriteAt(p, off)
}

// Truncate implements [vfs.File].
func (f *shadowFile) Truncate(size int64) error {
	defer f.state.dirty(size, wholeFile)
	return f.File.Truncate(size)
}

// Sync implements [vfs.File].
func (f *shadowFile) Sync() error {
	if err := f.sync(); err != nil {
		return err
	}
	f.shadow.after(vfs.Op{Kind: vfs.OpSync, Name: f.Name()})
	return nil
}

func (f *shadowFile) sync() error {
	f.state.syncing.Lock()
	defer f.state.syncing.Unlock()
	lo, hi := f.state.take()
	size, err := f.Size()
	if err == nil {
		err = f.File.Sync()
	}
	if err == nil {
		err = f.keep(lo, min(hi, size), size)
	}
	if err != nil {
		f.state.dirty(lo, hi)
	}
	return err
}

// keep copies a range and the size of the file into the shadow.
func (f *shadowFile) keep(lo, hi, size int64) error {
	kept, err := os.OpenFile(f.shadow.path(keptDir, f.id), os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil // the file has been deleted
	}
	if err != nil {
		return err
	}
	if lo < hi {
		_, err = io.Copy(io.NewOffsetWriter(kept, lo), io.NewSectionReader(f.File, lo, hi-lo))
	}
	return errors.Join(err, kept.Truncate(size), kept.Close())
}
