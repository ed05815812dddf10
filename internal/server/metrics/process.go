package metrics

import (
	"bytes"
	"os"
	"strconv"
)

// ResidentBytes returns the physical memory of the process; 0 if it is unknown.
func ResidentBytes() int64 {
	statm, err := os.ReadFile("/proc/self/statm") // pages: total, resident and others
	fields := bytes.Fields(statm)
	if err != nil || len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(string(fields[1]), 10, 64)
	return pages * int64(os.Getpagesize())
}
