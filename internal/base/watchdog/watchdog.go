package watchdog

import (
	"sync/atomic"
	"time"
)

// A Watchdog monitors the steps of one loop and transfers the loop to a new goroutine when a step
// runs for too long.
type Watchdog struct {
	takeOver func()
	timeout  atomic.Int64 // a time.Duration
	// step is odd while a step is running. The loop and the timer race to advance it to the next
	// even number, and the winner owns the loop.
	step  atomic.Uint64
	armed atomic.Bool // check is scheduled or running
	timer *time.Timer
	seen  uint64 // value of step at the previous check
}

// New returns a Watchdog that calls takeOver on a new goroutine when a step runs for too long.
// Because the loop is only checked periodically, the takeover happens between timeout and 2*timeout
// after the step began. The new goroutine owns the loop from then on.
func New(timeout time.Duration, takeOver func()) *Watchdog {
	w := &Watchdog{takeOver: takeOver}
	w.SetTimeout(timeout)
	// Create the timer in the stopped state. The duration is arbitrary, because arm resets it.
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Stop()
	return w
}

// SetTimeout changes the timeout. The new value takes effect the next time the timer is armed.
func (w *Watchdog) SetTimeout(timeout time.Duration) { w.timeout.Store(int64(timeout)) }

// Begin marks the start of a step and returns a token to pass to End. The caller must not access
// the loop's state between Begin and End, because another goroutine may take over at any moment.
func (w *Watchdog) Begin() (step uint64) {
	step = w.step.Add(1)
	if !w.armed.Load() {
		w.arm()
	}
	return step
}

// End marks the end of a step and reports whether the caller still owns the loop.
func (w *Watchdog) End(step uint64) (owner bool) { return w.step.CompareAndSwap(step, step+1) }

func (w *Watchdog) arm() {
	if !w.armed.Swap(true) {
		w.timer.Reset(time.Duration(w.timeout.Load()))
	}
}

// check runs when the timer fires. It takes over the loop if the step that was running at the
// previous check has still not ended. Otherwise it rearms the timer, unless the loop has been idle
// since then.
func (w *Watchdog) check() {
	step := w.step.Load()
	moved := step != w.seen
	w.seen = step
	w.armed.Store(false)
	switch {
	// The same step is still running. Ending it here makes the loop's own call to End return false.
	case !moved && step%2 == 1 && w.End(step):
		w.takeOver()
	case moved, w.step.Load() != step:
		// A Begin that ran during this check may have seen the timer as still armed, so step is
		// loaded a second time.
		w.arm()
	}
}
