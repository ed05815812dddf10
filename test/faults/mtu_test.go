//go:build unix && long

package faults

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// With a misconfigured MTU, a node's heartbeats arrive but its large log entries do not. The node
// looks healthy, yet it cannot commit as a leader. It must give up leadership and try to regain it
// at increasing intervals.
func TestMTU_NodeThatLosesLargePacketsBacksOffFromLeadership(t *testing.T) {
	t.Parallel()
	// A preferred leader that is willing to lead regains its partitions within this time.
	const handBackTime = 3 * time.Second

	f := startMTUFixture(t)
	f.writeLargeValues()
	f.awaitNoLeadership()

	// Count how often the node becomes a leader again. Each time extends the observation.
	comebacks := 0
	watchUntil := time.Now().Add(2 * handBackTime)
	for time.Now().Before(watchUntil) {
		f.writeLargeValues()
		led := f.partitionsLed()
		if led == 0 {
			continue
		}
		f.cluster.Event("the node leads %d partitions again", led)
		comebacks++
		// The node may regain leadership once after each completed backoff. The current backoff is
		// counted too, to allow for an election that the node may win on a busy machine.
		elapsed := time.Since(f.began)
		if allowed := backoffsWithin(elapsed); comebacks > allowed {
			t.Fatalf("the node regained leadership %d times in %v, want at most %d", comebacks, elapsed, allowed)
		}
		watchUntil = time.Now().Add(4 * handBackTime)
		f.awaitNoLeadership()
	}
}

// backoffsWithin returns how many backoff periods a node can have started in the elapsed time.
// After each failure as a leader, the node declines to lead for twice as long as before.
func backoffsWithin(elapsed time.Duration) (count int) {
	const (
		timeToNotice = 3 * time.Second // for a leader to detect that it cannot commit
		firstBackoff = 10 * time.Second
	)
	for backoff := firstBackoff; elapsed > 0; backoff *= 2 {
		elapsed -= timeToNotice + backoff
		count++
	}
	return count
}

// largestPacket is the size above which the faulty node's packets are dropped.
const largestPacket = 4 << 10

// mtuFixture is a cluster of three nodes, one of which cannot send large packets.
type mtuFixture struct {
	t       *testing.T
	cluster *clustertest.Cluster
	client  *client.Client
	nodeID  string // the faulty node's ID
	began   time.Time
}

func startMTUFixture(t *testing.T) *mtuFixture {
	options := threeNodes
	// Test the binary given by -older, if any, instead of the current build.
	options.Server = *olderServer
	c := clustertest.Start(t, options)
	faulty := c.Node(1)
	id, err := faulty.ID()
	if err != nil {
		t.Fatal(err)
	}
	for _, peer := range c.Others(faulty) {
		c.Link(faulty, peer).StallAbove(largestPacket)
	}
	c.Event("dropping large packets from %s", faulty)
	return &mtuFixture{t: t, cluster: c, nodeID: id, began: time.Now(), client: c.Client(t)}
}

// writeLargeValues writes to all partitions. A leader discovers that it cannot commit only by
// attempting a write, so some writes are expected to fail.
func (f *mtuFixture) writeLargeValues() {
	const keys = 96
	value := bytes.Repeat([]byte("v"), 4*largestPacket)
	for i := range keys {
		if _, err := f.client.Put(waitCtx(f.t), fmt.Sprint("key-", i), value); err != nil {
			f.cluster.Event("put: %v", err)
		}
	}
}

// partitionsLed returns the number of partitions that the faulty node leads.
func (f *mtuFixture) partitionsLed() (led int) {
	status, err := f.cluster.Status(waitCtx(f.t))
	if err != nil {
		f.t.Fatal(err)
	}
	for _, p := range status.Partitions {
		if p.Leader == f.nodeID {
			led++
		}
	}
	return led
}

// awaitNoLeadership writes until the faulty node leads no partition.
func (f *mtuFixture) awaitNoLeadership() {
	f.t.Helper()
	err := clustertest.Poll(waitCtx(f.t), func() error {
		led := f.partitionsLed()
		if led == 0 {
			return nil
		}
		f.writeLargeValues()
		return fmt.Errorf("the faulty node still leads %d partitions", led)
	})
	if err != nil {
		f.t.Fatal(err)
	}
}
