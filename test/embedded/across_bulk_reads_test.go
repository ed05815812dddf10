//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The read stands in for an MGET of millions of keys: its keys take several megabytes, and each of its
// runs outlasts the request timeout. Other clients write its keys in both partitions. They also create and
// remove unrelated keys, as a full cache does, which casts doubt on the keys that the read found absent.
func TestReadAcross_ABulkReadReservesItsKeysAfterOneConflict(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, withSlowKeys(t), func(c *vegadb.Config) { c.Partitions = 2 })
		router := inprocess.StartRouter(t, cluster.Addrs())
		c := resptest.Dial(t, cluster.Addrs()[0])
		keys := []any{"{a}busy", "{b}busy"}
		for i := range 2000 {
			keys = append(keys, fmt.Sprintf("{b}absent%0500d", i))
		}
		var others strings.Builder
		for i := range 32 {
			fmt.Fprint(&others, " {b}other", i)
		}
		const churn = `EVAL "for _, k in ipairs(KEYS) do redis.call('INCR', k) redis.call('DEL', k) end return 1" 32`
		for _, addr := range append(cluster.Addrs(), router.Addr()) {
			c.Want("+OK", "MSET {a}busy 0 {b}busy 0")
			stop := repeatEachSecond(t, cluster.Addrs()[0], "INCR {a}busy", "INCR {b}busy", churn+others.String())
			slow := newSlowKey("{a}")
			slow.duration = requestTimeout + time.Second
			reader := resptest.Dial(t, addr)
			reader.Send(append([]any{"EXISTS", slow.name}, keys...)...)
			resptest.Check(t, awaitReply(reader), 2)
			if runs := slow.runs.Load(); runs != 2 {
				t.Errorf("the read at %s ran %d times, want 2", addr, runs)
			}
			stop()
		}
	})
}

// repeatEachSecond sends each line on a connection of its own, and fails the test if one returns an
// error. stop waits for the last replies.
func repeatEachSecond(t *testing.T, addr string, lines ...string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, line := range lines {
		c := resptest.Dial(t, addr)
		clients.Go(func() {
			for timeutil.Sleep(ctx, time.Second) {
				c.Send(line)
				if reply := awaitReply(c); !strings.HasPrefix(reply, ":") {
					t.Errorf("%.20s returned %q, want a number", line, reply)
				}
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}
