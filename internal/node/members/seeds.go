package members

import (
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/transport"
)

// seedHeadStart is how long the replies of later seeds wait for those of earlier ones.
const seedHeadStart = 200 * time.Millisecond

// seedReply is the result of asking one seed which cluster it belongs to.
type seedReply struct {
	index int // in the list of seeds
	addr  string
	info  *clusterInfo // nil if err is set
	err   error
}

// askSeeds queries all seeds except self concurrently, so that a silent seed does not delay the
// others, and yields one reply for each. Leaving the loop cancels the remaining queries.
//
// The replies that arrive within seedHeadStart are yielded in the order of the list. If the seeds
// belong to different clusters, the list therefore decides which one is found, and not a race.
func askSeeds(ctx context.Context, t *transport.Transport, seeds []string, self string) iter.Seq[seedReply] {
	return func(yield func(seedReply) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var queries sync.WaitGroup
		defer queries.Wait()
		defer cancel()
		arrivals := make(chan seedReply, len(seeds))
		var waiting []int // indexes of the seeds that have not been yielded, in ascending order
		for i, addr := range seeds {
			if addr == self {
				continue
			}
			waiting = append(waiting, i)
			queries.Go(func() {
				info, err := queryCluster(ctx, t, addr)
				arrivals <- seedReply{index: i, addr: addr, info: info, err: err}
			})
		}
		headStart := time.NewTimer(seedHeadStart)
		defer headStart.Stop()
		inOrder := true
		arrived := make([]*seedReply, len(seeds))
		for len(waiting) > 0 {
			next := slices.IndexFunc(waiting, func(i int) bool { return arrived[i] != nil })
			if next == 0 || (next > 0 && !inOrder) {
				if !yield(*arrived[waiting[next]]) {
					return
				}
				waiting = slices.Delete(waiting, next, next+1)
				continue
			}
			select {
			case reply := <-arrivals:
				arrived[reply.index] = &reply
			case <-headStart.C:
				inOrder = false
			}
		}
	}
}
