package syserr

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// nativeErrors lists the numbers that Windows and its socket library return for each condition.
var nativeErrors = map[Condition][]syscall.Errno{
	NoSpace:          {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED},
	ReadOnly:         {windows.ERROR_WRITE_PROTECT},
	OutOfDescriptors: {windows.ERROR_TOO_MANY_OPEN_FILES, windows.WSAEMFILE},
	// A bind fails with WSAEACCES if the address is held exclusively, or is reserved by Hyper-V.
	AddressInUse:      {windows.WSAEADDRINUSE, windows.WSAEACCES},
	ConnectionRefused: {windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED},
	ConnectionReset:   {windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED},
	BrokenPipe:        {windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA},
}
