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
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// cachingCase is a test with a client that tracks keys, and one that writes through another port.
// Keys with the same {tag} are in one partition, so their invalidations arrive in order. A last
// invalidation therefore proves that no other is on its way.
type cachingCase func(t *testing.T, addr string, writer *pushClient)

var cachingCases = map[string]cachingCase{
	"a value stays cached until it changes": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.expect("MGET {a}kept {a}changed {a}last", "nil nil nil")
		writer.expect("MSET {a}unread 1 {a}changed 1", "OK")
		writer.expect("SET {a}changed 2", "OK") // it was not read again
		writer.expect("SET {a}last 1", "OK")
		c.next("invalidate {a}changed", "invalidate {a}last")
	},
	"keys of all partitions": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		for i := range 16 {
			key := fmt.Sprint("spread", i)
			c.expect("HGET "+key+" f", "nil")
			writer.expect("HSET "+key+" f 1", "1")
			c.next("invalidate " + key)
		}
	},
	"the reply to an own write comes first": func(t *testing.T, addr string, _ *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.expect("GET own", "nil")
		c.expect("SET own 1", "OK")
		if len(c.pushes) > 0 {
			t.Errorf("%q before the reply", c.pushes)
		}
		c.next("invalidate own")
	},
	"a transaction, as rueidis sends it": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "MULTI")
		c.expect("PTTL {t}k", "QUEUED")
		c.expect("GET {t}k", "QUEUED")
		c.expect("EXEC", "-2 nil")
		writer.expect("SET {t}k 1", "OK")
		c.next("invalidate {t}k")
	},
	"OPTIN": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES")
		c.expect("GET {in}yes", "nil")
		c.expect("GET {in}no", "nil")
		writer.expect("MSET {in}no 1 {in}yes 1", "OK")
		c.next("invalidate {in}yes")
	},
	"OPTOUT": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON OPTOUT", "CLIENT CACHING NO")
		c.expect("GET {out}no", "nil")
		c.expect("GET {out}yes", "nil")
		writer.expect("MSET {out}no 1 {out}yes 1", "OK")
		c.next("invalidate {out}yes")
	},
	"BCAST with prefixes": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON BCAST PREFIX {b}user: PREFIX {b}cart:")
		writer.expect("MSET {b}other 1 {b}user:1 1", "OK")
		c.next("invalidate {b}user:1")
		writer.expect("SET {b}cart:1 1", "OK")
		c.next("invalidate {b}cart:1")
	},
	"NOLOOP": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON NOLOOP")
		c.expect("MGET {n}own {n}other", "nil nil")
		c.expect("SET {n}own 1", "OK")
		c.expect("GET {n}own", "1")
		writer.expect("SET {n}other 1", "OK")
		c.next("invalidate {n}other")
		writer.expect("SET {n}own 2", "OK")
		c.next("invalidate {n}own")
	},
	"BCAST with NOLOOP": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON BCAST NOLOOP PREFIX {bn}", "SET {bn}k 1")
		writer.expect("SET {bn}last 1", "OK")
		c.next("invalidate {bn}last")
	},
	"REDIRECT to a RESP2 client, which then leaves": func(t *testing.T, addr string, writer *pushClient) {
		listener := &pushClient{t: t, conn: realredis.Dial(t, addr)}
		id := listener.ask("CLIENT ID")
		listener.expect("SUBSCRIBE __redis__:invalidate", "subscribe __redis__:invalidate 1")
		c := dialRESP3(t, addr, "CLIENT TRACKING ON REDIRECT "+id)
		c.expect("MGET {r}1 {r}2", "nil nil")
		writer.expect("SET {r}1 1", "OK")
		listener.next("message __redis__:invalidate {r}1")

		listener.conn.Close()
		soon(t, "flags on broken_redirect redirect "+id+" prefixes", func() string {
			return c.ask("CLIENT TRACKINGINFO")
		})
		writer.expect("SET {r}2 1", "OK")
		c.next("tracking-redir-broken " + id)
	},
	"new options keep the keys": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.expect("GET before", "nil")
		c.expect("CLIENT TRACKING ON NOLOOP", "OK")
		writer.expect("SET before 1", "OK")
		c.next("invalidate before")
	},
	"while the client waits in BLPOP": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.expect("GET beside", "nil")
		c.conn.Send("BLPOP never 0")
		writer.expect("SET beside 1", "OK")
		c.next("invalidate beside")
	},
	"a script tracks the keys that it reads": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.expect(`EVAL "return redis.call('GET', '{s}' .. 'built')" 1 {s}declared`, "nil")
		c.expect(`EVAL_RO "return redis.call('GET', '{s}keyless')" 0`, "nil")
		c.expect("MULTI", "OK")
		c.expect(`EVAL "return redis.call('GET', '{s}queued')" 0`, "QUEUED")
		c.expect("EXEC", "nil")
		writer.expect("SET {s}declared 1", "OK")
		for _, key := range []string{"{s}built", "{s}keyless", "{s}queued"} {
			writer.expect("SET "+key+" 1", "OK")
			c.next("invalidate " + key)
		}
	},
	"NOLOOP with scripts, transactions and pipelines": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON BCAST NOLOOP PREFIX {ns}")
		c.expect(`EVAL "return redis.call('SET', KEYS[1], 1)" 1 {ns}declared`, "OK")
		c.expect(`EVAL "return redis.call('SET', '{ns}undeclared', 1)" 0`, "OK")
		c.expect("MULTI", "OK")
		c.expect("INCR {ns}queued", "QUEUED")
		c.expect("EXEC", "1")
		c.expect("MSET {ns}1 1 elsewhere 1 {ns}2 1", "OK")
		c.conn.Send("INCR {ns}n\r\nINCR {ns}n\r\nINCR {ns}n")
		c.next("1", "2", "3")
		writer.expect("SET {ns}last 1", "OK")
		c.next("invalidate {ns}last")
	},
	"expiry": func(t *testing.T, addr string, writer *pushClient) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		writer.expect("PSETEX brief 100 1", "OK")
		for c.ask("GET brief") != "nil" {
			c.until("invalidate brief")
		}
	},
}

