//go:build integration || long

package embedded

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests request timeouts and lost or delayed messages. A pipeline that is making progress
// must not time out, a retried pop must not lose its element, and published messages must not be
// reordered. All times in this file are simulated.
//
// A slowKey (see newSlowKey) is a key whose reads block until its release channel is signaled or
// closed, on nodes started with withSlowKeys. A router is a proxy that forwards requests to the
// nodes and retries them when a reply is lost. WantWords(want, command) checks a reply as
// space-separated words, and WantMessages checks the next messages in the same form.

// requestTimeout is the default value of proxy-timeout, request-timeout and the Go client's
// timeout.
const requestTimeout = 5 * time.Second

// awaitReply returns the next reply. It keeps waiting if the connection's own read timeout expires
// first.
func awaitReply(c *resptest.Client) (reply string) {
	for range 10 {
		if reply = c.Receive(); !strings.HasSuffix(reply, "i/o timeout") {
			break
		}
	}
	return reply
}

// newPacedKey returns a slowKey whose reads complete one at a time, one every 300 ms.
func newPacedKey(t *testing.T, tag string) *slowKey {
	k := newSlowKey(tag)
	go func() {
		defer close(k.release)
		for t.Context().Err() == nil {
			time.Sleep(300 * time.Millisecond)
			select {
			case k.release <- struct{}{}:
			default:
			}
		}
	}()
	return k
}

// countingScript reads a key and increments a counter next to it.
const countingScript = "redis.call('LLEN', KEYS[1]) for i = 1, 100000 do end return redis.call('INCR', KEYS[1] .. ':n')"

func TestPipeline_MayTakeLongerThanTheTimeoutWhileItMakesProgress(t *testing.T) {
	t.Parallel()
	// At 300 ms per read, 40 rounds take 12 seconds, more than twice requestTimeout.
	const rounds = 40
	forms := map[string]string{
		"scripts":                 `EVAL "` + countingScript + `" 1 $k`,
		"transactions":            "MULTI;INCR $k:n;LRANGE $k 0 -1;EXEC",
		"reads":                   "LRANGE $k 0 -1",
		"reads across partitions": "SINTERCARD 3 $k b c",
	}
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 4 }, withSlowKeys(t))
		router := inprocess.StartRouter(t, cluster.Addrs())
		for _, addr := range append(cluster.Addrs()[:2], router.Addr()) { // includes a non-leader
			for name, form := range forms {
				c := dialRESP3(t, addr)
				key := newPacedKey(t, "{a}")
				lines := strings.Split(strings.ReplaceAll(form, "$k", key.name), ";")
				began := time.Now()
				c.Send(strings.TrimSpace(strings.Repeat(strings.Join(lines, "\r\n")+"\r\n", rounds)))
				for i := range rounds * len(lines) {
					if reply := awaitReply(c); strings.Contains(reply, "-") || resptest.Lost(reply) {
						t.Fatalf("%s at %s: reply %d is %q, want no error", name, addr, i+1, reply)
					}
				}
				if took := time.Since(began); took < 2*requestTimeout {
					t.Fatalf("%s at %s took only %v, too short to exercise the timeout", name, addr, took)
				}
			}
		}
	})
}

func TestGoClient_CallsMayWaitLongerThanTheTimeoutBehindEarlierCalls(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := vegadbtest.Start(t, withSlowKeys(t))
		oneConnection := func(r *config.Router) { r.ClusterConnections = 1 }
		router := inprocess.StartRouter(t, []string{server.Addr()}, oneConnection)
		for name, addr := range map[string]string{"the node": server.Addr(), "a router": router.Addr()} {
			for _, isScript := range []bool{true, false} {
				db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
				key := newPacedKey(t, "{a}")
				args := [][]byte{[]byte("LLEN"), []byte(key.name)}
				if isScript {
					args = [][]byte{[]byte("EVAL"), []byte(countingScript), []byte("1"), []byte(key.name)}
				}
				var calls sync.WaitGroup
				for range 40 {
					calls.Go(func() {
						// The last two arguments mark the command as read-only or not, and select
						// RESP2.
						if reply, err := db.DoRaw(t.Context(), args, !isScript, 2); err != nil || reply[0] != ':' {
							t.Errorf("%s at %s: got %q and error %v, want a number", args[0], name, reply, err)
						}
					})
				}
				calls.Wait()
			}
		}
	})
}

