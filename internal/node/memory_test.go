//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// A leader with free memory must reject writes that would put a follower far above its memory
// limit, and accept them again once the follower has free memory.
//
// The test runs three in-process nodes that each replicate every partition, with a simulated clock
// and network (bubble). Only node 1 has a memory limit. A follower cannot reject committed entries,
// so it reports that it is full and relies on the leaders to stop writing.
func TestMemoryLimit_LeaderRespectsTheLimitsOfItsFollowers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit = 16 << 20
		c := startPeers(t, 3, wal.EverySec)
		c.awaitConverged(3)
		c.nodes[1].set.Limiter.Usage.SetLimit(limit)
		value := strings.Repeat("x", 4000)
		var rejected, accepted []string
		// submit proposes a log entry on the leader of key's partition, without retrying, and waits
		// for the result.
		submit := func(key string, entry []byte) error {
			n := c.leader(c.partitionOf(key))
			o := newOutcome()
			if _, err := n.set.Writer.Submit(n.set.Partition([]byte(key)), n.Now(), entry, o); err != nil {
				return err
			}
			return <-o.done
		}
		put := func(key string) error {
			return submit(key, command.AppendPut(command.Begin(nil), []byte(key), []byte(value), command.PutOp{}))
		}
		// Only node 1 has a limit. Write through the other leaders until they have rejected 100
		// writes on its behalf.
		for i := 0; len(rejected) < 100; i++ {
			key := fmt.Sprint(i)
			if c.nodes[1].set.Reader.Leads(c.nodes[1].set.Partition([]byte(key))) {
				// The leader's own limit is enforced by the server, which this test bypasses.
				continue
			}
			switch err := put(key); {
			case errors.Is(err, memory.ErrLimit):
				rejected = append(rejected, key)
			case err == nil:
				accepted = append(accepted, key)
			}
			if used := c.nodes[1].set.Limiter.Usage.Used(); used > 2*limit {
				t.Fatalf("the follower uses %d bytes, want at most twice its limit of %d", used, limit)
			}
		}
		// Deletes free memory, so they must be accepted even though the follower is full.
		for _, key := range accepted {
			suite.Eventually(t, "a delete is accepted at the limit", func() bool {
				return submit(key, command.AppendDelete(command.Begin(nil), []byte(key), command.DeleteOp{})) == nil
			})
		}
		suite.Eventually(t, "writes are accepted again", func() bool { return put(rejected[0]) == nil })
	})
}
