//go:build integration || long

package embedded

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Checking a few hundred streams takes about as much memory as a 1 MiB buffer-limit allows. A blocked
// command must time out even though other clients occupy the buffers. If it retried without pausing
// instead, the simulated clock would never advance, and the test would hang.
func TestXRead_EndsOnTimeWithoutMemoryToCheckItsStreams(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	streams := make([]string, 300)
	for i := range streams {
		streams[i] = fmt.Sprint("s", i)
	}
	settings := func(c *vegadb.Config) {
		c.Partitions = 1
		c.BufferLimit = 1 << 20
		c.OutputLimit = 1 << 20
		c.MaxQueryBytes = 1 << 20
		c.MaxPipelineBytes = 1 << 20
		c.MaxValueBytes = 128 << 10
	}
	for command, id := range map[string]string{"XREAD": "$", "XREADGROUP GROUP g c": ">"} {
		// Testing each of the three nodes covers the leader and the followers.
		for _, route := range []struct{ nodes, at int }{{1, 0}, {3, 0}, {3, 1}, {3, 2}} {
			bubble.Run(t, fmt.Sprintf("%s at node %d of %d", command, route.at+1, route.nodes), func(t *testing.T) {
				var addrs []string
				if route.nodes == 1 {
					addrs = []string{vegadbtest.Start(t, settings).Addr()}
				} else {
					addrs = vegadbtest.StartCluster(t, route.nodes, settings).Addrs()
				}
				admin := resptest.Dial(t, addrs[0])
				for _, stream := range streams {
					admin.Want("+OK", "XGROUP CREATE", stream, "g", "$", "MKSTREAM")
				}
				worker := resptest.Dial(t, addrs[route.at])
				start := time.Now()
				worker.Send(command, "BLOCK", timeout.Milliseconds(), "STREAMS", streams,
					slices.Repeat([]string{id}, len(streams)))
				time.Sleep(timeout / 10)

				// Incomplete requests occupy part of every node's buffers.
				for _, addr := range addrs {
					for range 3 {
						resptest.Dial(t, addr).SendRaw("*2\r\n$4\r\nECHO\r\n$60000\r\n" + strings.Repeat("x", 50000))
					}
				}
				time.Sleep(timeout / 10)
				// This makes the worker check its streams again, although there is nothing to read.
				admin.Want(1, "XGROUP CREATECONSUMER", streams[0], "g", "other")

				if reply := worker.Receive(); reply != "*-1\r\n" {
					t.Errorf("the reply is %q, want null", reply)
				}
				if elapsed := time.Since(start); elapsed > 2*timeout {
					t.Errorf("the reply took %v, want about %v at most", elapsed, timeout)
				}
				worker.Want("+PONG", "PING")
			})
		}
	}
}

// An XREADGROUP that finds nothing runs as a read. If it has many streams or pending entries to
// examine, that read is aborted and restarted as a long read.
func TestXReadGroup_PollsWithMoreWorkThanAShortReadAllows(t *testing.T) {
	t.Parallel()
	streams := make([]string, 1500)
	for i := range streams {
		streams[i] = fmt.Sprint("{same}", i)
	}
	onEveryRoute(t, func(t *testing.T, addr string) {
		c := resptest.Dial(t, addr)
		c.Want("+OK", "FLUSHALL")
		c.Pipelined(func(p *resptest.Pipeline) {
			for _, stream := range streams {
				p.Want("+OK", "XGROUP CREATE", stream, "g", "$", "MKSTREAM")
			}
		})
		ids := slices.Repeat([]string{">"}, len(streams))
		// The first call creates the consumer, so only the later ones can run as reads.
		for range 3 {
			c.Want(resptest.NilArray, "XREADGROUP GROUP g c BLOCK 10 STREAMS", streams, ids)
		}
		c.Do("XADD", streams[1400], "1-1", "field", "new")
		if reply := c.Do("XREADGROUP GROUP g c BLOCK 10 STREAMS", streams, ids); !strings.Contains(reply, "new") {
			t.Errorf("the reply is %q, want the new entry", reply)
		}

		const addEntries = `for i = 1, 12000 do redis.call('XADD', KEYS[1], '*', 'f', 'v') end return 1`
		c.Want(1, "EVAL", addEntries, 1, streams[0])
		c.Do("XREADGROUP GROUP g c STREAMS", streams[0], ">")
		c.Want(resptest.NilArray, "XREADGROUP GROUP g c BLOCK 10 CLAIM 600000 STREAMS", streams[0], ">")
	})
}
