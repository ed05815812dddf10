//go:build linux && !faketime

package scheduler

import "golang.org/x/sys/unix"

// yieldThread lets the kernel run another thread on this CPU.
func yieldThread() { _, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }
