package hang

import (
	"syscall"
	"time"
)

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	var created, exited, kernel, user, zero syscall.Filetime
	process, _ := syscall.GetCurrentProcess() // Neither call can fail for the current process.
	_ = syscall.GetProcessTimes(process, &created, &exited, &kernel, &user)
	// Nanoseconds treats each value as a date, so we subtract the date of zero.
	return time.Duration(kernel.Nanoseconds() + user.Nanoseconds() - 2*zero.Nanoseconds())
}
