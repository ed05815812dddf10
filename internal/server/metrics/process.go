package metrics

import (
	"fmt"
	"os"
)

// ResidentBytes returns the physical memory of the process; 0 if it is unknown.
func ResidentBytes() int64 {
	var totalPages, residentPages int64
	statm, _ := os.ReadFile("/proc/self/statm") // after any error, the numbers stay 0
	fmt.Sscan(string(statm), &totalPages, &residentPages)
	return residentPages * int64(os.Getpagesize())
}
