//go:build unix && (integration || long)

package faults

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Several event loops apply pipelines in parallel, whereas a restart applies the log in order. Each
// acknowledged push must still be at the position that it returned, and each transfer must be whole.
func TestKill_KeepsTheOrderOfConcurrentPipelines(t *testing.T) {
	const clients, lists = 8, 3
	n := startOneNode(t, clustertest.Options{
		Standalone: true, Partitions: 1, Fsync: "everysec", Args: []string{"--io-threads", "4"},
	})
	seeds := seededRand(t)
	for round := range suite.Size(3, 30) {
		key := func(list int) string { return fmt.Sprint("list", round, "-", list) }
		var acknowledged [clients][]push
		var pipelines atomic.Int64
		var all sync.WaitGroup
		for i := range clients {
			c := resptest.Dial(t, n.Addr)
			random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
			all.Go(func() {
				for connected := true; connected; pipelines.Add(1) {
					var pushes []push
					for range 1 + random.IntN(12) {
						pushes = append(pushes, push{key: key(random.IntN(lists)), element: fmt.Sprint(random.Uint64())})
					}
					done := sendPushes(c, pushes)
					acknowledged[i] = append(acknowledged[i], done...)
					connected = len(done) == len(pushes)
				}
			})
		}
		suite.Eventually(t, "the clients are running", func() bool { return pipelines.Load() > 500 })
		resptest.Dial(t, n.Addr).Want("+OK", "SAVE")
		n.Kill()
		all.Wait()
		if err := n.Start(waitCtx(t)); err != nil {
			t.Fatal(err)
		}

		c := resptest.Dial(t, n.Addr)
		elements := map[string][]string{}
		for list := range lists {
			elements[key(list)] = resptest.Strings(c.Do("LRANGE", key(list), 0, -1))
		}
		for _, p := range slices.Concat(acknowledged[:]...) {
			if list := elements[p.key]; p.length < 1 || p.length > len(list) || list[p.length-1] != p.element {
				t.Fatalf("the push %+v is at position %d of %d", p, slices.Index(list, p.element)+1, len(list))
			}
		}
		c.WantWords("-"+c.Words("GET to"), "GET from")
	}
}

// A push is an RPUSH together with its reply.
type push struct {
	key, element string
	length       int
}

// sendPushes sends pushes and a transfer as one pipeline, and returns the pushes that were acknowledged.
func sendPushes(c *resptest.Client, pushes []push) []push {
	lines := []string{"MULTI", "DECR from", "INCR to", "EXEC"}
	ahead := len(lines)
	for _, p := range pushes {
		lines = append(lines, "RPUSH "+p.key+" "+p.element)
	}
	c.SendRaw(resptest.Commands(lines...))
	for i := -ahead; i < len(pushes); i++ {
		reply, err := c.TryReceive()
		if err != nil {
			return pushes[:max(i, 0)]
		}
		if i >= 0 {
			pushes[i].length, _ = strconv.Atoi(strings.Trim(reply, ":\r\n")) // an error counts as 0
		}
	}
	return pushes
}
