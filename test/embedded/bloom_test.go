//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group.

// exchange is a command and its expected reply: an int for an integer, a []any for an array, or a
// string that starts with "+" for a status or "-" for an error.
type exchange struct {
	command string
	want    any
}

func wantReplies(c *resptest.Client, steps []exchange) {
	c.T.Helper()
	for _, step := range steps {
		c.Want(step.want, step.command)
	}
}

// The test starts a node three times on the same directory. The first run creates Bloom filters,
// the second recovers them from the log and saves a snapshot, and the third recovers them from that
// snapshot. Each run also checks that an oversized filter is rejected.
func TestBloom_SurvivesRestartsFromTheLogAndFromASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		writes := []exchange{
			// Three items exceed the capacity of 2, so the filter has to grow.
			{"BF.INSERT k CAPACITY 2 ERROR 0.0001 ITEMS a b c", []any{1, 1, 1}},
			{`EVAL "return redis.call('BF.ADD', KEYS[1], 'scripted')" 1 k`, 1},
		}
		var reads []exchange
		for i := range 4 { // some of these keys are in a different partition from k
			writes = append(writes,
				exchange{fmt.Sprint("COPY k copy", i), 1},
				exchange{fmt.Sprintf("RENAME copy%d moved%d", i, i), "+OK"})
			reads = append(reads,
				exchange{fmt.Sprintf("BF.MEXISTS moved%d a c scripted other", i), []any{1, 1, 1, 0}})
		}
		save := []exchange{{"SAVE", "+OK"}}
		for _, steps := range [][]exchange{writes, append(reads, save...), reads} {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Partitions = false, dir, 8 })
			wantReplies(resptest.Dial(t, node.Addr()), append(steps, exchange{
				"BF.RESERVE large 0.01 1000000", "-ERR the filter would be larger than max-value-bytes",
			}))
			if err := node.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Each node in turn adds two items to the same filter, and must see the items that were added
// through the other nodes.
func TestBloom_WorksAtEveryClientPortOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := startThreeNodes(t, 3).Nodes()
		for i, node := range nodes {
			wantReplies(resptest.Dial(t, node.Addr()), []exchange{
				{fmt.Sprint("BF.ADD k item", i), 1},
				{fmt.Sprintf(`EVAL "return redis.call('BF.ADD', KEYS[1], ARGV[1])" 1 k other%d`, i), 1},
				{"BF.MEXISTS k item0 other0 none", []any{1, 1, 0}},
				// Each of the i+1 nodes so far has added two items.
				{"BF.CARD k", 2*i + 2},
			})
		}
	})
}
