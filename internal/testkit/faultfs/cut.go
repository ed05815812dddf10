//go:build unix

package faultfs

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// sectorBytes is the unit of a disk write.
const sectorBytes = 512

// Cut changes a data directory to the state after a power cut: synced data stays and, with an rng, a random
// part of the unsynced data. The process must have ended. The remaining data then counts as synced.
func Cut(root string, rng *rand.Rand) error {
	c := &cut{
		root: root,
		dir:  ShadowDir(root),
		out:  root + ".cut",
		rng:  rng,
		ids:  map[uint64]uint64{},
		done: map[uint64][]byte{},
	}
	err := os.RemoveAll(c.out)
	if err == nil {
		err = c.readIDs()
	}
	if err == nil {
		err = c.directory(".")
	}
	if err != nil {
		return fmt.Errorf("cut the power of %s: %w", root, err)
	}
	return errors.Join(os.RemoveAll(root), os.RemoveAll(c.dir), os.Rename(c.out, root))
}

// cut is the state of one Cut.
type cut struct {
	root, dir, out string
	rng            *rand.Rand
	ids            map[uint64]uint64 // file numbers by the inodes of the kept copies
	done           map[uint64][]byte // final contents, because a file may have two names
}

func (c *cut) readIDs() error {
	kept, err := os.ReadDir(filepath.Join(c.dir, keptDir))
	if err != nil {
		return err
	}
	for _, e := range kept {
		its, err := inode(filepath.Join(c.dir, keptDir, e.Name()))
		if err != nil {
			return err
		}
		c.ids[its], err = strconv.ParseUint(e.Name(), 10, 64)
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *cut) coin() bool { return c.rng != nil && c.rng.IntN(2) == 0 }

// listing is the content of a directory: its files with their numbers, and its subdirectories.
type listing struct {
	files map[string]uint64
	dirs  map[string]bool
}

// list reads a directory. A missing one is empty. kept means that the files are copies with other inodes.
func (c *cut) list(dir string, kept bool) (listing, error) {
	l := listing{map[string]uint64{}, map[string]bool{}}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return l, err
	}
	for _, e := range entries {
		if e.IsDir() {
			l.dirs[e.Name()] = true
			continue
		}
		id, err := inode(filepath.Join(dir, e.Name()))
		if err != nil {
			return l, err
		}
		if kept {
			id = c.ids[id]
		}
		l.files[e.Name()] = id
	}
	return l, nil
}

// namesIn returns the keys of both maps, sorted.
func namesIn[V any](a, b map[string]V) []string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return slices.Sorted(maps.Keys(both))
}

// directory decides which entries of a surviving directory survive. It compares the synced state with the
// current one.
func (c *cut) directory(within string) error {
	synced, errSynced := c.list(filepath.Join(c.dir, treeDir, within), true)
	current, errCurrent := c.list(filepath.Join(c.root, within), false)
	if err := errors.Join(errSynced, errCurrent, os.MkdirAll(filepath.Join(c.out, within), 0o700)); err != nil {
		return err
	}
	if err := c.files(within, synced, current); err != nil {
		return err
	}
	for _, name := range namesIn(synced.dirs, current.dirs) {
		survives := synced.dirs[name]
		if survives != current.dirs[name] && c.coin() { // its creation or removal has reached the disk
			survives = current.dirs[name]
		}
		if !survives {
			continue
		}
		if err := c.directory(filepath.Join(within, name)); err != nil {
			return err
		}
	}
	return nil
}

// files decides which names of files survive. A rename is atomic, so names that have belonged to the same file
// form a group: all of them get their synced state, or all get the current one.
func (c *cut) files(within string, synced, current listing) error {
	chosen := map[string]listing{}
	var choose func(name string, state listing)
	choose = func(name string, state listing) {
		if _, decided := chosen[name]; decided {
			return
		}
		chosen[name] = state
		for _, l := range []listing{synced, current} {
			for other, id := range l.files {
				if id == synced.files[name] || id == current.files[name] {
					choose(other, state)
				}
			}
		}
	}
	for _, name := range namesIn(synced.files, current.files) {
		if synced.dirs[name] || current.dirs[name] {
			continue
		}
		if c.coin() {
			choose(name, current)
		} else {
			choose(name, synced)
		}
		if id, exists := chosen[name].files[name]; exists {
			if err := c.file(filepath.Join(within, name), id); err != nil {
				return err
			}
		}
	}
	return nil
}

// file writes the surviving content of a file under a surviving name.
func (c *cut) file(within string, id uint64) error {
	content, ok := c.done[id]
	if !ok {
		var err error
		if content, err = c.content(within, id); err != nil {
			return err
		}
		c.done[id] = content
	}
	return os.WriteFile(filepath.Join(c.out, within), content, 0o600)
}

// content decides which content of a file survives: the synced content, the current one, or a mix of
// sectors.
func (c *cut) content(within string, id uint64) ([]byte, error) {
	synced, err := os.ReadFile(filepath.Join(c.dir, keptDir, strconv.FormatUint(id, 10)))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if c.rng == nil {
		return synced, nil
	}
	all, err := os.ReadFile(filepath.Join(c.dir, liveDir, strconv.FormatUint(id, 10)))
	if errors.Is(err, os.ErrNotExist) { // the file was created only recently
		all, err = os.ReadFile(filepath.Join(c.root, within))
	}
	if err != nil {
		return nil, err
	}
	switch c.rng.IntN(3) {
	case 0:
		return synced, nil
	case 1:
		return all, nil
	}
	size := len(synced)
	if c.coin() {
		size = len(all)
	}
	mixed := make([]byte, size)
	for at := 0; at < size; at += sectorBytes {
		from := synced
		if c.coin() {
			from = all
		}
		if at < len(from) {
			copy(mixed[at:min(size, at+sectorBytes)], from[at:])
		}
	}
	return mixed, nil
}