func TestPipeline_StuckRequestTimesOutWhileLaterOnesComplete(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		oneConnection := func(r *config.Router) { r.ClusterConnections = 1 }
		router := inprocess.StartRouter(t, []string{vegadbtest.Start(t, withSlowKeys(t)).Addr()}, oneConnection)
		c := dialRESP3(t, router.Addr())
		other := dialRESP3(t, router.Addr())
		// Reads of this key block until the test ends.
		stuck := newSlowKey("{a}")
		defer close(stuck.release)

		// The router pipelines these requests to the node, so the stuck transaction follows a
		// request that completes normally.
		c.SendAll(`EVAL "return 1" 1 {a}first`, "MULTI", "INCR {a}n", "LRANGE "+stuck.name+" 0 -1", "EXEC")
		began := time.Now()
		// Skip the replies to EVAL, MULTI and the two queued commands.
		for range 4 {
			c.Receive()
		}
		outcome := make(chan string, 1)
		go func() { outcome <- c.Receive() }()
		// Keep the router's only connection busy. This traffic must not extend EXEC's timeout.
		for len(outcome) == 0 && time.Since(began) < 3*requestTimeout {
			other.WantWords("OK", "SET {b}other 1")
			time.Sleep(100 * time.Millisecond)
		}
		took := time.Since(began)
		if reply := <-outcome; !strings.Contains(reply, "may or may not") || took > requestTimeout+time.Second {
			t.Errorf("got %q after %v, want an unknown outcome after about %v", reply, took, requestTimeout)
		}
	})
}

func TestIdleTimeout_DoesNotCountTheWaitForASlowRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := dialRESP3(t, vegadbtest.Start(t, withSlowKeys(t)).Addr(), "CONFIG SET idle-timeout 2s")
		key := newSlowKey("")
		time.AfterFunc(6*time.Second, func() { close(key.release) })
		c.WantWords("0", "LLEN "+key.name)
	})
}

// mutingNetwork is a network that can mute a server by discarding everything it sends to its
// clients.
type mutingNetwork struct {
	network.Network
	muted atomic.Pointer[string] // address of the muted port, or nil
}

type mutingListener struct {
	net.Listener
	network *mutingNetwork
}

type mutingConn struct {
	net.Conn
	network *mutingNetwork
}

func (m *mutingNetwork) Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error) {
	l, err := m.Network.Listen(address, keepAlive)
	return mutingListener{l, m}, err
}

func (l mutingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return mutingConn{conn, l.network}, err
}

func (c mutingConn) Write(b []byte) (int, error) {
	if addr := c.network.muted.Load(); addr != nil && *addr == c.LocalAddr().String() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// startWithMute starts a node that can be muted. After a call to mute, the node continues to
// execute requests, but its replies are lost for the given duration.
func startWithMute(t *testing.T) (addr string, mute func(time.Duration)) {
	simulated := &mutingNetwork{Network: bubble.Network(t)}
	addr = vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.Machine = &node.Machine{Network: simulated} }).Addr()
	return addr, func(d time.Duration) {
		simulated.muted.Store(&addr)
		timer := time.AfterFunc(d, func() { simulated.muted.Store(nil) })
		t.Cleanup(func() { timer.Stop() })
	}
}

// The node pops an element, but its reply is lost. The retry must return that same element rather
// than pop another one.
func TestBlockingPop_GetsItsElementAfterAnOutageThatIsLongerThanTheTimeout(t *testing.T) {
	t.Parallel()
	const (
		list   = "RPUSH q first second"
		zset   = "ZADD q 1 first 2 second"
		stream = "XGROUP CREATE q g 0 MKSTREAM;XADD q 1 f first;XADD q 2 f second"
	)
	// Each entry maps a blocking command to the commands that create its data.
	for pop, setup := range map[string]string{
		"BLPOP q 0":                   list,
		"BRPOP q 0":                   "RPUSH q first", // a second pop would find the list empty
		"BLPOP q 60":                  list,
		"BLPOP empty q 0":             list,
		"BLMOVE q taken LEFT RIGHT 0": list,
		"BLMPOP 0 1 q LEFT":           list,
		"BZPOPMIN q 0":                zset,
		"BZMPOP 60 1 q MIN":           zset,
		"XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS q >": stream,
	} {
		bubble.Run(t, pop, func(t *testing.T) {
			addr, mute := startWithMute(t)
			c := dialRESP3(t, inprocess.StartRouter(t, []string{addr}).Addr())
			for line := range strings.SplitSeq(setup, ";") {
				c.Words(line)
			}
			mute(3 * requestTimeout)
			c.Send(pop)
			if reply := awaitReply(c); !strings.Contains(reply, "first") {
				t.Errorf("got %q, want the element that the first attempt popped", reply)
			}
		})
	}
	bubble.Run(t, "Go client", func(t *testing.T) {
		addr, mute := startWithMute(t)
		dialRESP3(t, addr).WantWords("1", "RPUSH q first")
		db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
		mute(3 * requestTimeout)
		if element, err := db.List("q").PopLeft(t.Context(), client.WithWait()); element != "first" {
			t.Errorf("got %q and error %v, want the element that the first attempt popped", element, err)
		}
	})
}

