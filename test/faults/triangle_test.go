//go:build unix && long

package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// availability summarizes how well a cluster served its clients during a period.
type availability struct {
	sent, succeeded int
	longestGap      time.Duration // longest time without a reply from some partition
}

func (s availability) String() string {
	return fmt.Sprintf("%d of %d requests succeeded (%.2f %%); the longest outage of a partition was %v",
		s.succeeded, s.sent, 100*float64(s.succeeded)/float64(s.sent), s.longestGap.Round(time.Millisecond))
}

// keyPerPartition returns one key for each partition.
func keyPerPartition(c *clustertest.Cluster, partitions int) []string {
	keys := make([]string, partitions)
	for i, found := 0, 0; found < partitions; i++ {
		key := fmt.Sprint("triangle-", i)
		if p := c.PartitionOf(key); keys[p] == "" {
			keys[p] = key
			found++
		}
	}
	return keys
}

// maxOutage is the longest acceptable outage of a partition. It is generous enough for a busy
// machine.
const maxOutage = 20 * time.Second

// measureAvailability runs one client per key until ctx is done. Each client alternates between
// writes and reads, with a timeout of one second per request. A client that has not succeeded by
// then continues for up to maxOutage, so that a short measurement still includes a whole failover.
func measureAvailability(ctx context.Context, cl *client.Client, keys []string) availability {
	var mu sync.Mutex
	var total availability
	var clients sync.WaitGroup
	for _, key := range keys {
		clients.Go(func() {
			sent := 0
			succeeded := 0
			gap := time.Duration(0)
			last := time.Now()
			for i := 0; ctx.Err() == nil || (succeeded == 0 && time.Since(last) <= maxOutage); i++ {
				// Let the last request finish, so that the end of the measurement does not count as
				// a failure.
				requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
				err := error(nil)
				if i%2 == 0 {
					_, err = cl.Put(requestCtx, key, []byte("value"))
				} else {
					_, err = cl.Get(requestCtx, key)
				}
				cancel()
				now := time.Now()
				if sent++; err == nil {
					succeeded++
					gap = max(gap, now.Sub(last))
					last = now
				}
			}
			mu.Lock()
			defer mu.Unlock()
			total.sent += sent
			total.succeeded += succeeded
			total.longestGap = max(total.longestGap, gap, time.Since(last))
		})
	}
	clients.Wait()
	return total
}

// The test measures availability while two of three nodes cannot reach each other but both can
// reach the third. For comparison, the last case isolates a leader completely.
func TestTriangle_ServiceInAPartialTriangleIsMeasured(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, threeNodes)
	cl := c.Client(t)
	// The cluster has eight partitions by default. Each is a shard of the keys with its own Raft
	// leader, so one key per partition reveals an outage of any of them.
	keys := keyPerPartition(c, 8)
	duration := 600 * time.Millisecond
	if *lasting > 0 {
		duration = *lasting
	}
	// Each case lists the pairs of nodes to disconnect. The first case, with none, is the baseline.
	// The nodes are numbered relative to the leader of partition 0, which is node 0. By default, it
	// leads the other partitions too.
	for _, cut := range [][][2]int{nil, {{0, 1}}, {{0, 2}}, {{1, 2}}, {{0, 1}, {0, 2}}} {
		if err := c.WaitSettled(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		leader, err := c.Leader(waitCtx(t), 0)
		if err != nil {
			t.Fatal(err)
		}
		for i, pair := range cut {
			cut[i] = [2]int{(leader.Number+pair[0]-1)%3 + 1, (leader.Number+pair[1]-1)%3 + 1}
		}
		for _, key := range keys {
			mustPut(t, cl, key, "before")
		}
		forEachLink := func(do func(from, to int) error) {
			for _, pair := range cut {
				if err := errors.Join(do(pair[0], pair[1]), do(pair[1], pair[0])); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.Event("blocking the links %v", cut)
		ctx, cancel := context.WithTimeout(t.Context(), duration)
		forEachLink(c.Network.Block)
		got := measureAvailability(ctx, cl, keys)
		cancel()
		forEachLink(c.Network.Unblock)
		t.Logf("links %v blocked for %v: %v", cut, duration, got)
		if got.longestGap > maxOutage {
			t.Errorf("links %v blocked: the cluster was unavailable for too long: %v", cut, got)
		}
		if len(cut) > 1 && got.longestGap < 200*time.Millisecond {
			// An isolated node remains the leader for a while but cannot commit, so there must be a
			// visible outage.
			t.Errorf("links %v blocked: clients saw no outage, so the block had no effect", cut)
		}
	}
}
