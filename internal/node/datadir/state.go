package datadir

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file stores small pieces of node state in the data directory. Each piece has its own
// checksummed text file, which contains a single line of JSON.

const (
	// StartsFile stores the history of the node's startups (see peers.Starts), from which its peers
	// can detect that the directory was replaced with an older copy.
	StartsFile = "STARTS"
	// JoiningFile contains the value "true" from a joining node's first startup until it has
	// received its replicas.
	JoiningFile = "JOINING"
	// IndexesFile lists the search indexes that have never been fully built on this node.
	IndexesFile = "INDEXES"
	// SavedFile records the last save of Redis's snapshot file (see dumpfile.LastSave).
	SavedFile = "SAVED"
	// PowerFile lets a node with a weak fsync policy detect that it has been through a power
	// failure.
	PowerFile   = "POWER"
	haltedFile  = "HALTED"
	stateFormat = "vegadb-state"
	statePrefix = "json "
)

// Load decodes the file that Store wrote under name into value. If the file does not exist, value
// is left unchanged.
func (d *Dir) Load(name string, value any) error {
	line, err := d.readRecord(name, stateFormat)
	if line == "" || err != nil {
		return err
	}
	return json.Unmarshal([]byte(strings.TrimPrefix(line, statePrefix)), value)
}

// PeekState is like Dir.Load for the directory at path, which it does not lock.
func PeekState(fs vfs.FS, path, name string, value any) error {
	return (&Dir{fs: fs, path: path}).Load(name, value)
}

// Store durably replaces the named file with the JSON encoding of value, which must be small.
func (d *Dir) Store(name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return d.writeRecord(name, stateFormat, statePrefix+string(text)+"\n")
}

// CorruptHints returns, by path, the error for each corrupt file among the small files that a node
// can start without.
func (d *Dir) CorruptHints() map[string]error {
	corrupt := map[string]error{}
	for _, name := range hintFiles {
		format := stateFormat
		if name == usersFile {
			format = usersFormat
		}
		if _, err := d.readRecord(name, format); err != nil {
			corrupt[d.file(name)] = err
		}
	}
	return corrupt
}

func (d *Dir) readHalted() error {
	var halted []uint32
	err := d.Load(haltedFile, &halted)
	d.halted.Store(halted)
	return err
}

// Halted returns the Raft groups whose replicas on this node have halted, meaning that they have
// permanently stopped applying entries. A replica halts when its leader contradicts entries that it
// has already committed, because it may then hold the only copy of those writes. The caller must
// not modify the returned slice.
func (d *Dir) Halted() []uint32 {
	groups, _ := d.halted.Load().([]uint32)
	return groups
}

// IsHalted reports whether the replica of a group has halted.
func (d *Dir) IsHalted(group uint32) bool { return slices.Contains(d.Halted(), group) }

// MarkHalted permanently records that the replica of a group has halted. If it returns an error,
// the mark is still in effect until the process exits. It must be called from only one goroutine.
func (d *Dir) MarkHalted(group uint32) error {
	groups := append(slices.Clone(d.Halted()), group)
	slices.Sort(groups)
	d.halted.Store(groups)
	return d.Store(haltedFile, groups)
}

// CacheID identifies the operating system's page cache that holds this directory's unsynced data
// (see vfs.FS.CacheID). If it has changed since the last run, data that was not synced may have
// been lost.
func (d *Dir) CacheID() string { return d.fs.CacheID(d.file(lockFile)) }
