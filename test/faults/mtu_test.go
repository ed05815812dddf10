//go:build unix && long

package faults

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A wrong MTU somewhere: heartbeats pass, entries do not.
func TestMTU_NodeWhoseLargePacketsVanishGetsNoLeadershipBack(t *testing.T) {
	t.Parallel()
	const largest, valueBytes = 4 << 10, 16 << 10
	options := three
	options.Server = *older
	c := clustertest.Start(t, options)
	bad := c.Node(1)
	began := time.Now()
	for _, to := range c.Others(bad) {
		c.Link(bad, to).Swallow(largest)
	}
	c.Event("large packets of %s vanish", bad)
	cl := c.Client(t)
	value := bytes.Repeat([]byte("v"), valueBytes)
	round := func() (longest time.Duration) {
		for i := range 4 * options.Nodes * 8 {
			ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
			began := time.Now()
			_, err := cl.Put(ctx, fmt.Sprint("key-", i), value)
			cancel()
			if err != nil {
				c.Event("put: %v", err) // by then another node should lead the partition
			}
			longest = max(longest, time.Since(began))
		}
		return longest
	}
	c.Event("the first writes took up to %v", round())
	id, err := bad.ID()
	if err != nil {
		t.Fatal(err)
	}
	leads := func() (n int) {
		s, err := c.Status(within(t))
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range s.Partitions {
			if p.Leader == id {
				n++
			}
		}
		return n
	}
	lost := func() error {
		if n := leads(); n > 0 {
			round() // only a write shows a leader that it cannot commit
			return fmt.Errorf("it leads %d partitions", n)
		}
		return nil
	}
	if err := clustertest.Poll(within(t), lost); err != nil {
		t.Fatal(err)
	}
	// Leaderships are handed to the preferred nodes within three seconds, if those want them. The node needs 3 s to notice the fault, and then
	// wants none for 10 s, the next time for 20 s, and so on. On a busy machine it may also win an election, once.
	allowed := func() (n int) {
		for left, pause := time.Since(began), 10*time.Second; left > 0; left, pause = left-3*time.Second-pause, 2*pause {
			n++
		}
		return n
	}
	for won, end := 0, time.Now().Add(6*time.Second); time.Now().Before(end); {
		longest := round()
		n := leads()
		if n == 0 {
			continue
		}
		c.Event("it leads %d partitions again, and a write took %v", n, longest)
		if won++; won > allowed() {
			t.Fatal("it gets partitions back again and again")
		}
		end = time.Now().Add(12 * time.Second)
		if err := clustertest.Poll(within(t), lost); err != nil {
			t.Fatal(err)
		}
	}
}
