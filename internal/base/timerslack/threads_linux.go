//go:build !cgo

package timerslack

import (
	"syscall"
	"time"
)

func setInAllThreads(slack time.Duration) {
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(slack), 0)
}
