package client

import (
	"cmp"
	"context"
	"sync"
)

// maxGatherCalls is the maximum number of calls that Gather makes at the same time.
const maxGatherCalls = 128

// Gather calls fn for each item, many at the same time, and returns the results in the order of the
// items. The client sends the requests of all goroutines together, so this is its pipeline, for
// calls of every kind:
//
//	users, err := client.Gather(ctx, ids, func(ctx context.Context, id string) (map[string]string, error) {
//		return c.Hash("user:" + id).All(ctx)
//	})
//
// It returns when all calls have ended. If some have failed, it returns the first error in the
// order of the items, and the results of the others.
func Gather[I, R any](ctx context.Context, items []I, fn func(ctx context.Context, item I) (R, error)) ([]R, error) {
	results := make([]R, len(items))
	errs := make([]error, len(items))
	next := make(chan int)
	var wg sync.WaitGroup
	for range min(maxGatherCalls, len(items)) {
		wg.Go(func() {
			for i := range next {
				results[i], errs[i] = fn(ctx, items[i])
			}
		})
	}
	for i := range items {
		next <- i
	}
	close(next)
	wg.Wait()
	return results, cmp.Or(errs...)
}
