package pubsub

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// These tests check that a relay's filters save traffic, and that they never lose an invalidation.

// shardedCluster is a fake Cluster of two nodes, both of which apply every change. It starts with
// two partitions.
type shardedCluster struct {
	nodes  [2]*Hub
	router *Hub
	// slots is the nodes' slot table, and knownSlots is the router's.
	slots, knownSlots atomic.Pointer[ring.Table]
	leaders           [8]atomic.Int32 // index in nodes, by partition
	lostReplies       atomic.Int32    // number of the next replies that are lost
	polls, replyBytes atomic.Int64
	versions          map[string]uint64 // by stored key
	lastVersion       uint64

	mu       sync.Mutex
	rng      *rand.Rand
	maxDelay time.Duration // of a message
}

// shardedNode is one node of a shardedCluster.
type shardedNode struct {
	testNode
	c *shardedCluster
}

func (n *shardedNode) MaxPartitions() int         { return len(n.c.leaders) }
func (n *shardedNode) PartitionCount() int        { return n.c.slots.Load().Len() }
func (n *shardedNode) PartitionOf(key []byte) int { return n.c.slots.Load().Of(key) }

func newShardedCluster(t *testing.T, seed uint64) *shardedCluster {
	c := &shardedCluster{versions: map[string]uint64{}, rng: rand.New(rand.NewPCG(seed, 1))}
	c.slots.Store(ring.Even(2))
	c.knownSlots.Store(c.slots.Load())
	for i := range c.nodes {
		c.nodes[i] = testHub(t, &shardedNode{c: c}, nil)
	}
	c.router = testHub(t, nil, c)
	return c
}

func (*shardedCluster) Connect()             {}
func (c *shardedCluster) Slots() *ring.Table { return c.knownSlots.Load() }

// Leaders uses the index of each node as its ID.
func (c *shardedCluster) Leaders(context.Context) (_ *ring.Table, leaders []string, _ error) {
	for i := range c.leaders {
		leaders = append(leaders, fmt.Sprint(c.leaders[i].Load()))
	}
	return c.Slots(), leaders, nil
}

func (c *shardedCluster) setMaxDelay(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.maxDelay = d
}

// transmit waits for as long as a message is in transit.
func (c *shardedCluster) transmit() {
	c.mu.Lock()
	delay := time.Duration(c.rng.Int64N(int64(c.maxDelay) + 1))
	c.mu.Unlock()
	time.Sleep(delay)
}

func (c *shardedCluster) Forward(ctx context.Context, p int, req *wire.Request, reply *wire.Response) error {
	return c.send(ctx, c.nodes[c.leaders[p].Load()], req, reply)
}

func (c *shardedCluster) ForwardTo(ctx context.Context, node string, req *wire.Request) ([]byte, error) {
	var reply wire.Response
	err := c.send(ctx, c.nodes[node[0]-'0'], req, &reply)
	return reply.Body, err
}

func (c *shardedCluster) send(ctx context.Context, node *Hub, req *wire.Request, reply *wire.Response) error {
	c.transmit()
	err := servePoll(ctx, node, req, reply)
	c.transmit()
	c.polls.Add(1)
	c.replyBytes.Add(int64(len(reply.Body)))
	if c.lostReplies.Swap(0) > 0 {
		return errors.New("the connection was lost")
	}
	return err
}

// advanceClock shifts the times of a node's events by d. The feeds read the origin with their locks
// held, so it takes all of them.
func advanceClock(node *Hub, d time.Duration) {
	feeds := &node.feeds
	for i := range feeds.all {
		feeds.all[i].mu.Lock()
		defer feeds.all[i].mu.Unlock()
	}
	feeds.origin = feeds.origin.Add(-d)
}

// write changes a stored key on both nodes.
func (c *shardedCluster) write(key string) {
	c.lastVersion++
	c.versions[key] = c.lastVersion
	for _, node := range c.nodes {
		change(node, key, c.lastVersion)
	}
}

