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
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests client-side caching (CLIENT TRACKING), in which the server sends an invalidation
// message when a key that a client has read changes. Replies and messages are compared as
// space-separated words, and "invalidate nil" is the message that invalidates all keys.
//
// dialRESP3 connects and runs any setup commands that follow the address. c.WantWords(reply,
// command) checks a command's reply, and sets aside in c.Pushes any messages that arrive before it.
// c.WantMessages checks the next messages, and c.Until waits for one message and returns those
// before it.
//
// bubble.Test runs a test on a simulated clock and network. startUnreplicated starts two nodes that
// each hold the only replica of two partitions, so each must forward requests for the other half of
// the keys. A router is a separate server that stores no data and forwards requests to the nodes.

// cachingCase is a client-side caching test. It connects a tracking client to addr, while writer
// changes keys through another port.
//
// Keys with the same {tag} are in the same partition, so their invalidations arrive in order. A
// test can therefore prove that a key was not invalidated by writing one last key and waiting for
// that key's invalidation.
type cachingCase func(t *testing.T, addr string, writer *resptest.Client)

var cachingCases = map[string]cachingCase{
	"a value stays cached until it changes": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("nil nil nil", "MGET {a}kept {a}changed {a}last")
		writer.WantWords("OK", "MSET {a}unread 1 {a}changed 1")
		writer.WantWords("OK", "SET {a}changed 2") // not invalidated again, because it was not reread
		writer.WantWords("OK", "SET {a}last 1")
		c.WantMessages("invalidate {a}changed", "invalidate {a}last")
	},
	// Some libraries do not track TTLs, and serve a cached key until the server invalidates it.
	"a key expires without being accessed": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		writer.WantWords("OK", "SET fleeting v PX 1000")
		time.Sleep(500 * time.Millisecond)
		c.WantWords("v", "GET fleeting")
		time.Sleep(2 * time.Second)
		c.WantWords("PONG", "PING")
		if !slices.Contains(c.Pushes, "invalidate fleeting") {
			t.Errorf("1.5 s after the deadline, the messages are %q, want an invalidation", c.Pushes)
		}
	},
	// Redis 8.8 and Valkey 9.1 do not send this invalidation.
	"XACK changes a cached XPENDING": func(t *testing.T, addr string, writer *resptest.Client) {
		expectAll(writer, "XGROUP CREATE jobs g 0 MKSTREAM", "OK", "XADD jobs 1-1 f v", "1-1",
			"XREADGROUP GROUP g c STREAMS jobs >", "~1-1")
		time.Sleep(time.Second) // let the invalidations for these writes pass
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("1 1-1 1-1 c 1", "XPENDING jobs g")
		writer.WantWords("1", "XACK jobs g 1-1")
		c.WantMessages("invalidate jobs")
	},
	"keys in all partitions": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		for i := range 16 {
			key := fmt.Sprint("spread", i)
			c.WantWords("nil", "HGET "+key+" f")
			writer.WantWords("1", "HSET "+key+" f 1")
			c.WantMessages("invalidate " + key)
		}
	},
	"a write's reply precedes its invalidation": func(t *testing.T, addr string, _ *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("nil", "GET own")
		c.WantWords("OK", "SET own 1")
		if len(c.Pushes) > 0 {
			t.Errorf("received %q before the reply, want no invalidation", c.Pushes)
		}
		c.WantMessages("invalidate own")
	},
	"a transaction, as rueidis sends it": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "MULTI")
		c.WantWords("QUEUED", "PTTL {t}k")
		c.WantWords("QUEUED", "GET {t}k")
		// PTTL returns -2 for a missing key.
		c.WantWords("-2 nil", "EXEC")
		writer.WantWords("OK", "SET {t}k 1")
		c.WantMessages("invalidate {t}k")
	},
	"OPTIN": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES")
		// CLIENT CACHING applies only to the next command, so the second key is not tracked.
		c.WantWords("nil", "GET {in}yes")
		c.WantWords("nil", "GET {in}no")
		writer.WantWords("OK", "MSET {in}no 1 {in}yes 1")
		c.WantMessages("invalidate {in}yes")
	},
	"OPTOUT": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON OPTOUT", "CLIENT CACHING NO")
		c.WantWords("nil", "GET {out}no")
		c.WantWords("nil", "GET {out}yes")
		writer.WantWords("OK", "MSET {out}no 1 {out}yes 1")
		c.WantMessages("invalidate {out}yes")
	},
	"BCAST with prefixes": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON BCAST PREFIX {b}user: PREFIX {b}cart:")
		writer.WantWords("OK", "MSET {b}other 1 {b}user:1 1")
		c.WantMessages("invalidate {b}user:1")
		writer.WantWords("OK", "SET {b}cart:1 1")
		c.WantMessages("invalidate {b}cart:1")
	},
	"NOLOOP": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON NOLOOP")
		c.WantWords("nil nil", "MGET {n}own {n}other")
		c.WantWords("OK", "SET {n}own 1")
		c.WantWords("1", "GET {n}own")
		writer.WantWords("OK", "SET {n}other 1")
		c.WantMessages("invalidate {n}other")
		writer.WantWords("OK", "SET {n}own 2")
		c.WantMessages("invalidate {n}own")
	},
	"BCAST with NOLOOP": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON BCAST NOLOOP PREFIX {bn}", "SET {bn}k 1")
		writer.WantWords("OK", "SET {bn}last 1")
		c.WantMessages("invalidate {bn}last")
	},
	"REDIRECT to a RESP2 client that later disconnects": func(t *testing.T, addr string, writer *resptest.Client) {
		listener := resptest.Dial(t, addr)
		id := listener.Words("CLIENT ID")
		listener.WantWords("subscribe __redis__:invalidate 1", "SUBSCRIBE __redis__:invalidate")
		c := dialRESP3(t, addr, "CLIENT TRACKING ON REDIRECT "+id)
		c.WantWords("nil nil", "MGET {r}1 {r}2")
		writer.WantWords("OK", "SET {r}1 1")
		listener.WantMessages("message __redis__:invalidate {r}1")

		listener.Close()
		soon(t, "flags on broken_redirect redirect "+id+" prefixes", func() string {
			return c.Words("CLIENT TRACKINGINFO")
		})
		writer.WantWords("OK", "SET {r}2 1")
		c.WantMessages("tracking-redir-broken " + id)
	},
	"changing options keeps the tracked keys": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("nil", "GET before")
		c.WantWords("OK", "CLIENT TRACKING ON NOLOOP")
		writer.WantWords("OK", "SET before 1")
		c.WantMessages("invalidate before")
	},
	"while the client waits in BLPOP": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("nil", "GET beside")
		c.Send("BLPOP never 0")
		writer.WantWords("OK", "SET beside 1")
		c.WantMessages("invalidate beside")
	},
	"a script tracks the keys that it reads": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("nil", `EVAL "return redis.call('GET', '{s}' .. 'built')" 1 {s}declared`)
		c.WantWords("nil", `EVAL_RO "return redis.call('GET', '{s}keyless')" 0`)
		c.WantWords("OK", "MULTI")
		c.WantWords("QUEUED", `EVAL "return redis.call('GET', '{s}queued')" 0`)
		c.WantWords("nil", "EXEC")
		// The first script declared this key but did not read it, so this write must cause no
		// invalidation.
		writer.WantWords("OK", "SET {s}declared 1")
		for _, key := range []string{"{s}built", "{s}keyless", "{s}queued"} {
			writer.WantWords("OK", "SET "+key+" 1")
			c.WantMessages("invalidate " + key)
		}
	},
	"NOLOOP with scripts, transactions and pipelines": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON BCAST NOLOOP PREFIX {ns}")
		c.WantWords("OK", `EVAL "return redis.call('SET', KEYS[1], 1)" 1 {ns}declared`)
		c.WantWords("OK", `EVAL "return redis.call('SET', '{ns}undeclared', 1)" 0`)
		c.WantWords("OK", "MULTI")
		c.WantWords("QUEUED", "INCR {ns}queued")
		c.WantWords("1", "EXEC")
		c.WantWords("OK", "MSET {ns}1 1 elsewhere 1 {ns}2 1")
		c.SendAll("INCR {ns}n", "INCR {ns}n", "INCR {ns}n")
		c.WantMessages("1", "2", "3")
		writer.WantWords("OK", "SET {ns}last 1")
		c.WantMessages("invalidate {ns}last")
	},
	"expiry": func(t *testing.T, addr string, writer *resptest.Client) {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		writer.WantWords("OK", "PSETEX brief 100 1")
		for c.Words("GET brief") != "nil" {
			c.Until("invalidate brief")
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
						test(t, port.addr, writer)
					})
				}
				// This case runs last, because each partition may send its own invalidation for the
				// flush.
				c := dialRESP3(t, port.addr, "CLIENT TRACKING ON")
				writer.WantWords("OK", "FLUSHALL")
				c.Until("invalidate nil")
			})
		}
	})
}

