package timerslack

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// Timer slack is the amount by which the kernel may delay a thread's wakeup. Raise must change it
// from the default of 50 µs to 1 ms in threads started both before and after the call. Any other
// initial value was chosen by the operator and must be preserved. The race detector requires cgo,
// so running this test with -race covers the cgo implementation of setInAllThreads.
func TestRaise_ChangesAllThreadsUnlessTheOperatorHasChosenASlack(t *testing.T) {
	const chosen = 7 * time.Microsecond
	for initial, want := range map[time.Duration]time.Duration{defaultSlack: raisedSlack, chosen: chosen} {
		setInAllThreads(initial)
		var started, finished sync.WaitGroup
		check := make(chan struct{})
		startThreads := func(when string) {
			for range 8 {
				started.Add(1)
				finished.Go(func() {
					// Each goroutine holds its own thread until the check, which forces the runtime
					// to start new threads.
					runtime.LockOSThread()
					started.Done()
					<-check
					if got := current(); got != want {
						t.Errorf("a thread started %s Raise has a timer slack of %v, want %v", when, got, want)
					}
				})
			}
			started.Wait()
		}
		startThreads("before")
		Raise()
		startThreads("after")
		close(check)
		finished.Wait()
	}
}
