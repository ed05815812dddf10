package store

import "time"

// AccessTime is a coarse timestamp, in ticks of 100 ms, used to compute how long a key has been
// idle (see OBJECT IDLETIME). Each entry stores the time at which it was last accessed.
//
// The clock is a counter in Memory, because reading the system clock would slow down every read. It
// starts at 0 in each process and is never persisted or replicated. It wraps around after 13 years,
// which can only make an idle time appear shorter.
type AccessTime uint32

const (
	accessedBytes = 4
	accessTick    = 100 * time.Millisecond
	// maxAccessStep is the maximum number of ticks by which one call to AdvanceAccessTime moves the
	// clock. If a call is delayed by a minute, keys that were read during the delay carry a stale
	// timestamp, and catching up would make them look idle for a minute. The clock skips the lost
	// time instead.
	maxAccessStep = 4
)

// AccessTime returns the current value of the access clock.
func (m *Memory) AccessTime() AccessTime { return AccessTime(m.accessTime.Load()) }

// AdvanceAccessTime advances the access clock by the time that has passed since the previous call.
// elapsed must return a reading of a monotonic clock. AdvanceAccessTime must be called several
// times per second while keys are being accessed. After a longer pause, unused is the part of the
// pause during which no key was accessed.
func (m *Memory) AdvanceAccessTime(elapsed func() time.Duration, unused time.Duration) {
	m.advanceMu.Lock()
	defer m.advanceMu.Unlock()
	if ticks := elapsed()/accessTick - m.advancedAt/accessTick; ticks > 0 {
		m.accessTime.Add(uint32(min(ticks, maxAccessStep+unused/accessTick)))
		// Read the clock again, because the goroutine may have been descheduled before the Add.
		m.advancedAt = elapsed()
	}
}

// Since returns a lower bound on the time that has elapsed since AccessTime returned t.
func (m *Memory) Since(t AccessTime) time.Duration {
	// The clock may overstate the elapsed time. Its first advance after t can include up to
	// maxAccessStep ticks from before t, and rounding adds up to one more tick.
	const uncertainty = maxAccessStep + 1
	return max(time.Duration(m.AccessTime()-t)-uncertainty, 0) * accessTick
}

// IdleTime returns a lower bound on the time since the key was last written, or touched by Access.
// It returns 0 if the key does not exist.
func (s *Stripe) IdleTime(h uint64, key []byte) time.Duration {
	b := s.shard.blockOf(h, key)
	if b.p == nil {
		return 0
	}
	return s.table.mem.Since(b.accessed())
}

// accessedAt returns the offset of the access time, which is the last field of an entry's header.
func (b block) accessedAt() int { return int(headerLens[b.u8(0)&127]) - accessedBytes }

// accessed returns the time at which the entry was last written or touched by Access.
func (b block) accessed() AccessTime { return AccessTime(b.u32(b.accessedAt())) }

// setAccessed updates the entry's access time. It skips the store if the time is unchanged, so that
// readers of a hot key do not keep invalidating each other's copy of the cache line.
func (b block) setAccessed(now AccessTime) {
	if at := b.accessedAt(); b.u32(at) != uint32(now) {
		le.PutUint32(b.bytes(at, accessedBytes), uint32(now))
	}
}
