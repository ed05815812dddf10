package netloop

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawIO reads or writes p on a non-blocking descriptor, using a raw system call that bypasses the
// Go scheduler. The call returns within microseconds, so notifying the scheduler would only add
// overhead.
//
// For sockets, call should be SYS_RECVFROM or SYS_SENDTO, which skip the checks and notifications
// that the kernel performs for files. SYS_READ and SYS_WRITE ignore flags.
func rawIO(call uintptr, fd int32, p []byte, flags uintptr) (int, unix.Errno) {
	n, _, err := syscall.RawSyscall6(call, uintptr(fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags, 0, 0)
	return int(n), err
}
