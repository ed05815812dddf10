package recipes

import (
	"context"
	"fmt"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
)

// AcquireOneOf implements a counting semaphore. It blocks until it has acquired one of the n
// permits of the semaphore identified by key, and waits and fails in the same way as [Acquire]. The
// caller returns the permit with Lock.Release. All callers should pass the same n.
//
// Each permit is a separate lock with its own key, which Lock.Key returns. For example, the key
// "jobs" with n = 2 uses the locks "jobs:{jobs}:permit:0" and "jobs:{jobs}:permit:1". The server
// examines all n permits whenever one is acquired or released.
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
	prefix := keyPrefix(key, "permit")
	permits := make([]string, n)
	for i := range permits {
		permits[i] = prefix + strconv.Itoa(i)
	}
	return newClaim(db, prefix, permits, o).acquire(ctx)
}
