//go:build !windows

package syserr

import "syscall"

// nativeErrors is empty, because this platform returns the POSIX numbers.
var nativeErrors map[Condition][]syscall.Errno
