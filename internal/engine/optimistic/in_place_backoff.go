package optimistic

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/script"
)

// A standalone node first tries to run a script in place, directly on the tables. If the script
// turns out to be unsuitable, for example because it runs too long, that attempt is rolled back and
// the script runs again on the general path, as a job. This file avoids the wasted attempt for
// scripts that keep being rolled back.

// backoffs tracks the scripts whose in-place attempts were rolled back, so that their next runs can
// skip the attempt and start as jobs. It is a fixed-size hash table in which colliding scripts
// overwrite each other. It is safe for concurrent use. A race or a collision costs only time,
// because both paths produce the same result.
type backoffs [251]backoff

// A backoff implements exponential backoff for one script. A single failed attempt is ignored,
// because it can be caused by a pause of the process. After the second consecutive failure, the
// next 2 runs skip the attempt. That number doubles with each further failure, up to 64.
type backoff struct {
	id       atomic.Uint64 // see scriptID
	failures atomic.Int32  // number of consecutive failed attempts
	skips    atomic.Int32  // number of runs left to skip
}

// maxDoublings limits the number of skipped runs to 1<<maxDoublings.
const maxDoublings = 6

// scriptID returns an ID made from the last bytes of a script's digest or a function's name. A
// pointer would also identify the script, but would keep it in memory after SCRIPT FLUSH.
func scriptID(s *script.Script) (id uint64) {
	digest := s.Digest()
	for i := max(len(digest)-8, 0); i < len(digest); i++ {
		id = id<<8 | uint64(digest[i])
	}
	return id
}

// skip reports whether this run of the script must skip the in-place attempt.
func (b *backoff) skip(id uint64) bool {
	return b.skips.Load() > 0 && b.id.Load() == id && b.skips.Add(-1) >= 0
}

// succeeded records a successful in-place attempt.
func (b *backoff) succeeded(id uint64) {
	if b.failures.Load() != 0 && b.id.Load() == id {
		b.failures.Store(0)
	}
}

// failed records an in-place attempt that was rolled back.
func (b *backoff) failed(id uint64) {
	if b.id.Swap(id) != id {
		b.failures.Store(0)
		b.skips.Store(0)
	}
	previous := b.failures.Load()
	b.failures.Store(min(previous+1, maxDoublings))
	if previous > 0 {
		b.skips.Store(1 << previous)
	}
}
