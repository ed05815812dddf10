//go:build !cgo

package timerslack

import (
	"syscall"
	"time"
)

// setInAllThreads sets the timer slack, the amount by which the kernel may delay a wakeup, for
// every thread in the process. The setting is per thread, so the prctl call has to run on each of
// them. AllThreadsSyscall does that, but it is unavailable with cgo (see threads_cgo_linux.go).
// Failures are ignored, because their only effect is higher CPU usage.
func setInAllThreads(slack time.Duration) {
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(slack), 0)
}
