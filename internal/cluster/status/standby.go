package status

import (
	"cmp"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Standby returns a status line that describes how far a standby lags behind its source. A standby
// is a read-only cluster that follows another cluster's change log so that it can take over from
// it.
func Standby(s *wire.StandbyStatus, now time.Time) string {
	if s.CompleteMs == 0 {
		return "standby: rejects writes, and no follower is reporting progress"
	}
	lag := max(now.Sub(time.UnixMilli(s.CompleteMs)), 0)
	return fmt.Sprintf("standby: rejects writes, and is at most %v behind its source",
		lag.Round(100*time.Millisecond))
}

// StandbyUsers formats StandbyStatus.DifferingUsers as a line of text, without a trailing newline.
func StandbyUsers(differing string) string {
	return "users that differ from the source's: " + cmp.Or(differing, "not compared yet")
}
