//go:build !cgo

package timerslack

import (
	"syscall"
	"time"
)

// setInAllThreads sets the timer slack of every thread in the process, ignoring failures.
func setInAllThreads(slack time.Duration) {
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(slack), 0)
}
