package store

import (
	"fmt"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// A key's idle time (OBJECT IDLETIME) is measured with a coarse 32-bit clock that a background
// goroutine advances by calling AdvanceAccessTime. A key is stamped with the current reading,
// AccessTime, and Since converts a stamp into the time elapsed.
//
// This test simulates pauses of that goroutine before and after each time that it reads the real
// clock, and starts just before the coarse clock wraps around. Since must never report more time
// than has really elapsed.
func TestAccessTime_NeverOverestimatesDespitePauses(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := NewMemory(0)
		m.accessTime.Store(math.MaxUint32 - 10)
		pauses := rapid.SampledFrom([]time.Duration{0, time.Millisecond, 99 * time.Millisecond, time.Minute})
		var now time.Duration
		// lastSeen maps each reading of the coarse clock to the latest real time at which a key
		// could have been stamped with it.
		lastSeen := map[AccessTime]time.Duration{}
		pause := func() {
			now += pauses.Draw(t, "pause")
			lastSeen[m.AccessTime()] = now
			for reading, at := range lastSeen {
				if got := m.Since(reading); got > now-at {
					t.Fatalf("Since() = %v, want at most %v", got, now-at)
				}
			}
		}
		for range 20 {
			m.AdvanceAccessTime(func() time.Duration {
				pause()
				defer pause()
				return now
			}, 0)
		}
	})
}

// Idle keys must keep their idle time while the keys around them are accessed and deleted, and
// while the table grows and is compacted.
func TestIdleTime_SurvivesGrowthAndCompaction(t *testing.T) {
	const keys, idleEvery = 20_000, 100
	table := New(Options{})
	defer table.Close()
	each := func(n int, do func(s *Stripe, h uint64, key []byte, idle bool)) {
		for i := range n {
			key := fmt.Append(nil, "key:", i)
			s, h := table.LockKey(key)
			do(s, h, key, i < keys && i%idleEvery == 0)
			s.Unlock()
		}
	}
	each(keys, func(s *Stripe, h uint64, key []byte, _ bool) { s.Put(h, key, key, Meta{}) })
	// Advance the coarse clock by a minute. Then access every key except the idle ones, and triple
	// the number of keys so that the table grows. Access reports whether the key exists, and resets
	// its idle time only if the last argument is true.
	table.mem.accessTime.Add(uint32(time.Minute / accessTick))
	each(3*keys, func(s *Stripe, h uint64, key []byte, idle bool) {
		if !s.Access(h, key, new(Entry), !idle) {
			s.Put(h, key, key, Meta{})
		}
	})
	// Check once after growth, and again after the deletions and compaction.
	for range 2 {
		each(3*keys, func(s *Stripe, h uint64, key []byte, idle bool) {
			if got := s.IdleTime(h, key); (got > 59*time.Second) != idle {
				t.Errorf("IdleTime(%s) = %v; want about a minute only for idle keys (idle: %v)", key, got, idle)
			}
			if !idle {
				s.Delete(h, key)
			}
		})
		table.Compact()
	}
}
