//go:build unix && long

package faults

import (
	"bytes"
	"context"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// The links are throttled so that each value takes six seconds to reach a follower, which is longer
// than any timeout between nodes. Heartbeats must not queue up behind the value, or the followers
// would start elections.
func TestLargeValue_OnASlowNetworkCausesNoElections(t *testing.T) {
	t.Parallel()
	const (
		values         = 2
		valueBytes     = 12 << 20
		bytesPerSecond = valueBytes / 6
	)
	options := threeNodes
	// Test the binary given by -older, if any, instead of the current build.
	options.Server = *olderServer
	options.Partitions = 4
	options.Args = []string{"--max-value-bytes", "16MiB", "--log-segment-bytes", "64MiB", "--snapshot-log-bytes", "1GiB"}
	c := clustertest.Start(t, options)
	for _, from := range c.Nodes() {
		for _, to := range c.Others(from) {
			c.Link(from, to).Slow(0, bytesPerSecond)
		}
	}
	before := electionsSoFar(t, c)
	cl := c.Client(t)
	value := bytes.Repeat([]byte("v"), valueBytes)
	for range values {
		ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
		_, err := cl.Put(ctx, "large", value)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
	}
	// A busy machine may cause a few elections. If heartbeats were delayed, each value would cause
	// several in every partition.
	if elections := electionsSoFar(t, c) - before; elections > 3*options.Partitions {
		t.Errorf("%d elections occurred while %d values were written, want at most 3 per partition",
			elections, values)
	}
}

// electionsSoFar returns the sum of the partitions' Raft terms, which grows with each election.
func electionsSoFar(t *testing.T, c *clustertest.Cluster) (sum int) {
	t.Helper()
	s, err := c.Status(waitCtx(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range s.Partitions {
		sum += int(p.Term)
	}
	return sum
}
