package datadir

import (
	"errors"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

const checkpointFile = "CHECKPOINT"

// A Checkpoint records which part of the log the node's own recovery needs. It lets the next
// startup skip corrupt segments before that part, and notice missing segments at either end of it.
// The CHECKPOINT file is optional: without it, recovery needs every segment that exists.
type Checkpoint struct {
	// Snapshots holds the index of each group's newest snapshot.
	Snapshots map[uint32]uint64 `json:"snapshots"`
	// Segment is the oldest log segment that is needed in addition to those snapshots.
	Segment uint64 `json:"segment"`
	// Batch is the number of a log batch that was durable.
	Batch uint64 `json:"batch"`
}

// extent returns the needed part of the log, given the snapshots that recovery has found.
func (c Checkpoint) extent(loaded []snapshot.Loaded) wal.Extent {
	// Release 0.4.0 truncates the log without updating the checkpoint. If it ran in the meantime,
	// because an upgrade was rolled back, it has left newer snapshots behind.
	outdated := slices.ContainsFunc(loaded, func(l snapshot.Loaded) bool { return l.MustReach > c.Snapshots[l.Group] })
	return wal.Extent{First: c.Segment, Outdated: outdated, Batch: c.Batch}
}

// Checkpoint returns the contents of the CHECKPOINT file, or the zero value if the file is missing
// or corrupt. The caller must not modify the map.
func (d *Dir) Checkpoint() Checkpoint {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.checkpoint
}

// SetCheckpoint durably replaces the checkpoint. Call it before truncating the log beyond the
// previous checkpoint's Segment. If the file cannot be written, for example on a full disk,
// SetCheckpoint removes it instead, so that truncation can go ahead.
func (d *Dir) SetCheckpoint(c Checkpoint) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := d.checkpoint
	if c.Segment == old.Segment && c.Batch == old.Batch && maps.Equal(c.Snapshots, old.Snapshots) {
		return nil
	}
	if err := d.Store(checkpointFile, c); err != nil {
		d.checkpoint = Checkpoint{}
		if removeErr := d.removeDurably(d.file(checkpointFile)); removeErr != nil {
			return inDir(d.path, errors.Join(err, removeErr))
		}
		return nil
	}
	d.checkpoint = c
	return nil
}

// LogExtent returns the part of the log that is needed in addition to the loaded snapshots.
func (d *Dir) LogExtent(loaded []snapshot.Loaded) wal.Extent { return d.Checkpoint().extent(loaded) }

// Reached returns the highest index that a group is known to have reached, apart from the evidence
// of its snapshot files.
func (d *Dir) Reached(group uint32) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return max(d.watermarks.byGroup[group], d.checkpoint.Snapshots[group])
}
