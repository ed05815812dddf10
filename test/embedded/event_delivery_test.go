//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file compares the keyspace events that subscribers receive with the writes that were made.
// The cluster has four nodes, so its subscribers are on leaders, on followers, on nodes without a
// replica of a partition, and on a router.

// lossNoticed is the time after which a server has disconnected the subscribers that it cannot serve.
const lossNoticed = 5 * time.Second

// An eventTrial makes writes, and records the events that they must cause.
type eventTrial struct {
	t       *testing.T
	rng     *rand.Rand
	cluster *vegadb.DevCluster
	db      *client.Client
	writer  *resptest.Client // on the router
	servers []*eventServer   // the nodes, followed by the router
	want    map[string]int   // by eventName
	lastKey int
	// unsettled is set if replicas may be about to move.
	unsettled bool
}

// An eventServer holds the subscribers of one node or router. They are nil after a disconnect.
type eventServer struct {
	addr         string
	events, news *resptest.Client
}

func eventName(db int, event, key string) string {
	return fmt.Sprintf("__keyevent@%d__:%s %s", db, event, key)
}

func TestKeyspaceEvents_ASubscriberReceivesAllOrIsDisconnected(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := &eventTrial{t: t, rng: rand.New(rand.NewPCG(suite.Seed(t), 0)), want: map[string]int{}, unsettled: true}
		x.cluster = vegadbtest.StartCluster(t, 4, func(c *vegadb.Config) { c.Partitions = 2 })
		router := inprocess.StartRouter(t, x.cluster.Addrs()).Addr()
		x.db = inprocess.Open(t, client.Options{Addresses: x.cluster.Addrs(), Timeout: time.Minute})
		x.writer = resptest.Dial(t, router, "CONFIG SET notify-keyspace-events Eg$x")
		for _, addr := range append(x.cluster.Addrs(), router) {
			x.servers = append(x.servers, &eventServer{addr: addr})
		}
		steps := []struct {
			name    string
			run     func()
			isFault bool
		}{
			{"a large DEL", func() { x.deleteMany(400, 10_000) }, false},
			{"mass expiry", x.expireMany, false},
			{"a transaction and a flush", x.transactAndFlush, false},
			{"a script that replaces a value", x.keepReplacing, false},
			{"a change of the setting", x.disableAfterBurst, false},
			{"leader transfers", func() { x.writeDuring(x.transferLeaders) }, false},
			{"a split", func() { x.writeDuring(x.split) }, false},
			{"a crash", func() { x.restart(x.cluster.Crash) }, true},
			{"a graceful restart", func() { x.restart(func(i int) error { return x.cluster.Stop(t.Context(), i) }) }, true},
		}
		for range suite.Size(1, 5) {
			for _, i := range x.rng.Perm(len(steps)) {
				x.subscribe()
				steps[i].run()
				x.check(steps[i].name, steps[i].isFault)
			}
		}
	})
}

// subscribe waits until the cluster has stopped moving replicas, and replaces the missing subscribers.
func (x *eventTrial) subscribe() {
	if x.unsettled {
		x.unsettled = false
		x.admin(`{"op":"resume"}`)
		ctx, cancel := context.WithTimeout(x.t.Context(), time.Minute)
		defer cancel()
		if err := x.cluster.WaitSettled(ctx); err != nil {
			x.t.Fatal(err)
		}
		time.Sleep(lossNoticed)
	}
	for _, s := range x.servers {
		if s.events == nil || resptest.Lost(s.events.Do("PING")) {
			commands := [][]string{{"PSUBSCRIBE __keyevent@*"}, {"MULTI", "PSUBSCRIBE __keyevent@*", "EXEC"}}
			s.events = resptest.Dial(x.t, s.addr, commands[x.rng.IntN(2)]...)
			s.events.Timeout = 50 * time.Millisecond
		}
		if s.news == nil {
			s.news = resptest.Dial(x.t, s.addr, "SUBSCRIBE news")
		}
	}
}

// check compares each subscriber's events since the previous call with x.want.
func (x *eventTrial) check(step string, isFault bool) {
	time.Sleep(lossNoticed)
	for i, s := range x.servers {
		if s.news != nil && resptest.Lost(s.news.Do("PING")) {
			x.t.Errorf("%s: server %d disconnected the subscriber of another channel", step, i)
			s.news = nil
		}
		got := map[string]int{}
		reply, err := s.events.TryReceive()
		for ; err == nil; reply, err = s.events.TryReceive() {
			got[strings.Join(resptest.Strings(reply)[2:], " ")]++
		}
		missing, surplus := excess(x.want, got), excess(got, x.want)
		connected := errors.Is(err, os.ErrDeadlineExceeded)
		if surplus > 0 || (connected && missing > 0) || (!connected && !isFault) {
			x.t.Errorf("%s: the subscriber on server %d missed %d events and received %d too many; connected: %v",
				step, i, missing, surplus, connected)
		}
		if !connected {
			s.events = nil
		}
	}
	clear(x.want)
}

