package datadir

import (
	"encoding/json"
	"slices"
	"strings"
)

const (
	// StartsFile is the name of the file of peers.Starts.
	StartsFile = "STARTS"
	// JoiningFile holds true from the first start of a node that joins until it has its replicas.
	JoiningFile = "JOINING"
	// IndexesFile lists the search indexes that have never been complete on this node.
	IndexesFile = "INDEXES"
	// PowerFile lets a node with a weak fsync policy recognize a power cut.
	PowerFile   = "POWER"
	haltedFile  = "HALTED"
	stateFormat = "vegadb-state"
	statePrefix = "json "
)

// Load reads a value that Store has written. If the file does not exist, value stays as it is.
func (d *Dir) Load(name string, value any) error {
	line, err := d.readRecord(name, stateFormat)
	if line == "" || err != nil {
		return err
	}
	return json.Unmarshal([]byte(strings.TrimPrefix(line, statePrefix)), value)
}

// Store durably replaces a small file with a value as JSON.
func (d *Dir) Store(name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return d.writeRecord(name, stateFormat, statePrefix+string(text)+"\n")
}

func (d *Dir) readHalted() error {
	var halted []uint32
	err := d.Load(haltedFile, &halted)
	d.halted.Store(halted)
	return err
}

// Halted returns the groups whose replicas have halted. The caller must not change the result.
func (d *Dir) Halted() []uint32 {
	groups, _ := d.halted.Load().([]uint32)
	return groups
}

// IsHalted reports whether the replica of a group has halted.
func (d *Dir) IsHalted(group uint32) bool { return slices.Contains(d.Halted(), group) }

// MarkHalted records permanently that the replica of a group has halted. After an error, the mark lasts until the
// process ends. Only one goroutine may call it.
func (d *Dir) MarkHalted(group uint32) error {
	groups := append(slices.Clone(d.Halted()), group)
	slices.Sort(groups)
	d.halted.Store(groups)
	return d.Store(haltedFile, groups)
}

// CacheID is vfs.FS.CacheID for this directory.
func (d *Dir) CacheID() string { return d.fs.CacheID(d.file(lockFile)) }
