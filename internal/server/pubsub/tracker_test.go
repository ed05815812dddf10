package pubsub

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check how the invalidations of client-side caching (CLIENT TRACKING) are ordered
// relative to replies. They play the role of the session: they begin and finish requests by hand,
// and report key changes in between. The output is compared in a short notation. For example,
// "value-of-k k" is the reply to a read of k followed by the invalidation of k.

// testNode is a fake standalone node with one partition.
type testNode struct{ observation store.Observation }

func (*testNode) MaxPartitions() int                { return 1 }
func (*testNode) PartitionCount() int               { return 1 }
func (*testNode) PartitionOf([]byte) int            { return 0 }
func (*testNode) Leads(int) bool                    { return true }
func (*testNode) IsFollower(int) bool               { return false }
func (*testNode) HasReplica(int) bool               { return true }
func (*testNode) VersionOffset() wire.VersionOffset { return 0 }
func (*testNode) LogPosition(int, uint64) uint64    { return 0 }
func (n *testNode) Observation() *store.Observation { return &n.observation }

// testConn is a fake RESP3 connection.
type testConn struct {
	*Client
	t       *testing.T
	account budget.Account
	w       resp.Writer
}

func (c *testConn) ID() uint64               { return 1 }
func (c *testConn) User() *auth.User         { return auth.Everybody() }
func (c *testConn) Queue(_, memory int) bool { return c.account.Take(memory) }
func (c *testConn) Dequeue(_, memory int)    { c.account.Give(memory) }
func (c *testConn) Wake()                    {}
func (c *testConn) Wrote(int, uint64)        {}

// testHub returns a Hub, and checks at the end of the test that it has released all of its memory.
// A nil node makes it a router's Hub.
func testHub(t *testing.T, node Node, cluster Cluster) *Hub {
	buffers := budget.New(func() int64 { return 64 << 20 })
	h := NewHub(Options{Buffers: buffers, Node: node, Cluster: cluster})
	t.Cleanup(func() {
		h.Close()
		if buffers.Used() != 0 {
			t.Errorf("%d bytes are still charged after Close, want 0", buffers.Used())
		}
	})
	return h
}

// track returns a new connection that has enabled tracking with the given options.
func track(t *testing.T, h *Hub, o TrackingOptions) *testConn {
	c := &testConn{t: t, w: resp.Writer{Proto: 3}}
	c.account.Open(h.local.buffers)
	c.Client = h.NewClient(c, h.node == nil)
	t.Cleanup(c.Close)
	for !c.JoinForTracking(o) {
		time.Sleep(time.Millisecond) // fake time, under synctest
	}
	if err := c.StartTracking(o); err != nil {
		t.Fatal(err)
	}
	return c
}

// finish completes r as a request that read key, and writes the reply "value-of-<key>".
func (c *testConn) finish(r *Request, key string) {
	r.Read([]byte(key))
	start := len(c.w.Buf)
	c.w.Simple("value-of-" + key)
	r.Finish(&c.w, start)
}

// expect checks the output since the previous call. want lists the replies and the invalidated keys
// in order, with "_" for an invalidation of all keys.
func (c *testConn) expect(want string) {
	c.t.Helper()
	c.WriteInvalidations(&c.w)
	var got []string
	for _, line := range strings.Fields(string(c.w.Buf)) {
		// Skip the RESP framing: push headers (>), array headers (*) and string lengths ($).
		if line != "invalidate" && !strings.ContainsAny(line[:1], ">*$") {
			got = append(got, strings.TrimPrefix(line, "+"))
		}
	}
	c.w.Buf = nil
	if strings.Join(got, " ") != want {
		c.t.Fatalf("replies and invalidations = %q, want %q", got, want)
	}
}

// change reports to h that a SET has changed key, producing the given version.
func change(h *Hub, key string, version uint64) {
	h.KeyChanged(&store.Change{Key: []byte(key), Event: "set", Class: '$', Version: version})
}

