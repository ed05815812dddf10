//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// onMachines provides three machines on a simulated network and clock. m.adjust edits each node's
// configuration before it starts, m.form starts the nodes and waits for the cluster to settle, and
// addrOf(i) is the address of node i. m.kill(i) crashes node i, and m.launch(i) restarts it with
// its data. m.startRouter starts a router, a server that only forwards requests, at routerAddr.
//
// resptest.Dial runs any setup commands that follow the address. c.SendAll sends a pipeline, and
// c.WantNext checks its replies in order, where a trailing "..." matches a prefix. "VEGA
// CONSISTENCY local" makes a node read its own replica instead of asking the leader.

// If a command in a transaction exceeds the limit on value size or on reply size, the whole
// transaction must be aborted. The test sends such transactions through every node and a router,
// and then checks that no replica has applied any part of them, not even one that has restarted and
// replayed its log.
func TestExec_LimitAbortsTheTransactionOnEveryReplica(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) {
			c.MaxValueBytes = 64 << 10
			c.OutputLimit = 128 << 10
		}
		m.form()
		m.startRouter()
		value := strings.Repeat("v", 60_000)
		push := "RPUSH {b}list " + value
		resptest.Dial(t, addrOf(0), push, push, push, "SET {b}string "+value, "SET a 1")

		for _, address := range []string{addrOf(0), addrOf(1), addrOf(2), routerAddr} {
			c := resptest.Dial(t, address)
			// Three values make a reply of 180 kB, which exceeds OutputLimit. APPEND would grow the
			// string beyond MaxValueBytes.
			for _, rejected := range []string{
				"LRANGE {b}list 0 -1", "LPOP {b}list 3", "MGET {b}string {b}string {b}string",
				"APPEND {b}string " + value, `EVAL "redis.pcall('LPOP', KEYS[1], 3)" 1 {b}list`,
			} {
				// The key a is in another partition.
				for _, deletion := range []string{"DEL {b}list {b}string", "DEL {b}list a"} {
					c.SendAll("MULTI", "INCR {b}count", rejected, deletion, "EXEC")
					c.WantNext("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "-EXECABORT...")
				}
			}
			// In a pipeline, by contrast, a rejected command does not affect the others.
			c.SendAll("SET {b}other 1", "LPOP {b}list 3", "DEL {b}other")
			c.WantNext("+OK", "-ERR the values exceed output-limit...", 1)
		}

		resptest.Dial(t, addrOf(0), "SET {b}done 1")
		m.kill(0)
		if err := m.launch(0); err != nil { // it replays the rejected entries
			t.Fatal(err)
		}
		m.awaitReady(0)
		for i := range m.nodes {
			c := resptest.Dial(t, addrOf(i), "VEGA CONSISTENCY local")
			suite.Eventually(t, "the replica has caught up", func() bool { return c.Int("EXISTS {b}done") == 1 })
			c.SendAll("LLEN {b}list", "STRLEN {b}string", "GET {b}count", "GET a")
			// The list, the string and a are unchanged, and the counter was never created.
			c.WantNext(3, len(value), nil, "1")
		}
	})
}

// CONFIG SET raises max-value-bytes on every node, for connections that are already open, and beyond
// the size for which the logs were set up. A node that restarts with its old limit keeps the values.
func TestMaxValueBytes_CanBeRaisedWithoutARestart(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) {
			c.MaxValueBytes = 64 << 10
			c.LogSegmentBytes = 4 << 20
		}
		m.form()
		const size = 3 << 20
		lastBit := fmt.Sprintf("SETBIT bits %d 1", 8*size-1)
		c := resptest.Dial(t, addrOf(1), "SETRANGE text 65535 x")
		for _, rejected := range []string{lastBit, "APPEND text x", "SETRANGE text 65536 x"} {
			if got := c.Do(rejected); !strings.Contains(got, "max-value-bytes") {
				t.Errorf("%s returned %q, want an error that names max-value-bytes", rejected, got)
			}
		}
		resptest.Dial(t, addrOf(2), "CONFIG SET max-value-bytes 3MiB")
		c.Want(0, lastBit)
		c.Want("+OK", "SET", "text", strings.Repeat("v", size))

		m.kill(0)
		if err := m.launch(0); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(0)
		local := resptest.Dial(t, addrOf(0), "VEGA CONSISTENCY local")
		suite.Eventually(t, "the restarted node has both values", func() bool {
			return local.Int("STRLEN text") == size && local.Int("STRLEN bits") == size
		})
	})
}

// A standalone node must also log the larger writes, including those of a connected Go client.
func TestMaxValueBytes_CanBeRaisedOnAStandaloneNode(t *testing.T) {
	n := vegadbtest.Start(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = t.TempDir()
		c.LogSegmentBytes = 4 << 20
		c.MaxValueBytes = 64 << 10
	})
	db := inprocess.Open(t, client.Options{Addresses: []string{n.Addr()}})
	value := make([]byte, 3<<20)
	if _, err := db.Put(t.Context(), "k", value); err == nil || !strings.Contains(err.Error(), "max-value-bytes") {
		t.Errorf("Put() of a value above the limit = %v, want an error that names max-value-bytes", err)
	}
	resptest.Dial(t, n.Addr(), "CONFIG SET max-value-bytes 3MiB")
	if _, err := db.Put(t.Context(), "k", value); err != nil {
		t.Errorf("Put() after raising the limit = %v, want success", err)
	}
}
