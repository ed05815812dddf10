//go:build integration || long

package embedded

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// pushClient is a connection that keeps replies and push messages apart. Both are lists of words.
type pushClient struct {
	t      *testing.T
	conn   *realredis.Conn
	pushes []string // that have arrived before a reply, and were not taken yet
}

// dialRESP3 connects and sends commands that must answer OK.
func dialRESP3(t *testing.T, addr string, setup ...string) *pushClient {
	t.Helper()
	c := &pushClient{t: t, conn: realredis.Dial(t, addr, "HELLO 3")}
	for _, line := range setup {
		c.expect(line, "OK")
	}
	return c
}

func wordsOf(reply string) string { return strings.Join(realredis.Words(reply), " ") }

// ask sends an inline command and returns its reply.
func (c *pushClient) ask(line string) string {
	c.conn.Send(line)
	for {
		reply := c.conn.Receive()
		if reply[0] != '>' {
			return wordsOf(reply)
		}
		c.pushes = append(c.pushes, wordsOf(reply))
	}
}

func (c *pushClient) expect(line, want string) {
	c.t.Helper()
	if got := c.ask(line); got != want {
		c.t.Fatalf("%s: %q, want %q", line, got, want)
	}
}

// until waits for a message, and returns those before it.
func (c *pushClient) until(want string) (before []string) {
	c.t.Helper()
	for !slices.Contains(c.pushes, want) {
		push := c.conn.Receive()
		if strings.HasPrefix(push, "lost: ") {
			c.t.Fatalf("no %q after %q: %s", want, c.pushes, push)
		}
		c.pushes = append(c.pushes, wordsOf(push))
	}
	i := slices.Index(c.pushes, want)
	before = c.pushes[:i:i]
	c.pushes = c.pushes[i+1:]
	return before
}

// next checks that these are the next messages.
func (c *pushClient) next(want ...string) {
	c.t.Helper()
	for _, push := range want {
		if before := c.until(push); len(before) > 0 {
			c.t.Fatalf("%q before %q", before, push)
		}
	}
}

// startUnreplicated starts two nodes that each lead two partitions, and have no replica of the others.
func startUnreplicated(t *testing.T) *vegadb.DevCluster {
	t.Helper()
	cluster := vegadbtest.StartCluster(t, 1, func(cfg *vegadb.Config) { cfg.Replicas = 1 })
	if _, err := cluster.Add(); err != nil {
		t.Fatal(err)
	}
	db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
	suite.EventuallySucceeds(t, func() error {
		var status wire.ClusterStatus
		reply, err := db.Admin(t.Context(), []byte(`{"op":"status"}`))
		if err == nil {
			err = json.Unmarshal(reply, &status)
		}
		unsettled := func(n wire.NodeStatus) bool { return n.Leads != 2 || n.Replicas != 2 }
		if err != nil || len(status.Nodes) != 2 || slices.ContainsFunc(status.Nodes, unsettled) {
			return fmt.Errorf("%+v: %v", status.Nodes, err)
		}
		return nil
	})
	return cluster
}
