//go:build integration || long

package embedded

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func TestSwapDB_SurvivesRestarts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		const before, after = "one", "zero"
		for round := range 3 {
			node := vegadbtest.Start(t, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, dir })
			c := dialPlain(t, node.Addr())
			requests := []string{"GET k", "SELECT 1", "GET k", "DBSIZE"}
			want := []string{before, "+OK", after, ":2"}
			switch round {
			case 0:
				requests = append([]string{"SET k zero", "SET more x", "SELECT 1", "SET k one", "SWAPDB 0 1", "SELECT 0"}, requests...)
				want = append([]string{"+OK", "+OK", "+OK", "+OK", "+OK", "+OK"}, want...)
			case 1: // from the log; the next round begins with the snapshot
				requests = append(requests, "SAVE")
				want = append(want, "+OK")
			}
			for i, request := range requests {
				if reply, _ := c.ask(request); reply != want[i] {
					t.Errorf("round %d: %s: %s, want %s", round, request, reply, want[i])
				}
			}
			if err := node.Close(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestSwapDB_WorksInAClusterWithOnePartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := cluster.Nodes()
		one := dialPlain(t, nodes[0].Addr())
		other := dialPlain(t, nodes[1].Addr())
		db := inprocess.Open(t, client.Options{Addresses: []string{nodes[2].Addr()}})
		var replies []string
		for _, step := range []struct {
			c       *plainClient
			request string
		}{
			{one, "SET k zero"}, {one, "SELECT 1"}, {one, "SET k one"}, {other, "WATCH k"}, {one, "SWAPDB 0 1"},
			{other, "GET k"}, {one, "GET k"}, {other, "MULTI"}, {other, "PING"}, {other, "EXEC"},
			{dialPlain(t, nodes[0].RedisClusterAddr()), "SWAPDB 0 1"},
		} {
			reply, _ := step.c.ask(step.request)
			replies = append(replies, reply)
		}
		want := []string{"+OK", "+OK", "+OK", "+OK", "+OK", "one", "zero", "+OK", "+QUEUED", "*-1", "-ERR SWAPDB is not allowed in cluster mode"}
		if !slices.Equal(replies, want) {
			t.Errorf("%q\nwant %q", replies, want)
		}
		if value, err := db.Get(ctx, "k"); err != nil || string(value) != "one" {
			t.Errorf("the Go client gets %q, %v", value, err)
		}
	})
}

func TestSwapDB_ExchangesTheDatabasesOfAllPartitionsOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := dialPlain(t, startThreeNodes(t, 6).Nodes()[0].Addr())
		for _, step := range [][2]string{
			{"MSET a 1 b 2 c 3", "+OK"}, {"SWAPDB 0 1", "+OK"}, {"EXISTS a b c", ":0"}, {"SELECT 1", "+OK"}, {"EXISTS a b c", ":3"},
		} {
			if reply, _ := c.ask(step[0]); reply != step[1] {
				t.Fatalf("%s = %s, want %s", step[0], reply, step[1])
			}
		}
	})
}