func TestClientTracking_WorksInAllModesAtEveryPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		single := vegadbtest.Start(t)
		cluster := startUnreplicated(t)
		nodes := cluster.Nodes()
		for _, port := range []struct{ name, addr, writer string }{
			{"single node", single.Addr(), single.Addr()},
			{"router of a single node", inprocess.StartRouter(t, []string{single.Addr()}).Addr(), single.Addr()},
			{"client port", nodes[0].Addr(), nodes[1].Addr()},
			{"router", inprocess.StartRouter(t, cluster.Addrs()).Addr(), nodes[1].Addr()},
		} {
			bubble.Step(t, port.name, func(t *testing.T) {
				writer := dialRESP3(t, port.writer, "FLUSHALL")
				for name, test := range cachingCases {
					bubble.Step(t, name, func(t *testing.T) {
						writer.t = t
						test(t, port.addr, writer)
					})
				}
				// This is the last case, because each partition may send a message of its own.
				writer.t = t
				c := dialRESP3(t, port.addr, "CLIENT TRACKING ON")
				writer.expect("FLUSHALL", "OK")
				c.until("invalidate nil")
			})
		}
	})
}

func TestSwapDB_InvalidatesAllKeys(t *testing.T) {
	node := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.Partitions = 4 })
	for _, addr := range []string{node.Addr(), inprocess.StartRouter(t, []string{node.Addr()}).Addr()} {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.expect("GET k", "nil")
		dialRESP3(t, node.Addr(), "SWAPDB 0 1")
		if before := c.until("invalidate nil"); slices.Contains(before, "invalidate k") {
			t.Errorf("%q, although k itself has not changed", before)
		}
	}
}

// ownWrites change the key @k, which holds a list before. The other keys are in other partitions.
var ownWrites = []string{
	"RPUSH @k x", "MSET @1 1 @k 1 @2 1", "DEL @1 @k @2", "RENAME @k @renamed",
	"SORT @source ALPHA STORE @k", "SORT @source BY @weight* STORE @k", "COPY @source @k REPLACE",
	"BLPOP @k 0", "BLPOP @empty @k 0", "BLMOVE @source @k LEFT LEFT 0",
	"MULTI\r\nDEL @k\r\nEXEC", "MULTI\r\nSET @1 1\r\nDEL @k\r\nSET @2 1\r\nEXEC",
	`EVAL "redis.call('DEL', '@k')" 0`, `EVAL "redis.call('MSET', KEYS[1], 1, '@k', 1)" 1 @1`,
}

func TestClientTracking_OwnWriteIsInvalidatedOnceBeforeTheNextReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startUnreplicated(t)
		node := cluster.Nodes()[0].Addr()
		writer := dialRESP3(t, node)
		round := 0
		for _, addr := range []string{node, inprocess.StartRouter(t, cluster.Addrs()).Addr()} {
			for mode, want := range map[string]int{"": 1, "OPTIN": 1, "BCAST PREFIX @k": 1, "NOLOOP": 0} {
				for _, write := range ownWrites {
					round++
					named := strings.NewReplacer("@", fmt.Sprint("own", round)).Replace
					writer.ask(named("RPUSH @k a"))
					writer.ask(named("RPUSH @source b"))
					time.Sleep(50 * time.Millisecond) // of the simulated clock: these changes have reached all nodes
					c := dialRESP3(t, addr, named("CLIENT TRACKING ON "+mode))
					if mode == "OPTIN" {
						c.ask("CLIENT CACHING YES")
					}
					c.ask(named("EXISTS @k"))
					c.conn.Send(named(write + "\r\nGET @other\r\nGET @last\r\nECHO end"))
					got := c.until("end")
					own := named("invalidate @k")
					if at := slices.Index(got, own); want > 0 && (at < 1 || at != len(got)-3) {
						t.Errorf("%s, mode %q: %q", write, mode, got)
					}
					c.ask(named("EXISTS @k"))
					time.Sleep(50 * time.Millisecond) // the change itself has arrived, too
					c.ask("PING")
					got = append(got, c.pushes...)
					if n := strings.Count(strings.Join(got, "\n"), "invalidate"); n != want {
						t.Errorf("%s, mode %q: %d invalidations in %q", write, mode, n, got)
					}
					c.conn.Close()
				}
			}
			for _, flush := range []string{"FLUSHALL", "FLUSHDB", `EVAL "redis.call('FLUSHALL')" 0`} {
				c := dialRESP3(t, addr, "SET flushed 1", "CLIENT TRACKING ON")
				c.ask("GET flushed")
				c.conn.Send(flush + "\r\nECHO end")
				if got := c.until("end"); !strings.Contains(strings.Join(got, " "), "invalidate") {
					t.Errorf("after %s, the client got %q, want an invalidation", flush, got)
				}
			}
		}
	})
}

func TestClientTracking_OwnWriteWithoutEffectInvalidatesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := dialRESP3(t, startUnreplicated(t).Nodes()[0].Addr(), "SET taken 1", "CLIENT TRACKING ON BCAST")
		for _, write := range []string{"SETNX taken 2", "DEL absent", "LPOP absent", "BLPOP a b c d 0.1", "PING"} {
			c.ask(write)
		}
		if len(c.pushes) > 0 {
			t.Errorf("the client got the pushes %q, want none", c.pushes)
		}
	})
}
