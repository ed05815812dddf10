//go:build integration || long

package embedded

import (
	"bytes"
	"context"
	"io"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests blocking commands and WATCH, which keep state for a client between requests. They
// must behave the same whether the client is connected to the leader, a follower or a router.

// everyPort returns the addresses of a single node, and of the client ports and a router of a
// two-node cluster. The cluster has one partition, so one of the client ports belongs to the leader
// and the other to a follower.
func everyPort(t *testing.T) map[string]string {
	cluster := vegadbtest.StartCluster(t, 2, func(cfg *vegadb.Config) { cfg.Partitions = 1 })
	return map[string]string{
		"single node":        vegadbtest.Start(t).Addr(),
		"first client port":  cluster.Nodes()[0].Addr(),
		"second client port": cluster.Nodes()[1].Addr(),
		"router":             inprocess.StartRouter(t, cluster.Addrs()).Addr(),
	}
}

var blockedField = regexp.MustCompile(`blocked_clients:(\d+)`)

// blockedClients returns the value of the blocked_clients field of INFO.
func blockedClients(c *resptest.Client) string {
	return blockedField.FindStringSubmatch(c.Words("INFO clients"))[1]
}

func TestBlockedClients_CountsEachClientOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				waiting := dialRESP3(t, addr)
				other := dialRESP3(t, addr)
				waiting.Send("BLPOP q 0")
				awaitBlockedClients(t, other, "1")
				// Each iteration gives the blocked request more time to reach the leader.
				for range 20 {
					other.WantWords("OK", "SET unrelated 1")
					if n := blockedClients(other); n != "1" {
						t.Fatalf("blocked_clients = %s, want 1", n)
					}
				}
				other.WantWords("1", "RPUSH q x")
				waiting.WantMessages("q x")
				awaitBlockedClients(t, other, "0")
			})
		}
	})
}

// ioredis closes a BullMQ worker by half-closing its connection, and would raise an error for any
// reply that arrived afterwards.
func TestBZPopMin_GetsNoReplyAfterTheClientHasClosedItsSide(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				worker := dialRESP3(t, addr)
				other := dialRESP3(t, addr)
				worker.SendAll("BZPOPMIN jobs 0", "SET later 1")
				awaitBlockedClients(t, other, "1")
				worker.Conn.(interface{ CloseWrite() error }).CloseWrite()
				if rest, err := io.ReadAll(worker); len(rest) > 0 || err != nil {
					t.Errorf("after closing its side, the client read %q, %v; want EOF", rest, err)
				}
				// The abandoned pop must not take a new job, and the command queued behind it must
				// not run.
				other.WantWords("1", "ZADD jobs 1 job")
				other.WantWords("1", "ZREM jobs job")
				other.WantWords("0", "EXISTS later")
			})
		}
	})
}

func TestWatch_NoticesAKeyThatWasCreatedAndDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				c := dialRESP3(t, addr)
				other := dialRESP3(t, addr)
				for _, queued := range []string{"SET {w}result 1", `EVAL "return redis.status_reply('OK')" 1 {w}result`} {
					// Each entry maps the key that is created and deleted to the reply to EXEC,
					// where nil means that the transaction was aborted.
					for changed, want := range map[string]string{"{w}watched": "nil", "{w}unwatched": "OK"} {
						c.WantWords("OK", "WATCH {w}watched")
						other.WantWords("OK", "SET "+changed+" 1")
						other.WantWords("1", "DEL "+changed)
						c.WantWords("OK", "MULTI")
						c.WantWords("QUEUED", queued)
						c.WantWords(want, "EXEC")
					}
				}
			})
		}
	})
}

// The leader reserves an element for a client of another node while that client's pop is still in
// transit. A later client on the leader must not take the element.
func TestBLPop_OnTheLeaderDoesNotTakeAnEarlierClientsElement(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		// Only the leader executes EXISTS. The other nodes reply with a redirection.
		leader := slices.IndexFunc(cluster.RedisClusterAddrs(), func(addr string) bool {
			return dialRESP3(t, addr).Words("EXISTS q") == "0"
		})
		addr := cluster.Nodes()[leader].Addr()
		pusher := dialRESP3(t, addr)
		second := dialRESP3(t, addr)
		third := dialRESP3(t, addr)
		otherNode := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		// Imitate another node's client, which waits for an element but never sends the pop.
		await := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandReads | wire.CommandAwait}
		await.Body = wire.AppendCommand(nil, 2, bytes.Fields([]byte("BLPOP q 0")))
		// A request that carries a session ID keeps its element reserved for longer.
		await.Flags = wire.FlagSession
		await.Sequence = 1
		await.Session[15] = 1
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var reply wire.Response
		done := make(chan error)
		go func() { done <- nodeclient.Of(otherNode).Forward(ctx, 0, &await, &reply) }()
		time.Sleep(50 * time.Millisecond) // let the request join the wait queue
		pusher.WantWords("2", "RPUSH q a b")
		if err := <-done; err != nil || reply.Status != wire.OK {
			t.Fatalf("the waiting request returned the error %v and the status %v, want OK", err, reply.Status)
		}
		// Of the two elements, one is reserved. The second client can take one, but the third must
		// block.
		second.WantWords("q a", "BLPOP q 0")
		third.Send("BLPOP q 0")
		time.Sleep(time.Millisecond) // simulated time
		pusher.WantWords("1", "LLEN q")
	})
}

func awaitBlockedClients(t *testing.T, c *resptest.Client, want string) {
	t.Helper()
	soon(t, want, func() string { return blockedClients(c) })
}
