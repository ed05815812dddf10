package timerslack

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	kernelDefault = 50 * time.Microsecond
	raised        = time.Millisecond
)

// Raise sets the slack of all threads, and new threads inherit it. It keeps a slack that the operator has chosen,
// for example with systemd's TimerSlackNSec. It ignores failures, which only cost CPU time. It is not safe for
// concurrent use.
func Raise() {
	if current() == kernelDefault {
		setInAllThreads(raised)
	}
}

// current returns the slack of the calling thread, or 0 if the kernel does not report it.
func current() time.Duration {
	nanoseconds, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return time.Duration(nanoseconds)
}
