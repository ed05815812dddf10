package suite

import (
	"flag"
	"runtime"
	"strconv"
)

// Size returns long if the tests were built with the tag long, and quick otherwise.
func Size[T any](quick, long T) T {
	if Long {
		return long
	}
	return quick
}

// Overlap lets at least n parallel tests run at a time. The default of package testing is the
// number of cores, which is too small for tests that mostly wait. Call Overlap in TestMain before
// the flags are parsed, so that the flag -parallel overrides it.
func Overlap(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}
