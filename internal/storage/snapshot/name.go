package snapshot

import (
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file defines the names of the files in the snapshot directory. For example, these are the
// possible names for the snapshot of group 3 at log index 42:
//
//	p00003-00000000000000000042.snap          published
//	p00003-00000000000000000042.snap.tmp      being written
//	p00003-00000000000000000042.snap.TAG.tmp  being received or sent
//	p00003-00000000000000000042.snap.bad      found to be corrupt

const (
	suffix    = ".snap"
	tmpSuffix = ".tmp" // being written, received or sent; not published
	badSuffix = ".bad" // found to be corrupt
)

// FileName returns the name of the snapshot file for a group at the given index.
func FileName(group uint32, index uint64) string {
	return fmt.Sprintf("p%05d-%020d%s", group, index, suffix)
}

// ParseName is the inverse of FileName. It accepts only names that FileName could have produced.
func ParseName(name string) (group uint32, index uint64, ok bool) {
	if _, err := fmt.Sscanf(name, "p%d-%d", &group, &index); err != nil || FileName(group, index) != name {
		return 0, 0, false
	}
	return group, index, true
}

// receivedName returns the temporary name for a file that is being received or sent. The tag makes
// the name unique to one transfer, because the same snapshot may be received twice concurrently.
func receivedName(group uint32, index uint64, tag [8]byte) string {
	return fmt.Sprintf("%s.%x%s", FileName(group, index), tag, tmpSuffix)
}

// parseUnfinished returns the group that a temporary snapshot file belongs to. ok is false if name
// is not such a file.
func parseUnfinished(name string) (group uint32, ok bool) {
	base, isTmp := strings.CutSuffix(name, tmpSuffix)
	if !isTmp {
		return 0, false
	}
	// Strip the transfer tag that receivedName adds, if there is one.
	if at := strings.LastIndexByte(base, '.'); at >= 0 {
		if tag, err := hex.DecodeString(base[at+1:]); err == nil && len(tag) == 8 {
			base = base[:at]
		}
	}
	group, _, ok = ParseName(base)
	return group, ok
}

// parseBadName parses the name of a file that was renamed by SetAside.
func parseBadName(name string) (group uint32, index uint64, ok bool) {
	at := strings.LastIndex(name, badSuffix)
	if at < 0 {
		return 0, 0, false
	}
	// Only a counter may follow the suffix, as in ".bad.2".
	if n := name[at+len(badSuffix):]; n != "" {
		if _, err := strconv.ParseUint(strings.TrimPrefix(n, "."), 10, 32); err != nil || n[0] != '.' {
			return 0, 0, false
		}
	}
	return ParseName(name[:at])
}

// SetAside renames a corrupt file to *.bad, or to *.bad.2, *.bad.3 and so on if that name is taken,
// and returns the new path. The file is never loaded again, but it remains available for analysis.
func SetAside(fs vfs.FS, path string) (string, error) {
	to, err := vfs.RenameAside(fs, path, path+badSuffix)
	if err != nil {
		return "", fmt.Errorf("snapshot: rename corrupt file %s: %w", path, err)
	}
	return to, nil
}

// Clean prepares dir at startup by removing the *.tmp files left by unfinished writes and
// transfers, and then syncing the directory.
//
// The sync is necessary because the previous process may have been killed after it renamed a
// snapshot but before it synced the directory. If the log were then truncated, a power failure
// could undo the rename, and both the snapshot and the log records would be lost.
func Clean(fs vfs.FS, dir string) error {
	names, err := listNames(fs, dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, ok := parseUnfinished(name); !ok {
			continue
		}
		if err := fs.Remove(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("snapshot: remove temporary file: %w", err)
		}
	}
	return syncDir(fs, dir)
}

// listNames returns the names of all files in dir.
func listNames(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot: list %s: %w", dir, err)
	}
	return names, nil
}

func syncDir(fs vfs.FS, dir string) error {
	if err := fs.SyncDir(dir); err != nil {
		return fmt.Errorf("snapshot: sync %s: %w", dir, err)
	}
	return nil
}
