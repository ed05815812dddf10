package recorder

import (
	"cmp"
	"encoding/json"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements retention holds. Change log files normally expire after the retention
// period, Options.Keep. While an undo is running, a hold prevents the expiration of the files that
// are needed to restore its target time. A hold lasts for at most holdDuration and survives
// restarts.

const (
	holdsFile    = "holds.json"
	holdDuration = time.Hour
	// maxHolds is enough for a running undo and 32 finished ones, each of which leaves two holds.
	maxHolds = 65
)

// Holds returns a copy of the active holds, in the order in which they began. r may be nil.
func (r *Recorder) Holds() []changelog.RetentionHold {
	if r == nil {
		return nil
	}
	now := r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.holds), func(h changelog.RetentionHold) bool {
		return h.Until <= now || h.Until > now+holdDuration.Milliseconds()+marginMs // the clock went backward
	})
}

// Hold begins or releases a hold. Beginning an active hold again does not extend it. A hold for a
// time that has already expired has no effect. r may be nil.
func (r *Recorder) Hold(request wire.HoldRequest) {
	if r == nil {
		return
	}
	r.trimming.Lock()
	defer r.trimming.Unlock()
	holds := r.Holds()
	h := changelog.RetentionHold{Hold: request.Hold, Until: r.Now() + holdDuration.Milliseconds()}
	same := func(other changelog.RetentionHold) bool { return other.Hold == h.Hold }
	if !request.Begin {
		holds = slices.DeleteFunc(holds, same)
	} else if !slices.ContainsFunc(holds, same) && h.Time >= r.cutoff(r.Keep)-marginMs {
		// If the list is full, evict the oldest hold.
		holds = append(holds[max(len(holds)+1-maxHolds, 0):], h)
	}
	if err := r.setHolds(holds); err != nil {
		r.Logger.Warn("cannot save retention holds; if this node restarts, it will not retain the change "+
			"log for the running undo", "err", err)
	}
}

// setHolds replaces the holds in memory and on disk. r.trimming must be held.
func (r *Recorder) setHolds(holds []changelog.RetentionHold) error {
	r.mu.Lock()
	r.holds = holds
	r.mu.Unlock()
	text, err := json.Marshal(holds)
	if err := cmp.Or(err, r.makeDir()); err != nil {
		return err
	}
	return vfs.ReplaceFile(r.FS, filepath.Join(r.Dir, holdsFile), string(text))
}

// cutoff returns the current time minus age, in Unix milliseconds, or the time of the oldest hold
// if that is earlier.
func (r *Recorder) cutoff(age time.Duration) int64 {
	oldest := r.Now() - age.Milliseconds()
	for _, h := range r.Holds() {
		oldest = min(oldest, h.Time)
	}
	return oldest
}

// oldestTarget returns the earliest time that retention allows a restore to target, or 0 if
// retention covers the data directory's whole lifetime. See changelog.Inventory.Oldest.
func (r *Recorder) oldestTarget() int64 {
	if oldest := r.cutoff(r.Keep); oldest > r.Created {
		return oldest
	}
	return 0
}
