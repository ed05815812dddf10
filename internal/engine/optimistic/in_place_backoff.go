package optimistic

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/script"
)

// backoffs remembers the scripts whose attempts in place were undone, so that their next runs become jobs at
// once. It is a hash table without chains, and is safe for concurrent use. A race or a collision only costs time,
// because both paths give the same result.
type backoffs [251]backoff

// backoff is an exponential backoff for one script. One undone attempt has no effect, because a pause of the
// process can cause it. After the second in a row, the next 2 runs skip the attempt, then 4, and so on up to 64.
type backoff struct {
	id     atomic.Uint64 // see scriptID
	wasted atomic.Int32  // counts the undone attempts in a row
	skips  atomic.Int32  // runs that are still to be skipped
}

const maxDoublings = 6

// scriptID returns the last bytes of a script's digest, or of a function's name. A pointer would identify the
// script, too, but would keep it in memory after SCRIPT FLUSH.
func scriptID(s *script.Script) (id uint64) {
	digest := s.Digest()
	for i := max(len(digest)-8, 0); i < len(digest); i++ {
		id = id<<8 | uint64(digest[i])
	}
	return id
}

// skip reports whether the next run of a script must be a job.
func (b *backoff) skip(id uint64) bool {
	return b.skips.Load() > 0 && b.id.Load() == id && b.skips.Add(-1) >= 0
}

// succeeded records an attempt in place that has ended well.
func (b *backoff) succeeded(id uint64) {
	if b.wasted.Load() != 0 && b.id.Load() == id {
		b.wasted.Store(0)
	}
}

// failed records an attempt in place that was undone.
func (b *backoff) failed(id uint64) {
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
