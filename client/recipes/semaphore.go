package recipes

import (
	"context"
	"math/rand/v2"
	"strconv"

	"github.com/prakashpandey/vegadb/client"
)

// AcquireOneOf waits for one of n places at key: a semaphore. At most n programs have a place at
// the same time, with the same exception as for a lock: see the package comment. A place is a lock,
// and its token is that of the place: Key tells which one it is.
func AcquireOneOf(ctx context.Context, db *client.Client, key string, n int, o Options) (*Lock, error) {
	prefix := "{" + key + "}:" // so that all places are in one partition
	keys := make([]string, n)
	for i, place := range rand.Perm(n) {
		keys[i] = prefix + strconv.Itoa(place)
	}
	return acquire(ctx, db, keys, prefix, o)
}
