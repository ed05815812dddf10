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
	Created int64  // wall clock, unix ms
	Expired uint64 // entries left out because they had expired as of Timestamp
	MaxKind uint8  // the largest store.Entry.Kind; set by Write and Verify
	Hidden  uint64 // entries with the definitions of search indexes; set by Verify
	Payload int64  // bytes of all keys and values without compression; set by Write and Verify

	// Err is set by List if the header or footer is invalid. Then only Group and Index of Meta are set,
	// taken from the file name.
	Err error
}

// List describes the published snapshots in dir, by group, newest first. It verifies the header and footer
// of each file, but not the blocks, and does not read State. A file that fails is listed with its Err.
func List(fs vfs.FS, dir string) ([]Info, error) {
	return list(fs, dir, func(uint32) bool { return true })
}

// ListGroup is List for a single group. It does not open the files of other groups.
func ListGroup(fs vfs.FS, dir string, group uint32) ([]Info, error) {
	return list(fs, dir, func(g uint32) bool { return g == group })
}

func list(fs vfs.FS, dir string, wanted func(group uint32) bool) ([]Info, error) {
	names, err := listNames(fs, dir)
	if err != nil {
		return nil, err
	}
	var infos []Info
	for _, name := range names {
		group, index, ok := ParseName(name)
		if !ok || !wanted(group) {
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

// Prune passes all but the newest keep valid snapshots of a group to remove. It leaves damaged files.
func Prune(fs vfs.FS, dir string, group uint32, keep int, remove func(path string) error) error {
	infos, err := ListGroup(fs, dir, group)
	if err != nil {
		return err
	}
	removed := false
	var failed []error
	for _, info := range infos {
		if info.Err != nil {
			continue
		}
		keep--
		if keep >= 0 {
			continue
		}
		if err := remove(info.Path); err != nil {
			failed = append(failed, fmt.Errorf("snapshot: remove an old one: %w", err))
			continue
		}
		removed = true
	}
	// If this fails, a removed snapshot may come back after a power cut; that is harmless, because it is
	// valid. The sync lets the file system free the space.
	if removed {
		failed = append(failed, syncDir(fs, dir))
	}
	return errors.Join(failed...)
}

// Bad returns the paths of a group's files that were renamed to *.bad.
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

// Drop removes all files of a group, including *.bad files, because its replica on this node has been
// removed for good. The log must already say so durably: if a crash interrupts Drop, the next start finds
// that record and calls Drop again.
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
			return fmt.Errorf("snapshot: remove what there is of group %d: %w", group, err)
		}
		removed = true
	}
	if !removed {
		return nil
	}
	return syncDir(fs, dir)
}

// groupOf returns the group of a file of any kind.
func groupOf(name string) (group uint32, ok bool) {
	if group, _, ok = ParseName(name); ok {
		return group, true
	}
	if group, _, ok = parseBadName(name); ok {
		return group, true
	}
	return parseUnfinished(name)
}

// JoinIndex returns the index up to which the log of a group may be truncated without losing the fallback.
// The rule: each kept snapshot must still join up with the log, so that all but one of them may turn out to
// be damaged. The result is the index of the keep-th newest good snapshot, or 0 while there are fewer than
// keep: then the log itself is the fallback. infos is the result of List.
//
// Example: keep is 2 and there are good snapshots at the indexes 500 and 900. The log may be truncated up
// to 500. If the file of 900 is damaged, the node loads 500 and replays the log from 501.
//
// A group without new writes would block the truncation of the log for all groups, because a second
// snapshot at the same index replaces the first. To solve this, append a record to the group that changes
// nothing, and write another snapshot.
func JoinIndex(infos []Info, group uint32, keep int) uint64 {
	good := 0
	for _, info := range infos {
		if info.Group != group || info.Err != nil {
			continue
		}
		good++
		if good >= keep {
			return info.Index
		}
	}
	return 0
}
