package watchdog

import (
	"sync/atomic"
	"time"
)

// Watchdog watches the steps of one loop.
type Watchdog struct {
	takeOver func()
	timeout  atomic.Int64 // a time.Duration
	// step is odd during a step. The goroutine that raises it to the next even number owns the loop.
	step  atomic.Uint64
	armed atomic.Bool // the timer will call check, or check is running
	timer *time.Timer
	seen  uint64 // step at the last check
}

// New returns a Watchdog that calls takeOver on a new goroutine when a step has lasted between
// timeout and twice as long. That goroutine owns the loop from then on.
func New(timeout time.Duration, takeOver func()) *Watchdog {
	w := &Watchdog{takeOver: takeOver}
	w.SetTimeout(timeout)
	w.timer = time.AfterFunc(time.Hour, w.check)
	w.timer.Stop()
	return w
}

// SetTimeout changes the timeout from the next interval on.
func (w *Watchdog) SetTimeout(timeout time.Duration) { w.timeout.Store(int64(timeout)) }

// Begin marks the beginning of a step. Until End, the caller must not use the state of the loop.
func (w *Watchdog) Begin() (step uint64) {
	step = w.step.Add(1)
	if !w.armed.Load() {
		w.arm()
	}
	return step
}

// End marks the end of a step, and reports whether the caller still owns the loop.
func (w *Watchdog) End(step uint64) (owner bool) { return w.step.CompareAndSwap(step, step+1) }

func (w *Watchdog) arm() {
	if !w.armed.Swap(true) {
		w.timer.Reset(time.Duration(w.timeout.Load()))
	}
}

func (w *Watchdog) check() {
	step := w.step.Load()
	moved := step != w.seen
	w.seen = step
	w.armed.Store(false)
	switch {
	case !moved && step%2 == 1 && w.End(step):
		w.takeOver()
	case moved, w.step.Load() != step: // Begin may have found the timer still armed
		w.arm()
	}
}
