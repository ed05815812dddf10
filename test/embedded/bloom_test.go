//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// wantReplies sends each request, and compares the first line of its reply and the elements.
func wantReplies(t *testing.T, c *plainClient, steps [][2]string) {
	t.Helper()
	for _, step := range steps {
		reply, elements := c.ask(step[0])
		if got := strings.Join(append([]string{reply}, elements...), " "); got != step[1] {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}
}

func TestBloom_SurvivesRestartsFromTheLogAndFromASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		writes := [][2]string{
			{"BF.INSERT k CAPACITY 2 ERROR 0.0001 ITEMS a b c", "*3 :1 :1 :1"},
			{`EVAL "return redis.call('BF.ADD', KEYS[1], 'scripted')" 1 k`, ":1"},
		}
		var reads [][2]string
		for i := range 4 { // some of these keys are in other partitions than k
			writes = append(writes,
				[2]string{fmt.Sprint("COPY k copy", i), ":1"},
				[2]string{fmt.Sprintf("RENAME copy%d moved%d", i, i), "+OK"})
			reads = append(reads,
				[2]string{fmt.Sprintf("BF.MEXISTS moved%d a c scripted other", i), "*4 :1 :1 :1 :0"})
		}
		save := [][2]string{{"SAVE", "+OK"}}
		for _, steps := range [][][2]string{writes, append(reads, save...), reads} {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Partitions = false, dir, 8 })
			wantReplies(t, dialPlain(t, node.Addr()), append(steps, [2]string{
				"BF.RESERVE large 0.01 1000000", "-ERR the filter would be larger than max-value-bytes",
			}))
			if err := node.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestBloom_WorksAtEveryClientPortOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := startThreeNodes(t, 3).Nodes()
		for i, node := range nodes {
			wantReplies(t, dialPlain(t, node.Addr()), [][2]string{
				{fmt.Sprint("BF.ADD k item", i), ":1"},
				{fmt.Sprintf(`EVAL "return redis.call('BF.ADD', KEYS[1], ARGV[1])" 1 k other%d`, i), ":1"},
				{"BF.MEXISTS k item0 other0 none", "*3 :1 :1 :0"},
				{"BF.CARD k", fmt.Sprint(":", 2*i+2)},
			})
		}
	})
}