func TestSwapDB_InvalidatesAllKeys(t *testing.T) {
	node := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.Partitions = 4 })
	for _, addr := range []string{node.Addr(), inprocess.StartRouter(t, []string{node.Addr()}).Addr()} {
		c := dialRESP3(t, addr, "CLIENT TRACKING ON")
		c.WantWords("nil", "GET k")
		dialRESP3(t, node.Addr(), "SWAPDB 0 1")
		if before := c.Until("invalidate nil"); slices.Contains(before, "invalidate k") {
			t.Errorf("received %q, want no invalidation of k itself", before)
		}
	}
}

// ownWrites are commands that modify the key @k, which initially holds a list. The other keys are
// in other partitions. The test replaces "@" with a new key prefix each time.
var ownWrites = []string{
	"RPUSH @k x", "MSET @1 1 @k 1 @2 1", "DEL @1 @k @2", "RENAME @k @renamed",
	"SORT @source ALPHA STORE @k", "SORT @source BY @weight* STORE @k", "COPY @source @k REPLACE",
	"BLPOP @k 0", "BLPOP @empty @k 0", "BLMOVE @source @k LEFT LEFT 0",
	"MULTI\r\nDEL @k\r\nEXEC", "MULTI\r\nSET @1 1\r\nDEL @k\r\nSET @2 1\r\nEXEC",
	`EVAL "redis.call('DEL', '@k')" 0`, `EVAL "redis.call('MSET', KEYS[1], 1, '@k', 1)" 1 @1`,
}

