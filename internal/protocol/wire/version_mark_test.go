package wire

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

var markTestStart = time.Date(2030, 1, 31, 4, 0, 0, 0, time.UTC)

// With a correct clock, a cluster that is restored from any earlier copy continues above the
// versions of all its predecessors. With a wrong clock, it continues above those of the cluster
// that it copied, including the versions that were issued after the copy.
func TestVersionMark_NextOffsetExceedsEveryIssuedVersion(t *testing.T) {
	const year = 365 * 24 * time.Hour
	skews := []time.Duration{0, time.Minute, -time.Minute, 20 * year, -20 * year, -60 * year, 200 * year}
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		clocksAreRight := seed%2 == 0
		now := markTestStart
		var live VersionMark
		var copies []VersionMark
		write := func() {
			seconds := 1 + rng.Uint64N(1000)
			now = now.Add(time.Duration(seconds) * time.Second)
			live.Index += rng.Uint64N(seconds * 500_000)
		}
		clock := func() time.Time {
			if clocksAreRight {
				return now
			}
			return now.Add(skews[rng.IntN(len(skews))])
		}
		for step := range 20 {
			write()
			live.At = clock()
			copies = append(copies, live)
			write()
			source := copies[step]
			if clocksAreRight {
				source = copies[rng.IntN(len(copies))]
			}
			offset, err := source.NextOffset(clock())
			if issued := live.Offset.Version(live.Index); err != nil || uint64(offset) < issued {
				t.Fatalf("seed %d, step %d: NextOffset() = %d, %v; want at least %d", seed, step, offset, err, issued)
			}
			live = VersionMark{Offset: offset}
		}
	}
}

func TestVersionMark_RejectsVersionsThatLeaveNoSpace(t *testing.T) {
	for _, m := range []VersionMark{
		{Offset: MaxVersionOffset}, {Index: MaxVersionOffset - 1}, {Offset: math.MaxUint64, Index: 2},
	} {
		if offset, err := m.NextOffset(markTestStart); !errors.Is(err, ErrImplausibleVersions) {
			t.Errorf("NextOffset() of %v = %d, %v; want ErrImplausibleVersions", m, offset, err)
		}
	}
}
