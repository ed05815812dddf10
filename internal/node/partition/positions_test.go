package partition

import (
	"math/rand/v2"
	"testing"
)

// Before replying to a read, the node waits until the log is safe up to the position of the write
// that the read observed. Found(version) returns that position for a key that exists, and Latest
// returns the position of the last write.
//
// The test records entries 8 through 299 in runs of four, each at ten times its last index. Found may
// return a later position than necessary, but never an earlier one, and it must be exact for recent
// entries.
func TestPositions_EachReadDependsOnTheWriteThatItSees(t *testing.T) {
	var p Partition
	if p.Found(7) != 0 || p.Latest() != 0 {
		t.Errorf("before any write: Found(7) = %d, Latest() = %d; want 0", p.Found(7), p.Latest())
	}
	for index := uint64(11); index < 300; index += 4 {
		pos := 10 * index
		p.positions.record(index-3, index, pos, safeUpTo(0))
		for version := uint64(1); version <= index; version++ {
			// Versions below 8 precede the first recorded entry, so there is nothing to wait for.
			minPos := uint64(0)
			if version >= 8 {
				minPos = 10 * (version | 3)
			}
			if got := p.Found(version); got < minPos || (index-version < 4*recentPositions && got != minPos) {
				t.Fatalf("Found(%d) after entry %d = %d, want at least %d (exactly, for a recent entry)",
					version, index, got, minPos)
			}
		}
		if p.Latest() != pos {
			t.Fatalf("after entry %d: Latest() = %d, want %d", index, p.Latest(), pos)
		}
	}
}

// safeUpTo is a log that is safe up to the given position.
type safeUpTo uint64

func (s safeUpTo) Safe(pos uint64) bool { return pos <= uint64(s) }

// The log follows the writes at a varying distance. A read must wait for every entry that is not safe,
// and must not wait for an entry that has been safe for a while, however many newer ones are not.
func TestPositions_OldEntriesDoNotWaitForASlowLog(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		maxLag := 1 + random.Uint64N(100)
		var p Partition
		var log safeUpTo // each entry's position equals its index
		for index := uint64(1); index < 500; index++ {
			log = max(log, safeUpTo(index-min(index, 1+random.Uint64N(maxLag)/8+maxLag)))
			p.positions.record(index, index, index, log)
			for version := uint64(1); version <= index; version++ {
				isOld := index-version > 3*(maxLag+recentPositions)
				if waits := !log.Safe(p.Found(version)); (waits && isOld) || (!waits && !log.Safe(version)) {
					t.Fatalf("seed %d: Found(%d) = %d after entry %d, with the log safe up to %d",
						seed, version, p.Found(version), index, log)
				}
			}
		}
	}
}
