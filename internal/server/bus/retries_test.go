package bus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Node 0 answers a retry, but knows the commit only from a snapshot. The followers hold its messages,
// and send them after takeoverTime.
func TestAwait_ARetryWaitsForMessagesThatOnlyOtherNodesHold(t *testing.T) {
	for _, age := range []time.Duration{0, 2 * newcomerTime} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1, 6, 1)
			c.subscribe(3, 6)
			c.start(0)
			time.Sleep(age)
			c.apply(0, 7, wire.Announcement{Token: 1 << 20}, "first", 1, 2)
			c.apply(0, 8, wire.Announcement{Token: 2 << 20}, "second", 1, 2)
			if _, err := Wait(t.Context(), func(done Done) { c.server(0).Await(0, done) }); err != nil {
				t.Fatalf("Await after %v: %v", age, err)
			}
			if err := c.server(4).Fence(t.Context()); err != nil {
				t.Fatalf("Fence: %v", err)
			}
			if _, err := c.publish(4, "third"); err != nil {
				t.Fatalf("Publish: %v", err)
			}
			c.want([]string{"first", "second", "third"}, 3, 6)
		})
	}
}

func TestAwait_ARetryWaitsOnlyBrieflyForASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 0)
		c.cutLinks(2, 0, 1)
		// Without subscribers, only a node that has just started asks the others.
		for _, limit := range []time.Duration{lagTimeout + 3*tickInterval, 0} {
			began := time.Now()
			_, err := Wait(t.Context(), func(done Done) { c.server(0).Await(0, done) })
			if took := time.Since(began); err != nil || took > limit {
				t.Errorf("Await returned %v after %v, want success within %v", err, took, limit)
			}
			time.Sleep(newcomerTime)
		}
	})
}
