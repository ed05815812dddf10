package client

import (
	"cmp"
	"context"
	"sync"
)

// maxGatherCalls is the maximum number of calls that Gather runs concurrently.
const maxGatherCalls = 128

// Gather calls fn for each item, running up to 128 calls concurrently, and returns the results in
// the same order as the items. Because a [Client] combines concurrent requests into a single
// network write, Gather serves as a pipeline for any kind of call:
//
//	users, err := client.Gather(ctx, ids, func(ctx context.Context, id string) (map[string]string, error) {
//		return c.Hash("user:" + id).All(ctx)
//	})
//
// Gather always waits for all calls to finish. If any of them fail, it returns the error for the
// earliest failed item, along with the results of the other calls.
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
