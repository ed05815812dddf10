//go:build integration || long

package embedded

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// onMachines provides three machines on a simulated network and clock. m.adjust edits each node's
// configuration before it starts, m.form starts the nodes and waits for the cluster to settle, and
// addrOf(i) is the address of node i.

// runCounter is a log destination that counts the lines containing "script ran".
type runCounter struct{ atomic.Int64 }

func (c *runCounter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("script ran")) {
		c.Add(1)
	}
	return len(line), nil
}

// A script that writes to several partitions sends each partition's leader a timestamped batch of
// writes. The leader rejects a batch whose timestamp is more than 250 ms behind its own clock, and
// the script then has to run again. The time that a large batch spends in transit must not be
// mistaken for clock skew.
func TestAcrossPartitions_ALargeScriptRunsOnceOverASlowLink(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var runs runCounter
		m.adjust = func(_ int, c *vegadb.Config) {
			c.Partitions = 3
			c.Replicas = 1 // so that the slow link cannot trigger an election
			c.MaxValueBytes = 4 << 20
			c.LogSegmentBytes = 32 << 20
			c.Logger = slog.New(slog.NewTextHandler(&runs, nil))
		}
		m.form()
		conn := resptest.Dial(t, addrOf(0))
		conn.Want("+OK", "MSET", "a", "", "b", "", "c", "") // one key in each partition

		const valueBytes = 2 << 20 // takes half a second to send on this link
		m.network.SetDefault(simnet.Path{Latency: time.Millisecond, Bandwidth: 4 << 20})
		const script = `local value = string.rep('x', ARGV[1])
			for _, key in ipairs(KEYS) do redis.call('SET', key, value) end
			redis.log(redis.LOG_WARNING, 'script ran')
			return #KEYS`
		started := time.Now()
		// Want takes the expected reply first. The script returns the number of keys.
		conn.Want(3, "EVAL", script, "3", "a", "b", "c", fmt.Sprint(valueBytes))

		// Verify the premise: the transfer took longer than the permitted clock skew.
		if took := time.Since(started); took < 500*time.Millisecond {
			t.Errorf("the script took %v, want at least 500ms for the transfer", took)
		}
		if got := runs.Load(); got != 1 {
			t.Errorf("the script ran %d times, want once", got)
		}
		for _, key := range []string{"a", "b", "c"} {
			conn.Want(valueBytes, "STRLEN", key)
		}
	})
}
