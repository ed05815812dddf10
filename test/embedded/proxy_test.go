//go:build integration || long

package embedded

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// plainClient speaks RESP and knows nothing of clusters.
type plainClient struct {
	t testing.TB
	net.Conn
	in *bufio.Reader
}

func dialPlain(t testing.TB, addr string) *plainClient {
	t.Helper()
	c, err := bubble.Dial(t, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	return &plainClient{t, c, bufio.NewReader(c)}
}

// ask sends an inline command and returns the first line of the reply, and the elements of an array.
func (c *plainClient) ask(command string) (reply string, elements []string) {
	c.t.Helper()
	if _, err := fmt.Fprint(c, command, "\r\n"); err != nil {
		c.t.Fatal(err)
	}
	line := func() string {
		text, err := c.in.ReadString('\n')
		if err != nil {
			c.t.Fatalf("reading the reply to %s failed: %v", command, err)
		}
		return strings.TrimSuffix(text, "\r\n")
	}
	reply = line()
	var n int
	switch reply[0] {
	case '$':
		if reply != "$-1" {
			reply = line()
		}
	case '*':
		fmt.Sscan(reply[1:], &n)
		for range n {
			if head := line(); head[0] == '$' && head != "$-1" {
				elements = append(elements, line())
			} else {
				elements = append(elements, head)
			}
		}
	}
	return reply, elements
}

// startThreeNodes starts a cluster with this number of partitions.
func startThreeNodes(t *testing.T, partitions int) *vegadb.DevCluster {
	t.Helper()
	return vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = partitions })
}

func TestClientPort_EveryNodeAnswersForTheWholeCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 6)
		var clients []*plainClient
		for _, node := range cluster.Nodes() {
			clients = append(clients, dialPlain(t, node.Addr()))
		}
		const keys = 60
		for i := range keys {
			if reply, _ := clients[i%3].ask(fmt.Sprintf("SET key%d %d", i, i)); reply != "+OK" {
				t.Fatalf("SET key%d at node %d: %s", i, i%3+1, reply)
			}
		}
		for n, c := range clients {
			for i := range keys {
				if reply, _ := c.ask(fmt.Sprintf("GET key%d", i)); reply != fmt.Sprint(i) {
					t.Fatalf("GET key%d at node %d: %s", i, n+1, reply)
				}
			}
			if reply, _ := c.ask("DBSIZE"); reply != fmt.Sprintf(":%d", keys) {
				t.Errorf("DBSIZE at node %d: %s", n+1, reply)
			}
			if _, all := c.ask("KEYS *"); len(all) != keys {
				t.Errorf("KEYS at node %d: %d keys", n+1, len(all))
			}
			if _, values := c.ask("MGET key1 key2 key3 none"); !slices.Equal(values, []string{"1", "2", "3", "$-1"}) {
				t.Errorf("MGET at node %d: %q", n+1, values)
			}
		}

		// A request that comes while its partition has no leader waits for the next one.
		if err := cluster.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		for i := range keys {
			if reply, _ := clients[0].ask(fmt.Sprintf("GET key%d", i)); reply != fmt.Sprint(i) {
				t.Fatalf("GET key%d without node 3: %s", i, reply)
			}
		}
		if reply, _ := clients[1].ask("FLUSHALL"); reply != "+OK" {
			t.Errorf("FLUSHALL: %s", reply)
		}
		if reply, _ := clients[0].ask("DBSIZE"); reply != ":0" {
			t.Errorf("DBSIZE after FLUSHALL: %s", reply)
		}
		checkScanByType(t, cluster.Nodes()[0])
	})
}

// checkScanByType checks SCAN with TYPE at a node in an empty cluster.
func checkScanByType(t *testing.T, node *vegadb.Node) {
	t.Helper()
	plain := openRedis(t, &redis.Options{Addr: node.Addr()})
	plain.Set(t.Context(), "k", "v", 0)
	plain.HSet(t.Context(), "h", "f", "v")
	for kind, want := range map[string]string{"string": "k", "hash": "h", "list": ""} {
		found := ""
		for key := range plain.ScanType(t.Context(), 0, "", 1000, kind).Iterator().Vals(t.Context()) {
			found += key
		}
		if found != want {
			t.Errorf("SCAN with TYPE %s finds %q, want %q", kind, found, want)
		}
	}
}