// expire is like write, but reports the change without a version, as a replica does when a key
// expires.
func (c *shardedCluster) expire(key string) {
	c.lastVersion++
	c.versions[key] = c.lastVersion
	for _, node := range c.nodes {
		node.KeyChanged(&store.Change{Key: []byte(key), Event: "expired", Class: 'x'})
	}
}

// writeOthers writes n keys of 100 bytes that no client reads, at 100,000 keys per second.
func (c *shardedCluster) writeOthers(n int) {
	for i := range n {
		c.write(fmt.Sprintf("other:%094d", i%1000))
		if i%100 == 0 {
			time.Sleep(time.Millisecond)
		}
	}
}

// cachingClient models the cache of a client.
type cachingClient struct {
	*testConn
	cached map[string]uint64 // version by stored key
	reads  []*modelRead      // in progress
}

type modelRead struct {
	request *Request
	key     string
	done    bool // whether the leader has executed the read
	version uint64
}

// receive applies the queued invalidations to the cache.
func (c *cachingClient) receive() {
	in := c.takeInbox()
	if in.all {
		clear(c.cached)
	}
	for _, inv := range in.keys {
		delete(c.cached, inv.key)
	}
}

// advance takes the next step of read i: the leader executes it, or the client receives its reply.
func (c *cachingClient) advance(cluster *shardedCluster, i int) {
	read := c.reads[i]
	if !read.done {
		read.done = true
		read.version = cluster.versions[read.key]
		return
	}
	c.reads = slices.Delete(c.reads, i, i+1)
	c.receive()
	if !c.Tracker().Broadcasts() || prefixOf(read.key, c.trackedPrefixes()) != nil {
		c.cached[read.key] = read.version
	}
	read.request.Read([]byte(read.key))
	read.request.Finish(nil, 0)
}

func runCachingClients(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	cluster := newShardedCluster(t, seed)
	var keys []string
	for i := range 8 {
		keys = append(keys, string(database.AppendKey(nil, i%2, fmt.Appendf(nil, "%c:%d", 'a'+i/2, i/4))))
	}
	connect := func(o TrackingOptions) *cachingClient {
		return &cachingClient{testConn: track(t, cluster.router, o), cached: map[string]uint64{}}
	}
	clients := []*cachingClient{connect(TrackingOptions{}), connect(TrackingOptions{}), connect(TrackingOptions{})}
	faults := []func(){
		func() { cluster.lostReplies.Store(1) },
		func() { cluster.leaders[rng.IntN(2)].Store(rng.Int32N(2)) },
		func() { // a flush
			for _, key := range keys {
				cluster.lastVersion++
				cluster.versions[key] = cluster.lastVersion
			}
			cluster.nodes[0].AllChanged()
			cluster.nodes[1].AllChanged()
		},
		func() { // a split, of which the router learns later
			old := cluster.slots.Load()
			if old.Len() == len(cluster.leaders) {
				return
			}
			split, err := old.Split(old.Middle(rng.IntN(old.Len())), old.Len())
			if err != nil {
				t.Fatal(err)
			}
			cluster.slots.Store(split)
			time.AfterFunc(time.Duration(rng.IntN(5))*time.Millisecond, func() { cluster.knownSlots.Store(split) })
		},
		func() { // the clocks of the nodes jump relative to the router's, in either direction
			synctest.Wait()
			for _, node := range cluster.nodes {
				advanceClock(node, time.Duration(1-rng.IntN(3))*time.Second)
			}
		},
		func() { cluster.write(strings.Repeat("x", maxFeedBytes)) }, // overflows a feed
		func() { // the last client reconnects, with or without a prefix
			clients[2].Close()
			o := TrackingOptions{}
			if prefix := []string{"", "a", "b:", "c:1", "none"}[rng.IntN(5)]; prefix != "none" {
				o = TrackingOptions{bcast: true, prefixes: []string{prefix}}
			}
			clients[2] = connect(o)
		},
	}
	for round := range 150 {
		cluster.setMaxDelay(time.Duration(rng.IntN(3)) * time.Millisecond)
		const steps = 24
		faultAt := rng.IntN(3 * steps)
		// Two keys are enough for a round, and make it likely that its operations conflict.
		roundKeys := []string{keys[rng.IntN(len(keys))], keys[rng.IntN(len(keys))]}
		for step := range steps {
			c := clients[rng.IntN(len(clients))]
			key := roundKeys[rng.IntN(2)]
			switch action := rng.IntN(16); {
			case step == faultAt:
				faults[rng.IntN(len(faults))]()
			case action == 0:
				cluster.write(key)
			case action == 1:
				cluster.expire(key)
			case action == 2: // makes polls return
				cluster.write(keys[rng.IntN(len(keys))])
			case action < 6:
				c.reads = append(c.reads, &modelRead{request: c.Tracker().Begin(), key: key})
			case action < 12 && len(c.reads) > 0:
				c.advance(cluster, rng.IntN(len(c.reads)))
			default:
				time.Sleep([]time.Duration{0, time.Millisecond, 3 * time.Millisecond, pollWait}[rng.IntN(4)])
			}
		}
		for _, c := range clients {
			for len(c.reads) > 0 {
				c.advance(cluster, 0)
			}
		}
		time.Sleep(pollBackoff + 2*pollWait)
		for n, c := range clients {
			c.receive()
			for _, key := range slices.Sorted(maps.Keys(c.cached)) {
				if got, want := c.cached[key], cluster.versions[key]; got != want {
					t.Fatalf("seed %d, round %d: client %d still caches version %d of %q, want version %d",
						seed, round, n, got, key, want)
				}
			}
		}
	}
}

