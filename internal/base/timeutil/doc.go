// Package timeutil provides helpers for sleeping, running periodic and parallel work, waking
// goroutines, and limiting how often something happens.
//
// A loop that runs more often than once per second for the lifetime of a server should wait on the
// server's [Schedule] instead of a ticker of its own, so that an idle server rarely wakes up:
//
//	for {
//		select {
//		case <-ctx.Done():
//			return
//		case <-schedule.Next(100 * time.Millisecond):
//		}
//		if moreToDo := step(); moreToDo {
//			schedule.Touch()
//		}
//	}
package timeutil
