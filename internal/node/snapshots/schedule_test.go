package snapshots

import (
	"fmt"
	"math"
	"syscall"
	"testing"
)

// A roundBackoff delays the next round of snapshots after an unsuccessful one. Each case reports
// the results of some rounds to it, and then checks at which times, and with how much free disk
// space, the next round may start.
func TestRoundBackoff_DependsOnHowTheLastRoundsEnded(t *testing.T) {
	const free, endMs = 10 << 20, 1000
	retryMs := endMs + retryAfter.Milliseconds()
	noSpaceRetryMs := endMs + noSpaceRetryAfter.Milliseconds()
	// A step gives the time and the free disk space, and whether the backoff should then be over.
	type step struct {
		nowMs int64
		free  uint64
		over  bool
	}
	errDiskFull := fmt.Errorf("write: %w", syscall.ENOSPC)
	for _, c := range []struct {
		name    string
		rounds  []error
		logFull bool
		again   bool // expected result of the last roundEnded call
		steps   []step
	}{
		// The columns are the name, the results of the rounds (which all end at endMs), whether the
		// log is still full, whether another round must start immediately, and the checks.
		{"before the first round", nil, false, false, []step{{0, free, true}}},
		{"after a successful round", []error{nil}, false, false, []step{{endMs, free, true}}},
		// Free space cannot cut short the delay after an unrelated I/O error.
		{"after a failure", []error{syscall.EIO}, true, false,
			[]step{{retryMs - 1, math.MaxUint64, false}, {retryMs, free, true}}},
		// After a full disk, freeing retryFreeBytes ends the delay early.
		{"after running out of disk space", []error{errDiskFull}, true, false, []step{
			{endMs + 1, free + retryFreeBytes - 1, false}, {endMs + 1, free + retryFreeBytes,
				true}, {retryMs, free, true}}},
		// With two retained snapshots, freeing the log may take two rounds, so only the second one
		// causes a delay.
		{"log still full after one round", []error{nil}, true, true, []step{{endMs, free, true}}},
		{"log still full twice", []error{nil, nil}, true, false,
			[]step{{noSpaceRetryMs - 1, free, false}, {noSpaceRetryMs, free, true}}},
	} {
		freeNow := uint64(free)
		again := false
		p := roundBackoff{keep: 2, freeBytes: func() (uint64, error) { return freeNow, nil }}
		for _, err := range c.rounds {
			again = p.roundEnded(endMs, err, c.logFull)
		}
		if again != c.again {
			t.Errorf("%s: roundEnded() = %v, want %v", c.name, again, c.again)
		}
		for _, s := range c.steps {
			freeNow = s.free
			if got := p.expired(s.nowMs); got != s.over {
				t.Errorf("%s: expired(%d) with %d free bytes = %v, want %v", c.name, s.nowMs, s.free, got, s.over)
			}
		}
	}
}
