//go:build integration || long

package embedded

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that the server reads large requests into pooled buffers: it must allocate little
// memory, and reusing a buffer must never corrupt another request. The tests use real sockets,
// because only then does the event loop use the pool.

func allocatedBytes() int {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.TotalAlloc)
}

// This test cannot run in parallel with others, because it measures the allocations of the whole
// process.
func TestLargeValues_CreateLittleGarbage(t *testing.T) {
	const size = 200_000
	set := []byte(resptest.Command("SET key", make([]byte, size)))
	// check verifies that a SET allocates at most allowed bytes, on average.
	check := func(name string, allowed int, addrs ...string) {
		var clients []*resptest.Client
		for _, addr := range addrs {
			clients = append(clients, resptest.Dial(t, addr))
		}
		// Take the best of several rounds, because the pool needs a few requests to warm up and
		// background work also allocates.
		const rounds, writes = 8, 12
		minAllocated := size * 100
		for range rounds {
			before := allocatedBytes()
			for i := range writes {
				c := clients[i%len(clients)]
				c.Write(set)
				c.WantNext("+OK")
			}
			minAllocated = min(minAllocated, (allocatedBytes()-before)/writes)
			if minAllocated <= allowed {
				return
			}
		}
		t.Errorf("%s: a SET of %d bytes allocated %d bytes, want at most %d", name, size, minAllocated, allowed)
	}
	check("in memory", size/4, vegadbtest.Start(t).Addr())
	check("with a log", size/4, vegadbtest.Start(t, durable(t.TempDir(), "never")).Addr())
	// Each of the three replicas keeps a copy in its Raft log. On a slow machine, heartbeats
	// allocate a little more.
	check("three nodes", 5*size, startThreeNodes(t, 1).Addrs()...)
}

// Each client announces a 1 MiB value but sends only 40 KiB of it. The server must not allocate the
// announced size up front.
func TestLargeValues_AnAnnouncedSizeAllocatesNothing(t *testing.T) {
	const announced, sent, connections = 1 << 20, 40 << 10, 40
	node := vegadbtest.Start(t)
	// The PING precedes the incomplete SET, so its reply shows that the server has started reading.
	start := fmt.Appendf(nil, "PING\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s", announced, make([]byte, sent))
	before := allocatedBytes()
	for range connections {
		c := resptest.Dial(t, node.Addr())
		c.Write(start)
		c.WantNext("+PONG")
	}
	if got := (allocatedBytes() - before) / connections; got > announced/3 {
		t.Errorf("a connection that sent %d of %d announced bytes made the server allocate %d bytes, want "+
			"at most a third of the announced size", sent, announced, got)
	}
}

// With the invariants build tag, buffers are overwritten when they are returned to the pool, which
// makes this test much stricter.
func TestLargeValues_NeverShowTheBytesOfAnotherRequest(t *testing.T) {
	t.Parallel()
	const rounds = 4
	longTimeout := func(c *vegadb.Config) {
		c.Partitions = 2
		c.ProxyTimeout = time.Minute
	}
	nodes := vegadbtest.StartCluster(t, 3, longTimeout).Addrs()
	addrs := append(nodes,
		inprocess.StartRouter(t, nodes, func(r *config.Router) { r.RequestTimeout = time.Minute }).Addr(),
		vegadbtest.Start(t, durable(t.TempDir(), "never"), longTimeout).Addr())
	var clients sync.WaitGroup
	for id := range 2 * len(addrs) {
		c := resptest.Dial(t, addrs[id/2])
		clients.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(id)))
			for round := range rounds {
				pipeline, want := largePipeline(random, fmt.Sprint("client", id))
				c.Timeout = 2 * time.Minute
				// Send concurrently, because the server may stop reading until its replies are
				// consumed.
				go c.SendRaw(pipeline)
				for i := range want {
					if got := c.Receive(); got != want[i] {
						t.Errorf("client %d, round %d: reply %d is %.200q, want %.200q", id, round, i, got, want[i])
						return
					}
				}
			}
		})
	}
	clients.Wait()
}

// largePipeline returns a pipeline that writes values of about 2 to 256 KiB in several ways and
// reads them back, along with the expected replies. Each value repeats a word that is unique to it,
// so that foreign bytes are detected.
func largePipeline(random *rand.Rand, key string) (pipeline string, replies []string) {
	add := func(reply string, command ...string) {
		pipeline += resptest.Command(command)
		replies = append(replies, reply)
	}
	for range 4 {
		word := fmt.Appendf(nil, "%s:%d,", key, random.Uint32())
		value := string(bytes.Repeat(word, (2<<10<<random.IntN(8)+random.IntN(2<<10))/len(word)))
		bulk := resptest.Bulk(value)
		switch random.IntN(5) {
		case 0:
			add("+OK\r\n", "SET", key, value, "EX", "1000")
		case 1:
			add("+OK\r\n", "MSET", key, value, key+":a", value, key+":b", "small")
		case 2:
			add("+OK\r\n", "MULTI")
			add("+QUEUED\r\n", "SET", key, value)
			add("+QUEUED\r\n", "GET", key)
			add(resptest.Array("+OK\r\n", bulk), "EXEC")
		case 3:
			add(bulk, "EVAL", "redis.call('SET', KEYS[1], ARGV[1]) return ARGV[1]", "1", key, value)
		case 4:
			add("+OK\r\n", "SET", key, value)
			add(":1\r\n", "RPUSH", key+":list", value)
			add(bulk, "LPOP", key+":list")
		}
		add(bulk, "GET", key)
	}
	return pipeline, replies
}
