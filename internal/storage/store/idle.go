package store

import "time"

// AccessTime is a reading of the clock by which keys become idle. Each entry has that of its last access. The clock
// is a counter in Memory, because asking the system would slow down every read. It starts at 0 in each process, and
// is never stored or replicated. It wraps around after 13 years, which can only shorten an idle time.
type AccessTime uint32

const (
	accessedBytes = 4
	accessTick    = 100 * time.Millisecond
	// maxAccessStep limits the ticks of one AdvanceAccessTime. If that call is a minute late, the keys that were read
	// meanwhile have an old time, and must not become a minute older. The clock loses that minute instead.
	maxAccessStep = 4
)

// AccessTime returns the current time.
func (m *Memory) AccessTime() AccessTime { return AccessTime(m.accessTime.Load()) }

// AdvanceAccessTime follows a monotonic clock. One goroutine must call it several times a second.
func (m *Memory) AdvanceAccessTime(elapsed func() time.Duration) {
	if ticks := elapsed()/accessTick - m.advancedAt/accessTick; ticks > 0 {
		m.accessTime.Add(uint32(min(ticks, maxAccessStep)))
		m.advancedAt = elapsed() // read again, because the goroutine may have been paused before the Add
	}
}

// Since returns a lower bound for the time since AccessTime has returned t.
func (m *Memory) Since(t AccessTime) time.Duration {
	const uncertainty = maxAccessStep + 1 // the first step after t, and the rounding to ticks
	return max(time.Duration(m.AccessTime()-t)-uncertainty, 0) * accessTick
}

// IdleTime returns a lower bound for the time since a key was written, or touched by Access. It is 0 for an absent key.
func (s *Stripe) IdleTime(h uint64, key []byte) time.Duration {
	b := s.shard.blockOf(h, key)
	if b.p == nil {
		return 0
	}
	return s.table.mem.Since(b.accessed())
}

func (b block) accessedAt() int { return int(headerLens[b.u8(0)&127]) - accessedBytes }

func (b block) accessed() AccessTime { return AccessTime(b.u32(b.accessedAt())) }

// setAccessed writes only a new time, so that the readers of a hot key can share its cache line.
func (b block) setAccessed(now AccessTime) {
	if field := b.bytes(b.accessedAt(), accessedBytes); le.Uint32(field) != uint32(now) {
		le.PutUint32(field, uint32(now))
	}
}
