// Package scheduler lets work that can wait give way to work that cannot, such as a snapshot to a
// client's request.
//
//	for more() {
//		workFor50Microseconds()
//		scheduler.Yield()
//	}
//
// Two schedulers decide who runs. Go's interrupts a goroutine only after 10 ms, and Linux's a
// thread after a millisecond or more. Yield asks both. If nothing else can run, it returns immediately.
package scheduler

import (
	"runtime"
	"time"
)

// Yield lets the other goroutines of this process run, and on Linux also other threads and processes.
func Yield() {
	before := time.Now()
	runtime.Gosched()
	// Callers stop yielding when it has taken long. A simulated clock stands still and hides that, so on a
	// busy machine a test would lose a time slice in each call.
	if time.Since(before) > 0 {
		yieldThread()
	}
}
