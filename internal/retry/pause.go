package retry

import (
	"math/bits"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// This file defines how long the client waits between retries. Each delay starts at First and
// doubles after every attempt until it reaches Last. Retries also apply random jitter, so that many
// clients do not retry at the same moment.

// RetryPauses bounds the backoff after a server rejects a request because a queue is full or the
// server is still loading data.
var RetryPauses = backoff.Bounds{First: time.Millisecond, Last: 500 * time.Millisecond}

// ElectPauses bounds the backoff while a partition (a shard with its own Raft group) has no known
// leader, as during an election.
var ElectPauses = backoff.Bounds{First: time.Millisecond, Last: 100 * time.Millisecond}

// RefreshPauses bounds the backoff between requests for the topology, which lists each partition's
// nodes and leader, while they keep returning the same result.
var RefreshPauses = backoff.Bounds{First: time.Millisecond, Last: 100 * time.Millisecond}

// DialPauses bounds the backoff between attempts to connect to a node.
var DialPauses = backoff.Bounds{First: 5 * time.Millisecond, Last: 2 * time.Second}

// scaleRandom maps a uniformly distributed random number to the range [0, n).
func scaleRandom(random, n uint64) uint64 {
	// The high word of the product is random*n / 2^64, which is less than n.
	high, _ := bits.Mul64(random, n)
	return high
}

// TimeForReply returns how much of a request's timeout must remain for the client to retry a write
// that has definitely not been executed. If the deadline interrupted the retry, a definite failure
// would turn into an unknown outcome, so it is better to give up early. The argument rejectedAfter
// is how long the previous attempt waited before it was rejected.
//
// For example, with a timeout of 5 s and a previous attempt that was rejected after 200 ms, the
// client retries only if 700 ms remain.
func TimeForReply(timeout, rejectedAfter time.Duration) time.Duration {
	return rejectedAfter + min(timeout/10, time.Second)
}