func TestBlockingPop_NeverReturnsNilWhileItsOutcomeIsUnknown(t *testing.T) {
	t.Parallel()
	const wait = 8 * time.Second
	for name, pop := range map[string]string{"its timeout": "BLPOP q 8", "CLIENT UNBLOCK": "BLPOP q 0"} {
		bubble.Run(t, name, func(t *testing.T) {
			addr, mute := startWithMute(t)
			router := inprocess.StartRouter(t, []string{addr}).Addr()
			c := dialRESP3(t, router)
			admin := dialRESP3(t, router)
			c.WantWords("1", "RPUSH q job")
			id := c.Words("CLIENT ID")
			mute(time.Hour)
			began := time.Now()
			c.Send(pop)
			if name == "CLIENT UNBLOCK" {
				time.Sleep(wait)
				admin.WantWords("1", "CLIENT UNBLOCK "+id)
			}
			reply := c.Receive()
			isUnknown := strings.Contains(reply, "may or may not have taken effect")
			if took := time.Since(began); !isUnknown || (took-wait).Abs() > time.Second {
				t.Errorf("got %q after %v, want an unknown outcome after %v", reply, took, wait)
			}
			c.WantClosed()
		})
	}
}

// lateConn is a connection that fails when a write contains the word "late". It holds that write
// back for the test to deliver later, so the client reconnects while the request is still in
// transit.
type lateConn struct {
	net.Conn
	deliver chan func()
	failed  atomic.Bool
}

func (c *lateConn) Write(b []byte) (int, error) {
	if !bytes.Contains(b, []byte("late")) {
		return c.Conn.Write(b)
	}
	c.failed.Store(true)
	kept := bytes.Clone(b)
	c.deliver <- func() {
		c.Conn.Write(kept)
		time.Sleep(time.Second)
		c.Conn.Close()
	}
	return len(b), c.SetReadDeadline(time.Now())
}

func (c *lateConn) Close() error {
	if c.failed.Load() {
		return nil // the deliver function closes it
	}
	return c.Conn.Close()
}

func TestPublish_DropsAMessageThatALaterOneHasOvertaken(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		server := vegadbtest.Start(t).Addr()
		for _, addr := range []string{server, inprocess.StartRouter(t, []string{server}).Addr()} {
			subscriber := dialRESP3(t, server)
			subscriber.Send("SUBSCRIBE news")
			subscriber.WantMessages("subscribe news 1")

			deliver := make(chan func(), 1)
			dial := func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := bubble.Dialer(t)(ctx, network, address)
				return &lateConn{Conn: conn, deliver: deliver}, err
			}
			db, err := client.Open(t.Context(), client.Options{Addresses: []string{addr}, Dial: dial})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()

			db.Publish(t.Context(), "news", []byte("late"))
			time.Sleep(time.Second) // let the client reconnect
			if _, err := db.Publish(t.Context(), "news", []byte("second")); err != nil {
				t.Errorf("publishing the second message failed: %v", err)
			}
			// Deliver "late" now. It has been overtaken by "second", so the server must drop it.
			(<-deliver)()
			db.Publish(t.Context(), "news", []byte("third"))
			subscriber.WantMessages("message news second", "message news third")
		}
	})
}

// delayingNetwork is a network that, like lateConn, holds back the message "late" on its way to one
// node.
type delayingNetwork struct {
	network.Network
	armed   atomic.Bool // whether to hold back the next such PUBLISH
	deliver chan func()
}

type delayingConn struct {
	lateConn
	network *delayingNetwork
}

func (d *delayingNetwork) Dial(ctx context.Context, address string, keepAlive net.KeepAliveConfig) (net.Conn, error) {
	conn, err := d.Network.Dial(ctx, address, keepAlive)
	if err != nil {
		return nil, err
	}
	return &delayingConn{lateConn{Conn: conn, deliver: d.deliver}, d}, nil
}