// excess returns the number of events in a that are not in b.
func excess(a, b map[string]int) (n int) {
	for name, count := range a {
		n += max(count-b[name], 0)
	}
	return n
}

// newKey returns an unused key of at least the given length, and expects the given events for it.
func (x *eventTrial) newKey(db, length int, events ...string) string {
	x.lastKey++
	key := fmt.Sprintf("%0*d", length, x.lastKey)
	for _, event := range events {
		x.want[eventName(db, event, key)]++
	}
	return key
}

func (x *eventTrial) deleteMany(count, length int) {
	mset, del := []any{"MSET"}, []any{"DEL"}
	for range count + x.rng.IntN(count/10) {
		key := x.newKey(0, length, "set", "del")
		mset = append(mset, key, "v")
		del = append(del, key)
	}
	x.writer.Want("+OK", mset...)
	x.writer.Want(len(del)-1, del...)
}

func (x *eventTrial) expireMany() {
	at := time.Now().Add(2 * time.Second).UnixMilli()
	x.writer.Pipelined(func(p *resptest.Pipeline) {
		for range 100 + x.rng.IntN(100) {
			p.Want("+OK", "SET", x.newKey(0, 500, "set", "expire", "expired"), "v", "PXAT", at)
		}
	})
}

// transactAndFlush writes to a second database and flushes it. As in Redis, a flush has no events.
func (x *eventTrial) transactAndFlush() {
	x.writer.DoAll("SELECT 3", "MULTI")
	for range 5 + x.rng.IntN(20) {
		x.writer.Want("+QUEUED", "SET", x.newKey(3, 1, "set"), "v")
	}
	x.writer.DoAll("EXEC", "FLUSHALL", "SWAPDB 3 4", "SELECT 0")
}

// keepReplacing copies a value to another partition until the log entry exceeds 1 MiB. The two hash
// tags belong to the first and the last quarter of the slots.
func (x *eventTrial) keepReplacing() {
	const copies = 16
	x.writer.Want("+OK", "SET", "{b}from", strings.Repeat("v", 100_000))
	const script = "for i = 1, ARGV[1] do redis.call('COPY', KEYS[1], KEYS[2], 'REPLACE') end return 1"
	x.writer.Want(1, "EVAL", script, 2, "{b}from", "{a}to", copies)
	x.want[eventName(0, "set", "{b}from")]++
	x.want[eventName(0, "set", "{a}to")] += copies
}

// disableAfterBurst turns the events off while a burst may still be on its way to the router.
func (x *eventTrial) disableAfterBurst() {
	x.deleteMany(100, 10)
	time.Sleep(200 * time.Millisecond) // the followers apply the writes
	x.writer.Want("+OK", "CONFIG", "SET", "notify-keyspace-events", "")
	x.writer.Want("+OK", "SET", x.newKey(0, 1), "v")
	time.Sleep(time.Second)
	x.writer.Want("+OK", "CONFIG SET notify-keyspace-events Eg$x")
	x.writer.Want("+OK", "SET", x.newKey(0, 1, "set"), "v")
}

// writeDuring writes keys until shortly after disturb has returned.
func (x *eventTrial) writeDuring(disturb func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		disturb()
		time.Sleep(300 * time.Millisecond)
	}()
	for {
		if _, err := x.db.Put(x.t.Context(), x.newKey(0, 1, "set"), nil); err != nil {
			x.t.Error(err)
		}
		select {
		case <-done:
			return
		case <-time.After(time.Duration(x.rng.IntN(20)) * time.Millisecond):
		}
	}
}

func (x *eventTrial) transferLeaders() {
	for _, member := range x.cluster.Nodes()[0].Facts().Cluster.Members {
		// The request fails for the node that has no replica.
		_, _ = x.db.Admin(x.t.Context(), fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":0}`, member.ID))
	}
}

// split splits a partition. It pauses the moves of replicas, which would disconnect subscribers.
func (x *eventTrial) split() {
	x.unsettled = true
	x.admin(`{"op":"pause"}`)
	x.admin(`{"op":"split","partition":0,"force":true}`)
}

func (x *eventTrial) admin(request string) {
	if _, err := x.db.Admin(x.t.Context(), []byte(request)); err != nil {
		x.t.Errorf("%s: %v", request, err)
	}
}

// restart stops a random node while keys are being written, and starts it again.
func (x *eventTrial) restart(stop func(node int) error) {
	i := x.rng.IntN(len(x.cluster.Nodes()))
	x.servers[i].news = nil
	x.unsettled = true
	x.writeDuring(func() {
		if err := stop(i); err != nil {
			x.t.Error(err)
		}
	})
	if _, err := x.cluster.Restart(i); err != nil {
		x.t.Fatal(err)
	}
}
