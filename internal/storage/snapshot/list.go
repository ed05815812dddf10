package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Info describes a snapshot file.
type Info struct {
	Meta
	Path    string
	Bytes   int64
	Created int64  // wall clock time, in Unix milliseconds
	Expired uint64 // entries omitted because they had expired as of Timestamp
	MaxKind uint8  // the largest store.Entry.Kind; set by Write and Verify
	Hidden  uint64 // entries that hold search index definitions; set by Verify
	// Databases is the number of databases that the keys need, or 0 if 16 are enough. It is set by Verify.
	Databases int
	Payload   int64 // uncompressed size of all keys and values; set by Write and Verify

	// Err is set by List if the header or footer is invalid. In that case, Meta contains only Group
	// and Index, which are taken from the file name.
	Err error
}

// List returns the published snapshots in dir, sorted by group and then newest first. It verifies
// each file's header and footer, but does not read the state or the other blocks. A file that fails
// verification is included with its Err field set.
func List(fs vfs.FS, dir string) ([]Info, error) {
	return list(fs, dir, func(uint32) bool { return true })
}

// ListGroup is like List, but for a single group. It does not open other groups' files.
func ListGroup(fs vfs.FS, dir string, group uint32) ([]Info, error) {
	return list(fs, dir, func(g uint32) bool { return g == group })
}

func list(fs vfs.FS, dir string, include func(group uint32) bool) ([]Info, error) {
	names, err := listNames(fs, dir)
	if err != nil {
		return nil, err
	}
	var infos []Info
	for _, name := range names {
		group, index, ok := ParseName(name)
		if !ok || !include(group) {
			continue
		}
		path := filepath.Join(dir, name)
		r, err := openReader(fs, path)
		if err != nil {
			infos = append(infos, Info{Meta: Meta{Group: group, Index: index}, Path: path, Err: err})
			continue
		}
		infos = append(infos, r.info())
		r.Close()
	}
	slices.SortFunc(infos, func(a, b Info) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(b.Index, a.Index))
	})
	return infos, nil
}

// Prune deletes a group's old snapshots by calling remove for them. It retains the newest valid
// snapshots, up to the number given by keep. A corrupt file does not count. It is left in place unless
// it is older than all of those snapshots, in which case Prune deletes it without calling remove.
func Prune(fs vfs.FS, dir string, group uint32, keep int, remove func(path string) error) error {
	infos, err := ListGroup(fs, dir, group)
	if err != nil {
		return err
	}
	removed := false
	var errs []error
	for _, info := range infos {
		if keep > 0 {
			if info.Err == nil {
				keep--
			}
			continue
		}
		discard := remove
		if info.Err != nil {
			discard = fs.Remove // remove might keep the file as a base for the change log
		}
		if err := discard(info.Path); err != nil {
			errs = append(errs, fmt.Errorf("snapshot: remove old snapshot: %w", err))
			continue
		}
		removed = true
	}
	// Sync the directory so that the file system can free the space. If the sync fails, a removed
	// snapshot may reappear after a power failure, which is harmless because newer ones exist.
	if removed {
		errs = append(errs, syncDir(fs, dir))
	}
	return errors.Join(errs...)
}

// Bad returns the paths of a group's files that have been renamed to *.bad.
func Bad(fs vfs.FS, dir string, group uint32) (paths []string, err error) {
	names, err := listNames(fs, dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if g, _, ok := parseBadName(name); ok && g == group {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, nil
}

// Drop removes all of a group's files, including *.bad files. It is called when the group's replica
// has been permanently removed from this node. The removal must already be durable in the log, so
// that if a crash interrupts Drop, the node finds that record at startup and calls Drop again.
func Drop(fs vfs.FS, dir string, group uint32) error {
	names, err := listNames(fs, dir)
	if err != nil {
		return err
	}
	removed := false
	for _, name := range names {
		if g, ok := groupOf(name); !ok || g != group {
			continue
		}
		if err := fs.Remove(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("snapshot: remove the files of group %d: %w", group, err)
		}
		removed = true
	}
	if !removed {
		return nil
	}
	return syncDir(fs, dir)
}

// groupOf returns the group that a published, corrupt or temporary file belongs to.
func groupOf(name string) (group uint32, ok bool) {
	if group, _, ok = ParseName(name); ok {
		return group, true
	}
	if group, _, ok = parseBadName(name); ok {
		return group, true
	}
	return parseUnfinished(name)
}

// JoinIndex returns the index up to which a group's log may be truncated while preserving the
// ability to fall back to an older snapshot. infos is the result of List.
//
// The log must continue from every retained snapshot without a gap, so that the group can recover
// even if all but one of them turn out to be corrupt. JoinIndex therefore returns the index of the
// oldest of the newest keep valid snapshots. If there are fewer than keep, it returns 0, because
// the complete log is then the fallback.
//
// For example, if keep is 2 and there are valid snapshots at indexes 500 and 900, the log may be
// truncated up to 500. If the snapshot at 900 is corrupt, the node loads the one at 500 and replays
// the log from 501.
//
// An idle group would block log truncation for all groups, because a second snapshot at the same
// index replaces the first. To avoid this, the caller should append a no-op record to the group and
// write another snapshot.
func JoinIndex(infos []Info, group uint32, keep int) uint64 {
	valid := 0
	for _, info := range infos {
		if info.Group != group || info.Err != nil {
			continue
		}
		valid++
		if valid >= keep {
			return info.Index
		}
	}
	return 0
}
