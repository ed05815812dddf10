//go:build linux && !simulated

package scheduler

import "golang.org/x/sys/unix"

// yieldThread calls sched_yield(2) to let the kernel run another thread on this CPU. It complements
// runtime.Gosched, which yields only to goroutines in this process. The results are ignored because
// the call always succeeds on Linux.
func yieldThread() { _, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }
