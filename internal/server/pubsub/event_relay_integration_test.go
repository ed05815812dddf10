//go:build integration || long

package pubsub

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestEventRelay_DeliversEveryEventInOrderWithoutALoss(t *testing.T) {
	for i := range uint64(suite.Size(5, 300)) {
		seed := suite.Seed(t) + i
		synctest.Test(t, func(t *testing.T) {
			c := newEventCluster(t, seed, "K$")
			rng := rand.New(rand.NewPCG(seed, 2))
			c.setMaxDelay(time.Duration(rng.IntN(100)) * time.Millisecond)
			subscriber := c.subscribe(c.router, Pattern, "__keyspace@*")
			emit := func(count, keyBytes int) {
				for range count {
					c.emit(fmt.Sprintf("%0*d", keyBytes, rng.IntN(20)))
				}
			}
			splitAt := rng.IntN(12)
			for step := range 12 {
				switch rng.IntN(5) {
				case 0:
					emit(400, 8000) // more than the feeds hold for a reader that is not behind
				case 1:
					c.leaders[rng.IntN(2)].Store(rng.Int32N(2))
				case 2:
					c.lostReplies.Store(1)
				case 3:
					c.nodes[0].AllChanged()
					c.nodes[1].AllChanged()
				case 4:
					c.setLetters("")
					emit(5, 1)
					c.setLetters("K$")
				}
				emit(20, 1)
				if step == splitAt {
					split, err := c.slots.Load().Split(ring.Slots/8, 2)
					if err != nil {
						t.Fatal(err)
					}
					c.slots.Store(split)
					emit(20, 1)
					c.knownSlots.Store(split)
				}
				time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
			}
			c.setLetters("")
			time.Sleep(2 * lossTimeout)
			got := subscriber.events()
			for key, want := range c.want {
				if !slices.Equal(got[key], want) {
					t.Fatalf("seed %d: key %.9q has the events %v, want %v", seed, key, got[key], want)
				}
			}
			for _, node := range c.nodes {
				if size := node.feeds.bytes.Load(); size > 4*maxFeedBytes {
					t.Errorf("seed %d: the feeds still use %d bytes after the router has caught up", seed, size)
				}
			}
		})
	}
}
