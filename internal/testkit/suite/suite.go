package suite

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
	"time"
)

// Size returns long if the tests were built with the tag long, and quick otherwise.
func Size[T any](quick, long T) T {
	if Long {
		return long
	}
	return quick
}

// Seed returns the seed of a test's random choices: 1, unless the variable RAPID_SEED has another
// number. Package rapid reads the same variable.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("RAPID_SEED"), "1"), 10, 63)
	if err != nil {
		t.Fatalf("RAPID_SEED: %v", err)
	}
	t.Logf("RAPID_SEED=%d", seed)
	return seed
}

// Eventually waits until a condition holds. After a minute, it fails the test with the description what.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	EventuallySucceeds(t, func() error {
		if holds() {
			return nil
		}
		return errors.New(what)
	})
}

// EventuallySucceeds is [Eventually] for a condition that returns nil, or else what is missing.
func EventuallySucceeds(t testing.TB, check func() error) {
	t.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		waited := time.Since(began)
		if waited > time.Minute {
			t.Fatalf("not within a minute: %v", err)
		}
		time.Sleep(min(100*time.Microsecond+waited/4, 20*time.Millisecond))
	}
}

// Overlap lets at least n parallel tests run at a time. The default of package testing is the
// number of cores, which is too small for tests that mostly wait. Call Overlap in TestMain before
// the flags are parsed, so that the flag -parallel overrides it.
func Overlap(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}

// CollectLessOften lowers the rate of garbage collection. Tests that start nodes have a small heap and allocate
// much, so the default rate would collect very often. Call it in TestMain.
func CollectLessOften() { debug.SetGCPercent(400) }