// In each case, a key changes just after it has been read, and the leader skips the change because
// the key is not in the filter yet. The client must still receive an invalidation promptly.
func TestRelay_RewindsToAChangeThatWasSkipped(t *testing.T) {
	shiftClock := func(d time.Duration) func(*testing.T, *shardedCluster) {
		return func(_ *testing.T, c *shardedCluster) { advanceClock(c.nodes[0], d) }
	}
	addPrefix := func(prefix string) func(*testing.T, *shardedCluster) {
		return func(t *testing.T, c *shardedCluster) {
			track(t, c.router, TrackingOptions{bcast: true, prefixes: []string{prefix}})
		}
	}
	for name, test := range map[string]struct {
		beforeChange, beforeFinish, afterFinish func(*testing.T, *shardedCluster)
	}{
		"nothing else happens":               {},
		"the leader's clock falls behind":    {beforeChange: shiftClock(-time.Minute)},
		"the leader's clock gets ahead":      {beforeFinish: shiftClock(time.Minute)},
		"the polls have become unfiltered":   {beforeFinish: addPrefix("")},
		"a new prefix interrupts the rewind": {afterFinish: addPrefix("p")},
		"a later read added the key first": {beforeFinish: func(t *testing.T, c *shardedCluster) {
			other := track(t, c.router, TrackingOptions{})
			other.finish(other.Tracker().Begin(), "k")
			time.Sleep(10 * time.Millisecond)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newShardedCluster(t, 1)
				cluster.setMaxDelay(time.Millisecond)
				run := func(step func(*testing.T, *shardedCluster)) {
					synctest.Wait()
					if step != nil {
						step(t, cluster)
					}
				}
				c := track(t, cluster.router, TrackingOptions{})
				r := c.Tracker().Begin()
				run(test.beforeChange)
				cluster.write("k")
				time.Sleep(3 * pollWait / 2)
				run(test.beforeFinish)
				c.finish(r, "k")
				run(test.afterFinish)
				time.Sleep(10 * time.Millisecond)
				c.expect("value-of-k k")
			})
		})
	}
}

func TestRelay_InvalidatesAKeyThatASplitHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newShardedCluster(t, 1)
		c := track(t, cluster.router, TrackingOptions{})
		c.finish(c.Tracker().Begin(), "k")
		time.Sleep(pollWait)
		split, err := cluster.slots.Load().Split(ring.Slot([]byte("k")), 2)
		if err != nil {
			t.Fatal(err)
		}
		cluster.slots.Store(split)
		cluster.knownSlots.Store(split)
		cluster.write("k")
		time.Sleep(2 * superviseEvery)
		c.expect("value-of-k _")

		c.finish(c.Tracker().Begin(), "k")
		cluster.write("k")
		time.Sleep(time.Millisecond)
		c.expect("value-of-k k")
	})
}

// The writes exceed a feed's capacity several times per second. The clients must nevertheless keep
// their caches, also while they add keys and prefixes, and hear of their own keys immediately.
func TestRelay_ReceivesOnlyTheKeysThatItsClientsNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newShardedCluster(t, 1)
		cluster.setMaxDelay(time.Millisecond)
		reader := track(t, cluster.router, TrackingOptions{})
		reader.finish(reader.Tracker().Begin(), "a")
		cluster.writeOthers(30_000)

		// Changes that precede the read or the prefix must not be reported.
		cluster.write("b")
		cluster.write("user:1")
		time.Sleep(5 * time.Millisecond)
		reader.finish(reader.Tracker().Begin(), "b")
		listener := track(t, cluster.router, TrackingOptions{bcast: true, prefixes: []string{"user:"}})
		cluster.write("user:0")
		cluster.writeOthers(30_000)
		reader.expect("value-of-a value-of-b")
		listener.expect("user:0")

		reader.finish(reader.Tracker().Begin(), "c")
		cluster.write("c")
		cluster.write("user:2")
		time.Sleep(10 * time.Millisecond)
		reader.expect("value-of-c c")
		listener.expect("user:2")
		if polls, bytes := cluster.polls.Load(), cluster.replyBytes.Load(); polls > 100 || bytes > 5000 {
			t.Errorf("60,000 writes caused %d polls that returned %d bytes, want at most 100 and 5,000", polls, bytes)
		}
	})
}

// Each of these clients needs all events, but only until it has left.
func TestRelay_AsksForAllEventsWhileAFilterWouldNotDo(t *testing.T) {
	for name, join := range map[string]func(*testConn){
		"too many keys": func(c *testConn) {
			for i := range 3 * maxFilterBytes / keyHashBytes {
				c.finish(c.Tracker().Begin(), fmt.Sprint("key", i))
			}
		},
		"keyspace events": func(c *testConn) {
			for !c.JoinForEvents() {
				time.Sleep(time.Millisecond)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newShardedCluster(t, 1)
			receivesNames := func() bool {
				time.Sleep(2 * pollWait)
				before := cluster.replyBytes.Load()
				cluster.writeOthers(1000)
				time.Sleep(time.Millisecond)
				return cluster.replyBytes.Load()-before > 100*1000
			}
			c := track(t, cluster.router, TrackingOptions{})
			join(c)
			if !receivesNames() {
				t.Errorf("%s: the router did not receive the names of all written keys", name)
			}
			c.Close()
			track(t, cluster.router, TrackingOptions{})
			if receivesNames() {
				t.Errorf("%s: the router still receives the names of all written keys", name)
			}
		})
	}
}

// A client that keeps reading new keys interrupts many polls, which must not pile up on the leader.
func TestFeed_KeepsOneWaitingPollPerReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newShardedCluster(t, 1)
		c := track(t, cluster.router, TrackingOptions{})
		for i := range 100 {
			c.finish(c.Tracker().Begin(), fmt.Sprint("key", i))
			time.Sleep(time.Millisecond)
		}
		synctest.Wait()
		if n := len(cluster.nodes[0].feeds.all[0].waiters); n != 1 {
			t.Errorf("%d polls are waiting on the leader, want 1", n)
		}
	})
}
