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
	// Filetime.Nanoseconds interprets its value as a date and adjusts it to the Unix epoch. These
	// values are durations, so we cancel the adjustment by subtracting the result for a zero
	// Filetime.
	return time.Duration(kernel.Nanoseconds() + user.Nanoseconds() - 2*zero.Nanoseconds())
}
