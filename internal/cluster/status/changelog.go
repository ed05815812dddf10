package status

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file formats status lines for two recovery features. Undo restores keys to an earlier time
// from the change log that the nodes retain, and the archive is a continuously updated copy of the
// data outside the cluster.

// ChangeLogReach describes how far back in time an undo can restore data.
func ChangeLogReach(h *wire.ChangeLogStatus, now time.Time) string {
	switch {
	case len(h.WithoutBase) > 0:
		return "undo is missing the change log of " + partitionList(h.WithoutBase)
	case h.SinceMs == 0:
		return "undo reaches back to the beginning"
	}
	// Round up to a whole second, so that the reported time is one that undo can reach.
	since := time.UnixMilli(h.SinceMs + 999).Truncate(time.Second)
	return fmt.Sprintf("undo reaches back to %s (%s)", since.UTC().Format(time.RFC3339),
		max(now.Sub(since), 0).Truncate(time.Second))
}

// noteRetentionHold adds a note if an undo is making the nodes retain the change log for longer
// than usual.
func (h *Health) noteRetentionHold(s *wire.ChangeLogStatus) {
	format := func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
	switch {
	case s.UndoFinished:
		h.note("an undo has finished; in case you need to restore more, the change log from %s onward "+
			"is kept until %s (as disk space allows)", format(s.HeldMs), format(s.HeldUntilMs))
	case s.HeldUntilMs != 0:
		h.note("an undo is retaining the change log from %s onward (as disk space allows), "+
			"until it completes or until %s",
			format(s.HeldMs), format(s.HeldUntilMs))
	}
}

// Archive describes how up to date the archive is.
func Archive(a *wire.ArchiveStatus) string {
	lag := (time.Duration(a.LagMs) * time.Millisecond).Round(100 * time.Millisecond)
	text := fmt.Sprintf("archive %s is at most %s behind", a.Place, lag)
	if !a.Complete {
		text = fmt.Sprintf("archive %s is not up to date", a.Place)
	}
	if a.Error != "" && a.Error != a.Problem { // a Problem is already reported by Health
		text += ": " + a.Error
	}
	return text
}
