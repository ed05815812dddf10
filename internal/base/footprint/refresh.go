package footprint

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Refresh runs a garbage collection and then sleeps long enough for the monitor to take a new
// sample, so that recently freed memory no longer counts toward the footprint. It is meant only for
// very large requests. The caller must not hold any locks.
func (b *Budget) Refresh() {
	if b != nil {
		b.process.Collect(false)
		timeutil.Signal(b.wake)
		time.Sleep(2 * busyInterval)
	}
}
