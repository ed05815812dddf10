package timerslack

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Timer slack is the amount by which the kernel may delay a sleeping thread's wakeup. Raise
	// changes it from defaultSlack, the kernel's default, to raisedSlack.
	defaultSlack = 50 * time.Microsecond
	raisedSlack  = time.Millisecond
)

// Raise raises the timer slack of all existing threads, from which new threads inherit it. It does
// nothing if the operator has already chosen a value, for example with systemd's TimerSlackNSec.
// Failures are ignored, because their only effect is higher CPU usage. Raise is not safe for
// concurrent use.
func Raise() {
	if current() == defaultSlack {
		setInAllThreads(raisedSlack)
	}
}

// current returns the calling thread's timer slack, or 0 if the kernel does not report it.
func current() time.Duration {
	nanoseconds, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return time.Duration(nanoseconds)
}
