package footprint

import (
	"unsafe"

	"golang.org/x/sys/windows"
)

// memoryStatus mirrors the MEMORYSTATUSEX structure in the Windows API.
type memoryStatus struct {
	length, load  uint32
	totalPhysical uint64
	_             [6]uint64
}

// PhysicalMemory returns the size of the machine's memory in bytes, or zero if it is unknown.
func PhysicalMemory() int64 {
	status := memoryStatus{length: uint32(unsafe.Sizeof(memoryStatus{}))}
	query := windows.NewLazySystemDLL("kernel32.dll").NewProc("GlobalMemoryStatusEx")
	if ok, _, _ := query.Call(uintptr(unsafe.Pointer(&status))); ok == 0 {
		return 0
	}
	return int64(status.totalPhysical)
}
