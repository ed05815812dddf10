package recipes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
)

// AcquireOneOf implements a counting semaphore. It blocks until it has acquired one of the n
// permits of the semaphore identified by key, or until ctx is done. At most n callers hold a permit
// at a time, subject to the caveat about paused holders in the package documentation.
//
// Each permit is a separate lock with its own key, which Lock.Key returns. The fencing token
// applies to that permit only.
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
	return acquire(ctx, db, keys, prefix, o)
}