// A request registers its keys only when it finishes. A key that changed while the request was open
// must still be invalidated, right after the reply, even if the change has already dropped out of
// the table's list of recent changes.
func TestRequest_InvalidatesAKeyThatChangedBeforeItWasRegistered(t *testing.T) {
	h := testHub(t, &testNode{}, nil)
	c := track(t, h, TrackingOptions{})
	// The client caches "older". Three keys then change while it is reading k. The invalidation of
	// "older" precedes the reply, the invalidation of k follows it, and "unread" is not reported.
	c.finish(c.Tracker().Begin(), "older")
	r := c.Tracker().Begin()
	change(h, "k", 1)
	change(h, "older", 2)
	change(h, "unread", 3)
	c.finish(r, "k")
	c.expect("value-of-older older value-of-k k")

	r = c.Tracker().Begin()
	change(h, "k", 4)
	for i := range recentChanges { // push that change out of table.recent
		change(h, "unread", uint64(5+i))
	}
	c.finish(r, "k")
	c.expect("value-of-k k")
}

// An invalidation must be delayed until all requests that were open when it arrived have finished.
// If too many accumulate, they are replaced by one invalidation of all keys.
func TestRequest_IsNotOvertakenByAnInvalidation(t *testing.T) {
	h := testHub(t, &testNode{}, nil)
	c := track(t, h, TrackingOptions{bcast: true})
	// Key b changes while two requests are open, so its invalidation must wait for both replies.
	first := c.Tracker().Begin()
	second := c.Tracker().Begin()
	change(h, "b", 1)
	c.finish(first, "a")
	c.expect("value-of-a")
	c.finish(second, "b")
	c.expect("value-of-b b")

	r := c.Tracker().Begin()
	// Produce twice as many invalidations as may be delayed.
	for i := range 2 * maxInvalidationBytes / invalidationOverhead {
		change(h, "b", uint64(2+i))
	}
	if held := c.account.Held(); held > 2*maxInvalidationBytes {
		t.Errorf("delayed invalidations use %d bytes, want at most 2*maxInvalidationBytes", held)
	}
	c.finish(r, "b")
	c.expect("value-of-b _")
}

// With NOLOOP, a client receives no invalidations for its own writes, whether the change is
// reported before or after the reply. Version 3 is another client's write, and must invalidate the
// key.
func TestNoLoop_DropsOnlyOwnWritesWheneverTheyArrive(t *testing.T) {
	h := testHub(t, &testNode{}, nil)
	c := track(t, h, TrackingOptions{noLoop: true})
	r := c.Tracker().Begin()
	change(h, "k", 1) // before the reply
	r.Wrote([]byte("k"), 1)
	c.finish(r, "k")
	r = c.Tracker().Begin()
	r.Wrote([]byte("k"), 2)
	c.finish(r, "k")
	change(h, "k", 2) // after the reply
	c.expect("value-of-k value-of-k")
	change(h, "k", 3)
	c.expect("k")

	// After a power failure, version 2 can belong to another client's write.
	h.AllChanged()
	c.finish(c.Tracker().Begin(), "k")
	c.expect("_ value-of-k")
	change(h, "k", 2)
	c.expect("k")
}

// testCluster is a fake Cluster that forwards a relay's polls to the leader's Hub.
type testCluster struct {
	Cluster                     // only keyspace events need the other methods
	leader  atomic.Pointer[Hub] // nil if no node responds
	delay   atomic.Int64        // added to each request
}

func (*testCluster) Connect()           {}
func (*testCluster) Slots() *ring.Table { return ring.Even(1) }

func (*testCluster) ForwardToAll(context.Context, *wire.Request) ([][]byte, error) {
	return nil, errors.ErrUnsupported
}

func (c *testCluster) Forward(ctx context.Context, p int, req *wire.Request, reply *wire.Response) error {
	time.Sleep(time.Duration(c.delay.Load()))
	leader := c.leader.Load()
	if leader == nil {
		<-ctx.Done()
		return ctx.Err()
	}
	return servePoll(ctx, leader, req, reply)
}

