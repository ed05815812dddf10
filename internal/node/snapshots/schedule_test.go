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
func TestRoundPause_DependsOnHowTheLastRoundsEnded(t *testing.T) {
	const free, ended = 10 << 20, 1000
	retry := ended + retryAfter.Milliseconds()
	noSpace := ended + noSpaceRetryAfter.Milliseconds()
	// A step gives the time and the free disk space, and whether the backoff should then be over.
	type step struct {
		nowMs int64
		free  uint64
		over  bool
	}
	full := fmt.Errorf("write: %w", syscall.ENOSPC)
	for _, c := range []struct {
		name    string
		rounds  []error
		logFull bool
		again   bool // expected result of the last roundEnded call
		steps   []step
	}{
		{"before the first round", nil, false, false, []step{{0, free, true}}},
		{"after a successful round", []error{nil}, false, false, []step{{ended, free, true}}},
		{"after a failure", []error{syscall.EIO}, true, false, []step{{retry - 1, math.MaxUint64, false}, {retry, free, true}}},
		{"after running out of disk space", []error{full}, true, false, []step{
			{ended + 1, free + retryFreeBytes - 1, false}, {ended + 1, free + retryFreeBytes, true}, {retry, free, true}}},
		{"log still full after one round", []error{nil}, true, true, []step{{ended, free, true}}},
		{"log still full twice", []error{nil, nil}, true, false, []step{{noSpace - 1, free, false}, {noSpace, free, true}}},
	} {
		freeNow := uint64(free)
		again := false
		p := roundPause{keep: 2, freeBytes: func() (uint64, error) { return freeNow, nil }}
		for _, err := range c.rounds {
			again = p.roundEnded(ended, err, c.logFull)
		}
		if again != c.again {
			t.Errorf("%s: roundEnded() = %v, want %v", c.name, again, c.again)
		}
		for _, s := range c.steps {
			freeNow = s.free
			if got := p.over(s.nowMs); got != s.over {
				t.Errorf("%s: expired(%d) with %d free bytes = %v, want %v", c.name, s.nowMs, s.free, got, s.over)
			}
		}
	}
}
