// Package watchdog lets a new goroutine take over a loop whose current step is taking too long.
//
// Some loops, such as an event loop or the Raft worker, serve many clients and run each step
// inline, because starting a goroutine would cost more than most steps do. To keep one slow step
// from delaying every client, the loop brackets each step with Begin and End:
//
//	dog := watchdog.New(10*time.Millisecond, loop.run)
//	…
//	step := dog.Begin()
//	work()
//	if !dog.End(step) {
//		// Another goroutine now runs the loop. Send it the result and return.
//	}
//
// The Go scheduler handles a blocking system call in the same way, by handing the processor to
// another thread.
//
// Exactly one goroutine owns the loop at any time, and everything that the previous owner wrote
// before calling Begin is visible to the new owner. The overhead is two atomic operations per step.
// A timer for every step would be more expensive, so a single timer checks the loop periodically,
// and stops while the loop is idle.
package watchdog