// When a tracking client modifies a key that it has read, it must receive exactly one invalidation,
// after the reply to the write and before the reply to its next command. With NOLOOP, it must
// receive none.
func TestClientTracking_OwnWriteIsInvalidatedOnceBeforeTheNextReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startUnreplicated(t)
		node := cluster.Nodes()[0].Addr()
		writer := dialRESP3(t, node)
		round := 0
		for _, addr := range []string{node, inprocess.StartRouter(t, cluster.Addrs()).Addr()} {
			// Each tracking mode maps to the expected number of invalidations.
			for mode, want := range map[string]int{"": 1, "OPTIN": 1, "BCAST PREFIX @k": 1, "NOLOOP": 0} {
				for _, write := range ownWrites {
					round++
					expand := strings.NewReplacer("@", fmt.Sprint("own", round)).Replace
					writer.Words(expand("RPUSH @k a"))
					writer.Words(expand("RPUSH @source b"))
					// Let the writes reach all nodes. The clock is simulated.
					time.Sleep(50 * time.Millisecond)
					c := dialRESP3(t, addr, expand("CLIENT TRACKING ON "+mode))
					if mode == "OPTIN" {
						c.Words("CLIENT CACHING YES")
					}
					c.Words(expand("EXISTS @k"))
					c.Send(expand(write + "\r\nGET @other\r\nGET @last\r\nECHO end"))
					got := c.Until("end")
					invalidation := expand("invalidate @k")
					// The invalidation must be third from the end, directly before the replies to
					// the two GETs.
					if at := slices.Index(got, invalidation); want > 0 && (at < 1 || at != len(got)-3) {
						t.Errorf("%s, mode %q: received %q, want the invalidation between the write's "+
							"reply and the next reply", write, mode, got)
					}
					c.Words(expand("EXISTS @k"))
					// Let the change itself arrive, in case it causes a second invalidation.
					time.Sleep(50 * time.Millisecond)
					c.Words("PING")
					got = append(got, c.Pushes...)
					if n := strings.Count(strings.Join(got, "\n"), "invalidate"); n != want {
						t.Errorf("%s, mode %q: %d invalidations in %q, want %d", write, mode, n, got, want)
					}
					c.Close()
				}
			}
			for _, flush := range []string{"FLUSHALL", "FLUSHDB", `EVAL "redis.call('FLUSHALL')" 0`} {
				c := dialRESP3(t, addr, "SET flushed 1", "CLIENT TRACKING ON")
				c.Words("GET flushed")
				c.SendAll(flush, "ECHO end")
				if got := c.Until("end"); !strings.Contains(strings.Join(got, " "), "invalidate") {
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
			c.Words(write)
		}
		if len(c.Pushes) > 0 {
			t.Errorf("the client got the pushes %q, want none", c.Pushes)
		}
	})
}
