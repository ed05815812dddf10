//go:build faketime

package world

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A simulated partition is small, so its split would end within milliseconds. Traps wait for its steps,
// and the first snapshot of a new partition can take as long as that of a large one.

const (
	stepCopy       trapStep = "during the copy for a split"
	stepSwitch     trapStep = "at the entry of a split"
	stepFirstWrite trapStep = "at a write to a partition that may have no snapshot"
)

var splitSteps = []trapStep{stepCopy, stepSwitch, stepFirstWrite}

// slowestFirstSnapshot is the longest delay of a new partition's first snapshot.
const slowestFirstSnapshot = 2 * time.Second

// reachSplitSteps is called when a replica applies an entry.
func (v *witness) reachSplitSteps(g *replica.Group, entry []byte) {
	if _, splits := command.SplitOf(entry); splits {
		v.splitAt = time.Now()
		v.batches.reached(stepSwitch)
		return
	}
	age := time.Since(v.splitAt)
	if int(g.ID()) > v.w.cfg.Partitions && age < slowestFirstSnapshot && v.w.fate.IntN(30) == 0 {
		v.batches.reached(stepFirstWrite)
	}
}

// delayFirstSnapshot is called before a file is created. It delays two of three first snapshots of
// partitions that were split off.
func (d *disk) delayFirstSnapshot(path string) {
	var group int
	if _, err := fmt.Sscanf(filepath.Base(path), "p%d-", &group); err != nil || group <= d.w.cfg.Partitions {
		return
	}
	first := !d.snapshotted[group]
	d.snapshotted[group] = true
	if first && d.w.cfg.uses(featureSplits) && d.rng.IntN(3) > 0 {
		time.Sleep(time.Duration(d.rng.Int64N(int64(slowestFirstSnapshot))))
	}
}
