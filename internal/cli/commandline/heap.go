package commandline

import (
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// LimitHeap gives Go's garbage collector a soft limit until stop is called. Without one, garbage may
// grow as large as the memory in use, and the process would need twice its buffer-limit.
//
// bytes returns the current limit; it is called once a second. A lower limit from GOMEMLIMIT
// stays in force. The limit follows a heap that needs more, such as that of a busy cluster,
// because the collector would otherwise run without a pause.
func LimitHeap(bytes func() int64) (stop func()) {
	before := debug.SetMemoryLimit(-1)
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	update := func() {
		metrics.Read(samples)
		live := int64(samples[0].Value.Uint64() + samples[1].Value.Uint64())
		debug.SetMemoryLimit(min(before, max(bytes(), live+live/4)))
	}
	update()
	end := timeutil.Every(time.Second, update)
	return func() {
		end()
		debug.SetMemoryLimit(before)
	}
}
