package footprint

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// Refresh brings the budget's estimate of the memory in use up to date, so that recently freed
// memory no longer counts against it. The estimate relies on the live heap size from the last
// garbage collection, and is recomputed by a background goroutine. Refresh therefore runs a
// collection, wakes that goroutine, and sleeps for two of its shortest sampling intervals to let it
// finish.
//
// Because of this cost, Refresh is meant only for very large requests that do not fit at first. The
// caller must not hold any locks. Refresh does nothing for a nil Budget, which is unlimited.
func (b *Budget) Refresh() {
	if b != nil {
		b.process.Collect(false)
		timeutil.Signal(b.wake)
		time.Sleep(2 * busyInterval)
	}
}

// BeforeAllocating returns garbage to the operating system if an allocation of the given size could
// otherwise exceed the budget before the monitor reacts.
func (b *Budget) BeforeAllocating(bytes int64) {
	if b != nil && bytes > b.Headroom()/2 {
		b.process.Collect(true)
	}
}
