package embedded

import (
	"io"
	"regexp"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/verify/bubble"
	"github.com/prakashpandey/vegadb/internal/verify/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// everyPort returns a single node, and the client ports and a router of a cluster with one partition.
// So one of the client ports is that of the leader.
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

func (c *pushClient) blockedClients() string {
	return blockedField.FindStringSubmatch(c.ask("INFO clients"))[1]
}

func TestBlockedClients_CountsEachClientOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				waiting, other := dialRESP3(t, addr), dialRESP3(t, addr)
				waiting.conn.Send("BLPOP q 0")
				soon(t, "1", other.blockedClients)
				for range 20 { // each gives the waiting request time to reach the leader
					other.expect("SET unrelated 1", "OK")
					if n := other.blockedClients(); n != "1" {
						t.Fatalf("blocked_clients:%s", n)
					}
				}
				other.expect("RPUSH q x", "1")
				waiting.next("q x")
				soon(t, "0", other.blockedClients)
			})
		}
	})
}

// ioredis closes a BullMQ worker in this way, and would raise any reply as an error.
func TestBZPopMin_GetsNoReplyAfterTheClientHasClosedItsSide(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				worker, other := dialRESP3(t, addr), dialRESP3(t, addr)
				worker.conn.Send("BZPOPMIN jobs 0\r\nSET later 1")
				soon(t, "1", other.blockedClients)
				worker.conn.Conn.(interface{ CloseWrite() error }).CloseWrite()
				if rest, err := io.ReadAll(worker.conn.Conn); len(rest) > 0 || err != nil {
					t.Errorf("the client reads %q, %v", rest, err)
				}
				other.expect("ZADD jobs 1 job", "1")
				other.expect("ZREM jobs job", "1")
				other.expect("EXISTS later", "0")
			})
		}
	})
}

func TestWatch_NoticesAKeyThatWasCreatedAndDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				c, other := dialRESP3(t, addr), dialRESP3(t, addr)
				for _, queued := range []string{"SET {w}result 1", `EVAL "return redis.status_reply('OK')" 1 {w}result`} {
					for changed, want := range map[string]string{"{w}watched": "nil", "{w}unwatched": "OK"} {
						c.expect("WATCH {w}watched", "OK")
						other.expect("SET "+changed+" 1", "OK")
						other.expect("DEL "+changed, "1")
						c.expect("MULTI", "OK")
						c.expect(queued, "QUEUED")
						c.expect("EXEC", want)
					}
				}
			})
		}
	})
}