// servePoll executes a relay's poll on the leader's Hub.
func servePoll(ctx context.Context, leader *Hub, req *wire.Request, reply *wire.Response) error {
	limits := wire.DefaultLimits()
	var q request.Query
	if err := q.Decode(req, auth.Everybody(), &limits); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(q.Watch.WaitMs)*time.Millisecond)
	defer cancel()
	pinned := req.Consistency == wire.Local
	reply.Body = leader.ReadEvents(ctx, int(q.Watch.Partition), q.Watch.From.Index, q.Filter, pinned)
	return nil
}

// A router's client caches a key, and the test then disturbs the relay in various ways. An idle
// period must invalidate nothing, and a write only its own key. A leader change, an unreachable
// leader and a feed overflow must each invalidate all keys.
func TestRelay_InvalidatesAllKeysWhenChangesMayBeMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := testHub(t, &testNode{}, nil)
		second := testHub(t, &testNode{}, nil)
		cluster := &testCluster{}
		cluster.leader.Store(first)
		c := track(t, testHub(t, nil, cluster), TrackingOptions{})
		// check caches k, calls disturb, and waits long enough for a poll to finish or time out.
		// want is the expected invalidation, with "_" for all keys.
		check := func(disturb func(), want string) {
			t.Helper()
			c.finish(c.Tracker().Begin(), "k")
			synctest.Wait() // for the polls that add k to the filter
			disturb()
			time.Sleep(pollWait + pollTimeout + time.Millisecond)
			c.expect(strings.TrimSpace("value-of-k " + want))
		}
		check(func() { time.Sleep(time.Minute) }, "")
		check(func() { change(first, "k", 1) }, "k")
		check(func() { cluster.leader.Store(second) }, "_")
		check(func() { cluster.leader.Store(nil) }, "_")
		check(func() {}, "_") // repeated for as long as no leader responds
		check(func() { cluster.leader.Store(second) }, "_")
		// Delay the polls, and overflow the feed with 1000-byte keys while a poll is on its way.
		cluster.delay.Store(int64(time.Second))
		check(func() {
			change(second, strings.Repeat("x", maxFeedBytes/4), 2) // makes a waiting poll return
			synctest.Wait()
			for i := range maxFeedBytes / 1000 {
				change(second, fmt.Sprintf("%01000d", i), 3)
			}
		}, "_")

		c.StopTracking()
		time.Sleep(2 * feedLifetime)
		if n := first.feeds.active.Load() + second.feeds.active.Load(); n != 0 {
			t.Errorf("%d feeds are still recording after the last client left, want 0", n)
		}
	})
}

// In each iteration, a client reads and caches a key while another goroutine changes it. However
// the two interleave, the client must not end up with a stale value in its cache.
func TestTracker_ConcurrentWriteLeavesNoStaleValueCached(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	h := testHub(t, &testNode{}, nil)
	c := track(t, h, TrackingOptions{})
	// stripe plays the role of the key's lock in the store, and version is the key's value.
	var stripe sync.Mutex
	version := uint64(0)
	cached := "none"
	// receive applies the output to the client's cache: a reply fills it, and an invalidation
	// empties it.
	receive := func() {
		c.WriteInvalidations(&c.w)
		for _, line := range strings.Fields(string(c.w.Buf)) {
			if line == "invalidate" {
				cached = "none"
			} else if value, ok := strings.CutPrefix(line, "+"); ok {
				cached = value
			}
		}
		c.w.Buf = nil
	}
	for range 5000 {
		var writer sync.WaitGroup
		writer.Go(func() {
			stripe.Lock()
			defer stripe.Unlock()
			version++
			change(h, "k", version)
		})
		r := c.Tracker().Begin()
		stripe.Lock()
		c.w.Simple(fmt.Sprint(version))
		stripe.Unlock()
		// Sometimes let the writer run between reading the value and registering the key.
		if rng.IntN(2) == 0 {
			runtime.Gosched()
		}
		r.Read([]byte("k"))
		r.Finish(&c.w, 0)
		writer.Wait()
		receive()
		if cached != "none" && cached != fmt.Sprint(version) {
			t.Fatalf("cached version = %s, want none or the current version %d", cached, version)
		}
	}
}
