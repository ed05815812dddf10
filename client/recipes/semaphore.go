package recipes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
)

// AcquireOneOf implements a counting semaphore. It blocks until it has acquired one of the n
// permits of the semaphore identified by key, or until ctx is done. The caller returns the permit
// with Lock.Release.
//
// Each permit is a separate lock with its own key, which Lock.Key returns. For example, the key
// "jobs" with n = 3 uses the locks "{jobs}:0", "{jobs}:1" and "{jobs}:2".
//
// At most n callers hold a permit at a time. However, a holder that is paused for longer than o.TTL
// loses its permit, and may keep working briefly before it notices. Lock.Token, which increases
// with each new holder, lets a resource reject such late writes. Tokens are comparable only between
// holders of the same permit.
//
// AcquireOneOf returns an error that matches [client.ErrInvalidArgument] if n is less than 1.
func AcquireOneOf(ctx context.Context, db *client.Client, key string, n int, o Options) (*Lock, error) {
	if n < 1 {
		return nil, fmt.Errorf("recipes: a semaphore needs at least one permit, got %d: %w",
			n, client.ErrInvalidArgument)
	}
	// The hash tag keeps all the permits in one partition.
	prefix := "{" + key + "}:"
	keys := make([]string, n)
	// Try the permits in random order, so that callers do not all compete for the first one.
	for i, permit := range rand.Perm(n) {
		keys[i] = prefix + strconv.Itoa(permit)
	}
	// acquire tries each key in turn. If all are taken, it watches prefix until one is released.
	return acquire(ctx, db, keys, prefix, o)
}