func (c *delayingConn) Write(b []byte) (int, error) {
	// In the native protocol, the message follows the channel and is prefixed by its length, 4.
	if bytes.Contains(b, []byte("news\x04late")) && c.network.armed.Swap(false) {
		return c.lateConn.Write(b)
	}
	return c.Conn.Write(b)
}

// waysToPublish lists command sequences that publish the message $m. Their keys are in partitions
// with different leaders.
var waysToPublish = []string{
	"PUBLISH news $m",
	"MULTI;PUBLISH news $m;EXEC",
	"MULTI;SET a 1;PUBLISH news $m;EXEC",
	"MULTI;SET a 1;SET b 1;PUBLISH news $m;EXEC",
	`EVAL "return redis.call('PUBLISH', 'news', ARGV[1])" 1 a $m`,
	`EVAL "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', 'news', ARGV[1])" 1 b $m`,
	`EVAL "redis.call('SET', KEYS[1], 1) return redis.call('PUBLISH', 'news', ARGV[1])" 1 c $m`,
}

// publish sends commands as one pipeline, with $m replaced by message, and waits for their replies.
func publish(c *resptest.Client, commands, message string) {
	c.T.Helper()
	lines := strings.Split(strings.ReplaceAll(commands, "$m", message), ";")
	c.SendAll(lines...)
	for _, line := range lines {
		if reply := c.Receive(); reply[0] == '-' || resptest.Lost(reply) {
			c.T.Fatalf("%s: got %q, want no error", line, reply)
		}
	}
}

func subscribeToNews(t *testing.T, addr string) *resptest.Client {
	subscriber := dialRESP3(t, addr)
	subscriber.Send("SUBSCRIBE news")
	subscriber.WantMessages("subscribe news 1")
	return subscriber
}

func TestPublish_KeepsTheOrderOfAConnectionWhicheverNodeSends(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		simulated := &delayingNetwork{Network: bubble.Network(t), deliver: make(chan func(), 1)}
		cluster := vegadbtest.StartCluster(t, 3, func(cfg *vegadb.Config) {
			cfg.Partitions = 4
			cfg.Machine = &node.Machine{Network: simulated}
		})
		settings := config.DefaultRouter()
		settings.Front.Addr = "127.0.0.1:0"
		settings.Front.AdminAddr = ""
		settings.Cluster = strings.Join(cluster.Addrs(), ",")
		router, err := app.StartRouter(app.RouterOptions{Settings: settings, Network: simulated})
		if err != nil {
			t.Fatal(err)
		}
		defer router.Close(context.Background())
		suite.Eventually(t, "the router reaches the cluster", func() bool { return router.State().Ready })

		var subscribers []*resptest.Client
		for _, addr := range cluster.Addrs() {
			subscribers = append(subscribers, subscribeToNews(t, addr))
		}
		// overtake delays a message published with the commands in first, and then publishes two
		// more with the commands in second. Every subscriber must receive all three, once and in
		// order.
		overtake := func(c *resptest.Client, first, second string) {
			simulated.armed.Store(true)
			publish(c, first, "late")
			if simulated.armed.Load() {
				t.Fatalf("%s: no message was delayed, so the order is not tested", first)
			}
			time.Sleep(time.Second) // let the sender reconnect
			publish(c, second, "second")
			(<-simulated.deliver)()
			publish(c, second, "third")
			for _, subscriber := range subscribers {
				subscriber.WantMessages("message news late", "message news second", "message news third")
			}
		}
		// Use a plain PUBLISH, a transaction and a script.
		ways := []string{waysToPublish[0], waysToPublish[2], waysToPublish[5]}
		for _, addr := range append(cluster.Addrs()[:2], router.Addr()) { // includes a non-leader
			c := dialRESP3(t, addr)
			for _, first := range ways {
				for _, second := range ways {
					overtake(c, first, second)
				}
			}
		}
	})
}

func TestPublish_HealthyClusterDropsNoMessageOfAPipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 4)
		subscriber := subscribeToNews(t, cluster.Addrs()[2])
		var pipeline, want []string
		for _, first := range waysToPublish {
			for _, second := range waysToPublish {
				for _, way := range []string{first, second, second} {
					message := fmt.Sprint(len(want))
					pipeline = append(pipeline, strings.ReplaceAll(way, "$m", message))
					want = append(want, "message news "+message)
				}
			}
		}
		for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
			publish(dialRESP3(t, addr), strings.Join(pipeline, ";"), "")
			subscriber.WantMessages(want...)
		}
	})
}
