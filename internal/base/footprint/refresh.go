package footprint

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Refresh collects Go's garbage, and gives the monitor time for a new sample. Until then, memory that was just
// freed still counts. It is only for very large requests, and the caller must hold no lock.
func (b *Budget) Refresh() {
	if b != nil {
		b.process.Collect(false)
		timeutil.Signal(b.wake)
		time.Sleep(2 * busyPause)
	}
}
