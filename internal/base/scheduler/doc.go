// Package scheduler lets background work, such as writing a snapshot, yield the CPU to
// latency-sensitive work, such as client requests.
//
//	for more() {
//		workFor50Microseconds()
//		scheduler.Yield()
//	}
//
// Without yielding, a request can wait a long time for the CPU. The Go scheduler preempts a
// goroutine only after 10 ms, and Linux preempts a thread only after a millisecond or more. [Yield]
// yields to both schedulers, and returns immediately if nothing else is ready to run.
package scheduler

import (
	"runtime"
	"time"
)

// Yield lets other goroutines in this process run. On Linux, it also yields to other threads and
// processes.
func Yield() {
	before := time.Now()
	runtime.Gosched()
	// Callers stop yielding once yields take too long. A simulated clock does not advance and so
	// hides that delay, which would make a test on a busy machine lose a time slice on every call.
	// Yield the thread only if the clock is advancing.
	if time.Since(before) > 0 {
		yieldThread()
	}
}
