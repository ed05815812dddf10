package memory

import (
	"sync/atomic"
	"time"
)

// A cache is always full, but must still take over the replicas of a lost node. So it first reports a
// shortage, and the leaders evict keys until the new replica fits.

// roomRequest is a wait for these evictions. It never changes.
type roomRequest struct {
	missing   int64     // the lowest number of missing bytes so far
	giveUpAt  time.Time // unless that number falls again
	expiresAt time.Time // unless a leader offers the replica again
}

// roomTimeout is how long a node waits for evictions that free nothing, for example because no key expires.
const roomTimeout = 10 * time.Second

// wantedRoom holds the current roomRequest, or nil.
type wantedRoom struct{ request atomic.Pointer[roomRequest] }

func (w *wantedRoom) active() bool {
	r := w.request.Load()
	return r != nil && isAhead(&r.giveUpAt) && isAhead(&r.expiresAt)
}

// EvictsFor reports whether a new replica of this many bytes should wait, because keys are being evicted
// for it. Call it about once a second until it returns false. [Intake] then decides.
func (l *Limiter) EvictsFor(bytes int64) bool {
	if !l.Intake.Limited() || !l.Evictor.enabled() {
		return false
	}
	// Half of the space below the ceiling stays free, for the entries that follow the snapshot.
	limit := l.Usage.Limit()
	missing := l.Usage.Data() + bytes - (limit+Ceiling(l.Usage))/2
	if missing <= 0 {
		l.room.request.Store(nil)
		return false
	}
	now := time.Now()
	next := roomRequest{missing, now.Add(roomTimeout), now.Add(pauseAfterRefusal)}
	if last := l.room.request.Load(); last != nil && now.Before(last.expiresAt) && missing >= last.missing {
		next.missing = last.missing
		next.giveUpAt = last.giveUpAt
	}
	l.room.request.Store(&next)
	return l.room.active()
}
