package netloop

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawIO makes a system call that reads or writes p on a non-blocking descriptor, without telling the Go scheduler.
// The call returns within microseconds, so telling the scheduler would cost more than it helps.
//
// For sockets, use SYS_RECVFROM and SYS_SENDTO: they skip the checks and notifications that the kernel has for
// files. SYS_READ and SYS_WRITE ignore flags.
func rawIO(call uintptr, fd int32, p []byte, flags uintptr) (int, unix.Errno) {
	n, _, err := syscall.RawSyscall6(call, uintptr(fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags, 0, 0)
	return int(n), err
}
