package suite

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"
)

// Size returns long if the tests were built with the "long" build tag, and quick otherwise.
func Size[T any](quick, long T) T {
	if Long {
		return long
	}
	return quick
}

// Seed returns the seed for a test's random choices, and logs it. The seed is 1 unless the
// RAPID_SEED environment variable, which package rapid also reads, specifies another.
func Seed(t testing.TB) uint64 {
	t.Helper()
	// Limit the seed to 63 bits, so that it also fits in an int64.
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("RAPID_SEED"), "1"), 10, 63)
	if err != nil {
		t.Fatalf("invalid RAPID_SEED: %v", err)
	}
	t.Logf("RAPID_SEED=%d", seed)
	return seed
}

// Eventually polls cond until it returns true. If that takes more than a minute, it fails the test
// with a message that includes description.
func Eventually(t testing.TB, description string, cond func() bool) {
	t.Helper()
	EventuallySucceeds(t, func() error {
		if cond() {
			return nil
		}
		return errors.New(description)
	})
}

// EventuallySucceeds is like [Eventually], but polls check until it returns nil. On timeout, it
// reports the last error.
func EventuallySucceeds(t testing.TB, check func() error) {
	t.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		waited := time.Since(began)
		if waited > time.Minute {
			t.Fatalf("condition not met within one minute: %v", err)
		}
		// Poll quickly at first, and back off to one check every 20 ms as the wait grows.
		time.Sleep(min(100*time.Microsecond+waited/4, 20*time.Millisecond))
	}
}

// SetParallelism allows at least n parallel tests to run concurrently. Package testing defaults to the
// number of cores, which is too low for tests that spend most of their time waiting. Call SetParallelism
// from TestMain before flags are parsed, so that an explicit -parallel flag takes precedence.
func SetParallelism(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(n, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}

// ReduceGCFrequency makes the garbage collector run less frequently. Tests that start nodes allocate
// heavily but keep a small heap, so with the default setting they would collect very often. Call it
// from TestMain.
func ReduceGCFrequency() { debug.SetGCPercent(400) }

// HasRaceDetector reports whether the tests were built with -race, which changes what they allocate.
func HasRaceDetector() bool {
	info, _ := debug.ReadBuildInfo()
	return slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
