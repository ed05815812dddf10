//go:build integration || long

package embedded

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests backpressure in the proxy, the part of a node or router that forwards requests to
// other nodes. If a client pipelines large reads and is slow to read the replies, the proxy must
// stop forwarding that client's requests until it catches up, and must continue to serve other
// clients.

// The replies to each pipeline in this file add up to buffer-limit, which is twice output-limit. A
// proxy that tried to buffer them all would have to drop some or close the connection.
const (
	largeValueBytes = 128 << 10
	largeKeys       = 6
	pipelineRounds  = 64
)

func useSmallBuffers(c *config.Server) {
	c.BufferLimit = 8 << 20
	c.OutputLimit = 4 << 20
	c.MaxValueBytes = 1 << 20
}

// startWithLargeValues starts three nodes and a router, and returns the addresses of one node and
// of the router. The value of each key large0, large1, and so on, consists of the key's digit
// repeated.
func startWithLargeValues(t *testing.T) (node, router string) {
	cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) {
		c.Partitions = 4
		// An LRU policy makes the followers forward their reads.
		c.Eviction = "allkeys-lru"
		c.MemoryLimit = 1 << 30
		useSmallBuffers(&c.Settings)
	})
	node = cluster.Addrs()[0]
	router = inprocess.StartRouter(t, cluster.Addrs(), func(r *config.Router) {
		useSmallBuffers(&r.Front)
		r.MaxRequests = 2 * pipelineRounds
	}).Addr()
	conn := resptest.Dial(t, node)
	for i := range largeKeys {
		conn.Do("SET", fmt.Sprint("large", i), largeValue(i))
		conn.Do("HSET", fmt.Sprint("hash", i), "field", largeValue(i))
	}
	return node, router
}

func largeValue(i int) string { return strings.Repeat(strconv.Itoa(i%largeKeys), largeValueBytes) }

// sendAfterSmallReads first sends small reads, so that the proxy widens the connection's window of
// in-flight requests. It then sends template pipelineRounds times, without reading the replies. In
// template, semicolons separate commands and "#" stands for the number of a key.
func sendAfterSmallReads(conn *resptest.Client, template string) {
	conn.Pipeline(slices.Repeat([][]string{{"GET", "small"}}, pipelineRounds*2))
	var lines []string
	for i := range pipelineRounds {
		lines = append(lines, strings.Split(strings.ReplaceAll(template, "#", strconv.Itoa(i%largeKeys)), ";")...)
	}
	conn.SendAll(lines...)
}

var errorReply = regexp.MustCompile(`^(-|lost)`)

func TestProxy_SlowsDownAPipelineWhoseClientDoesNotRead(t *testing.T) {
	t.Parallel()
	forms := []string{
		"GET large#",
		"HGETALL hash#",
		"MGET large# a b c",
		"INCR {large#}n;GET large#",
		`EVAL "return redis.call('GET', KEYS[1])" 1 large#`,
		"MULTI;GET large#;EXEC",
		"GETEX large# PERSIST",
	}
	bubble.Test(t, func(t *testing.T) {
		node, router := startWithLargeValues(t)
		for _, addr := range []string{node, router} {
			for n, form := range forms {
				conn := resptest.Dial(t, addr)
				sendAfterSmallReads(conn, form)
				time.Sleep(100 * time.Millisecond)
				// In the first case, the client stalls for longer than the request timeout.
				if n == 0 {
					time.Sleep(requestTimeout)
				}
				if got := resptest.Dial(t, addr).Do("GET", "large1"); !strings.Contains(got, largeValue(1)) {
					t.Fatalf("%s at %s: another client got %.100q, want the value", form, addr, got)
				}
				for i := range pipelineRounds {
					var reply string
					// Read one reply per command in the form. The last one must contain the value.
					for range strings.Count(form, ";") + 1 {
						if reply = awaitReply(conn); errorReply.MatchString(reply) {
							break
						}
					}
					if !strings.Contains(reply, largeValue(i)) {
						t.Fatalf("%s at %s: round %d got %.200q, want the value", form, addr, i, reply)
					}
				}
			}
		}
	})
}

// Each GET is followed by an APPEND of "x" to the same key, so the number of x's in a reply shows
// how many of the writes ran before the read.
func TestProxy_WritesDoNotOvertakeAReadThatWaitsForTheClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, router := startWithLargeValues(t)
		conn := resptest.Dial(t, router)
		sendAfterSmallReads(conn, "GET large#;APPEND large# x")
		time.Sleep(time.Second)
		for i := range pipelineRounds {
			// The reads cycle through the keys, so read i follows i/largeKeys appends to its key.
			if got, want := strings.Count(conn.Receive(), "x"), i/largeKeys; got != want {
				t.Fatalf("read %d saw %d writes, want %d", i, got, want)
			}
			conn.Receive()
		}
	})
}

// Together, the stalled clients' pipelines contain more requests than max-requests. The router must
// still serve other clients, and must shut down cleanly although those requests are never executed.
func TestProxy_ServesOthersWhileClientsNeverRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, router := startWithLargeValues(t)
		for range 3 {
			sendAfterSmallReads(resptest.Dial(t, router), "GET large#")
			time.Sleep(time.Second)
		}
		if got := resptest.Dial(t, router).Do("INCR", "n"); got != ":1\r\n" {
			t.Errorf("INCR from another client = %q, want 1", got)
		}
	})
}

func TestProxy_ReturnsLargeValuesToANativeClientAfterSmallOnes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, router := startWithLargeValues(t)
		c := inprocess.Open(t, client.Options{Addresses: []string{router}, Connections: 1})
		for range 4 * pipelineRounds {
			c.Get(t.Context(), "small")
		}
		var readers sync.WaitGroup
		for i := range pipelineRounds {
			readers.Go(func() {
				value, err := c.Get(t.Context(), fmt.Sprint("large", i%largeKeys))
				if err != nil || string(value) != largeValue(i) {
					t.Errorf("read %d returned %d bytes and the error %v, want the value", i, len(value), err)
				}
			})
		}
		readers.Wait()
	})
}
