//go:build integration || long

package bus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The router's pulls are held up until a burst has replaced the history of all nodes. Its subscriber
// must stay connected, even if the router changes its subscriptions just before or after the burst.
// The seed determines whether a pull or the change reaches a node first.
func TestBus_ABurstNearASubscriptionKeepsARoutersSubscribers(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, seed, 3, 1)
			c.subscribe(0)
			time.Sleep(2 * lossTimeout) // a node that has just started assumes that all routers pull from it
			c.subscribe(3)
			c.cutLinks(3, 0, 1, 2)
			time.Sleep(2 * pullWait) // wait for the router's last pull to finish
			if _, err := c.publish(0, "before"); err != nil {
				t.Fatalf("Publish: %v", err)
			}
			c.burst(0)
			c.heal()
			c.server(3).Subscribe(wire.KindChannel, "c")
			c.want([]string{"before"}, 3)
		})
	}
}

// A push can wait in the socket of a paused node for any length of time. The node then reports the
// record as new, but the other servers must not deliver it again.
func TestServe_AVeryLatePushIsNotDeliveredTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 1)
		c.subscribe(0, 3)
		r := wire.Record{Position: wire.Position{Stream: 1, Seq: 1}, Messages: []wire.Message{message("once")}}
		push := (&wire.Exchange{Records: []wire.Record{r}}).Append(nil)
		for _, node := range []int{1, 2} {
			if _, _, err := c.servers[node].Serve(t.Context(), push); err != nil {
				t.Fatalf("Serve: %v", err)
			}
			time.Sleep(6 * time.Minute)
		}
		c.want([]string{"once"}, 0, 3)
	})
}
