// Package watchdog lets another goroutine take over a loop whose present step takes too long.
//
// Some loops serve many clients and run each step themselves, because a goroutine for each step
// would cost more than most steps. Examples are an event loop and the Raft worker. One slow step
// must not delay all clients. So the loop marks its steps:
//
//	dog := watchdog.New(10*time.Millisecond, loop.run)
//	…
//	step := dog.Begin()
//	work()
//	if !dog.End(step) {
//		// Another goroutine runs the loop now. Pass the result to it, and end.
//	}
//
// Go's scheduler treats a blocking system call in the same way: it gives the processor to another thread.
//
// Exactly one goroutine owns the loop at any time. The new owner sees everything that the old
// owner has written before Begin. A step costs two atomic operations. A timer for each step would
// cost more, so one timer looks at the loop at intervals. The timer stops while the loop is idle.
package watchdog
