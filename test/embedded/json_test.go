//go:build integration || long

package embedded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that large JSON documents, which are stored as several records, stay correct
// across restarts, imports and replication.
//
// bubble.Test runs a test on a simulated clock and network. startThreeNodes(t, n) starts three
// nodes whose keys are divided into n partitions, each replicated by its own Raft group.
// wantReplies runs a list of exchanges, each a command and its expected reply: an int for an
// integer, a []any for an array, or a string that starts with "+" for a status or "-" for an error.

// largeJSON returns a quoted document with a number n, an array l of 3000 elements (zeros and a
// final 1), an object o with the members m0 to m499, each holding its own number, and a string s of
// 3000 characters.
func largeJSON() string {
	var members []string
	for i := range 500 {
		members = append(members, fmt.Sprintf(`"m%d":%d`, i, i))
	}
	return fmt.Sprintf(`'{"n":0,"l":[%s1],"o":{%s},"s":"%s"}'`,
		strings.Repeat("0,", 2999), strings.Join(members, ","), strings.Repeat("s", 3000))
}

// jsonScript returns an EVAL command that modifies each kind of record in the document. It
// increments o.m7, deletes o.m8, removes the first two elements of l, and appends one character to
// s, whose new length it returns. If loops is large, the server rolls back these changes and runs
// the script again on copies.
func jsonScript(loops int) string {
	return fmt.Sprintf(`EVAL "redis.call('JSON.NUMINCRBY', KEYS[1], '$..m7', 1) `+
		`redis.call('JSON.MERGE', KEYS[1], '$.o', '{\"m8\":null}') `+
		`redis.call('JSON.DEL', KEYS[1], '$.l[0,1]') for i = 1, %d do end `+
		`return redis.call('JSON.STRAPPEND', KEYS[1], '.s', '\"!\"')" 1 k`, loops)
}

// The test starts a node three times on the same directory. The first run writes the documents, the
// second recovers them from the log and saves a snapshot, and the third recovers them from that
// snapshot.
func TestJSON_SurvivesRestartsFromTheLogAndFromASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		writes := []exchange{
			{"JSON.SET k $ " + largeJSON(), "+OK"},
			{jsonScript(1), 3001},
			{jsonScript(500_000), 3002},
		}
		var reads []exchange
		for i := range 4 { // some of these keys are in a different partition from k
			moved := fmt.Sprint("moved", i)
			writes = append(writes,
				exchange{fmt.Sprint("COPY k copy", i), 1},
				exchange{fmt.Sprintf("RENAME copy%d %s", i, moved), "+OK"},
				exchange{fmt.Sprintf("JSON.MSET k $.n 1 %s $.l[0] 5", moved), "+OK"},
				// The last path must not see the member that the same command adds, even during log
				// replay.
				exchange{fmt.Sprintf("JSON.MSET %s $.new {} k $.n 1 %[1]s $.new.a 1", moved), "+OK"},
				exchange{fmt.Sprintf("JSON.SET emptied%d $ [1]", i), "+OK"},
				exchange{fmt.Sprintf("JSON.DEL emptied%d $[0]", i), 1},
				exchange{fmt.Sprintf("JSON.MSET %s $.l[1] 6 absent $.a 1", moved),
					"-ERR new objects must be created at the root"})
			reads = append(reads,
				// The two scripts removed four elements, so the final 1 is at index 2995 and there
				// is no index 2996. They also raised m7 to 9 and deleted m8. l[1] is still 0,
				// because the failed JSON.MSET changed nothing.
				exchange{"JSON.RESP " + moved + " $.l[0,1,2995,2996]", []any{5, 0, 1}},
				exchange{"JSON.RESP " + moved + ` "$.o['m7','m8','m499']"`, []any{9, 499}},
				exchange{"JSON.STRLEN " + moved + " s", 3002},
				exchange{"JSON.OBJLEN " + moved + " new", 0},
				exchange{fmt.Sprint("EXISTS emptied", i), 0})
		}
		save := []exchange{{"SAVE", "+OK"}}
		for _, steps := range [][]exchange{writes, append(reads, save...), reads} {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Partitions = false, dir, 8 })
			wantReplies(resptest.Dial(t, node.Addr()), append(steps, exchange{"JSON.RESP k $..n", []any{1}}))
			if err := node.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestJSON_IsImportedFromAnRDBFile(t *testing.T) {
	t.Parallel()
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	v := rdb.JSON([]byte(strings.Trim(largeJSON(), "'")))
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = ""
	cfg.DataDir = t.TempDir()
	cfg.Import = filepath.Join(t.TempDir(), "dump.rdb")
	cfg.LogSegmentBytes = 8 << 20
	cfg.MaxValueBytes = 1 << 20
	err := errors.Join(w.Add(0, []byte("k"), 0, rdb.Dump(&v)), w.Close())
	if err = errors.Join(err, os.WriteFile(cfg.Import, file.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	node, err := vegadb.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close(context.Background())
	wantReplies(resptest.Dial(t, node.Addr()), []exchange{
		{"JSON.RESP k $..m499", []any{499}}, {"JSON.ARRLEN k l", 3000},
	})
}

func TestJSON_WorksAtEveryClientPortOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := startThreeNodes(t, 3).Nodes()
		wantReplies(resptest.Dial(t, nodes[0].Addr()), []exchange{{"JSON.SET k $ " + largeJSON(), "+OK"}})
		for i, node := range nodes {
			wantReplies(resptest.Dial(t, node.Addr()), []exchange{
				{jsonScript(1), 3001 + i},
				// Each iteration removes two elements and appends one.
				{"JSON.ARRAPPEND k l 2", 2999 - i},
				{`JSON.RESP k "$.o['m7','m8']"`, []any{8 + i}},
				{fmt.Sprintf("JSON.MSET a $ [] b $ [] c $ [] k $.n %d", i), "+OK"},
				{"JSON.MSET k $.n 9 a $ 1 absent $.a 1", "-ERR new objects must be created at the root"},
				// The failed JSON.MSET must have changed neither k nor a.
				{"JSON.RESP k n", i},
				{"JSON.ARRLEN a", 0},
			})
		}
	})
}
