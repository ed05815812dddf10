package health

import (
	"context"
	"maps"
	"sync"
	"time"
)

// Mutes maps each muted check to the time at which the mute ends, in Unix ms.
type Mutes map[Code]int64

// MaxMute is the longest time for which a check can be muted.
const MaxMute = 7 * 24 * time.Hour

// Apply marks the findings whose check is muted at the time nowMs.
func (m Mutes) Apply(findings []Finding, nowMs int64) {
	for i := range findings {
		findings[i].MutedUntilMs = m.until(findings[i].Code, nowMs)
	}
}

// until returns the end of a check's mute, or 0 if it is not muted at the time nowMs.
func (m Mutes) until(code Code, nowMs int64) int64 {
	if m[code] <= nowMs {
		return 0
	}
	return m[code]
}

// A MuteStore keeps the mutes. It is safe for concurrent use.
type MuteStore interface {
	// Mutes returns the mutes, which may include some that have ended.
	Mutes() Mutes
	// Mute mutes a check until the given time, or ends its mute if untilMs is 0.
	Mute(ctx context.Context, code Code, untilMs int64) error
}

// MemoryMutes is the MuteStore of a node that has no cluster state. Its zero value is ready to use.
type MemoryMutes struct {
	mu    sync.Mutex
	mutes Mutes // guarded by mu, and replaced instead of modified
}

// Mutes implements MuteStore.
func (m *MemoryMutes) Mutes() Mutes {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mutes
}

// Mute implements MuteStore.
func (m *MemoryMutes) Mute(_ context.Context, code Code, untilMs int64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	updated := Mutes{}
	maps.Copy(updated, m.mutes)
	updated[code] = untilMs
	m.mutes = updated
	return nil
}
