package running

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/script"
)

// Backoffs remembers the scripts whose direct attempts were wasted, so that their next runs become jobs
// at once. It is a hash table without chains, and is safe for concurrent use. Races and collisions only
// cost time.
type Backoffs [251]Backoff

// Backoff is exponential. One wasted attempt has no effect, because a pause of the process can cause it.
// After the second in a row, 2 runs are skipped, then 4, and so on up to 64.
type Backoff struct {
	id     atomic.Uint64 // see IDOf
	wasted atomic.Int32  // attempts in a row
	skips  atomic.Int32  // runs that are still to be skipped
}

const maxDoublings = 6

// IDOf returns the end of a script's digest, or of a function's name. A pointer would keep the script
// after SCRIPT FLUSH.
func IDOf(s *script.Script) (id uint64) {
	digest := s.Digest()
	for i := max(len(digest)-8, 0); i < len(digest); i++ {
		id = id<<8 | uint64(digest[i])
	}
	return id
}

// Of returns the state of a script.
func (all *Backoffs) Of(id uint64) *Backoff { return &all[id%uint64(len(all))] }

// Skip reports whether the next run of a script must be a job.
func (b *Backoff) Skip(id uint64) bool {
	return b.skips.Load() > 0 && b.id.Load() == id && b.skips.Add(-1) >= 0
}

// Succeeded records a direct attempt that has committed.
func (b *Backoff) Succeeded(id uint64) {
	if b.wasted.Load() != 0 && b.id.Load() == id {
		b.wasted.Store(0)
	}
}

// Failed records a wasted one.
func (b *Backoff) Failed(id uint64) {
	if b.id.Swap(id) != id {
		b.wasted.Store(0)
		b.skips.Store(0)
	}
	before := b.wasted.Load()
	b.wasted.Store(min(before+1, maxDoublings))
	if before > 0 {
		b.skips.Store(1 << before)
	}
}
