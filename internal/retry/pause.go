package retry

import (
	"math/bits"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// RetryPauses are the pauses after a server has refused a request because a queue is full or it is loading
// data.
var RetryPauses = backoff.Bounds{First: time.Millisecond, Last: 500 * time.Millisecond}

// ElectPauses are the pauses while a partition has no known leader.
var ElectPauses = backoff.Bounds{First: time.Millisecond, Last: 100 * time.Millisecond}

// RefreshPauses are the pauses between requests for the topology while it does not change.
var RefreshPauses = backoff.Bounds{First: time.Millisecond, Last: 100 * time.Millisecond}

// DialPauses are the pauses between attempts to connect to a node.
var DialPauses = backoff.Bounds{First: 5 * time.Millisecond, Last: 2 * time.Second}

// below converts a random number to one below n.
func below(random, n uint64) uint64 {
	high, _ := bits.Mul64(random, n)
	return high
}

// TimeForAnswer returns the time that must be left of a request's timeout for another attempt of a write
// that has certainly not been executed so far. An attempt that the deadline cuts off would turn that
// certainty into an unknown outcome. refusedAfter is how long the last attempt has waited for its refusal.
func TimeForAnswer(timeout, refusedAfter time.Duration) time.Duration {
	return refusedAfter + min(timeout/10, time.Second)
}
