package pubsub

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check the delivery of keyspace events to a router, with delays and losses that are hard
// to arrange in a real cluster. test/embedded and the simulator test it with real nodes.

// An eventConn is a fake connection with one subscription.
type eventConn struct {
	testConn
	id     uint64
	closed *sync.Map // the IDs of the disconnected connections
}

func (c *eventConn) ID() uint64          { return c.id }
func (c *eventConn) Queue(int, int) bool { return c.connected() }
func (c *eventConn) Dequeue(int, int)    {}

func (c *eventConn) connected() bool {
	_, closed := c.closed.Load(c.id)
	return !closed
}

// events returns the names of the events that the client has received, by key.
func (c *eventConn) events() map[string][]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := map[string][]string{}
	for _, m := range c.messages {
		all[string(m.Key)] = append(all[string(m.Key)], string(m.Payload))
	}
	return all
}

// eventCluster is a shardedCluster that publishes keyspace events.
type eventCluster struct {
	*shardedCluster
	t      *testing.T
	closed sync.Map
	lastID uint64
	want   map[string][]string // the events that were published, by key
}

func newEventCluster(t *testing.T, seed uint64, letters string) *eventCluster {
	c := &eventCluster{shardedCluster: newShardedCluster(t, seed), t: t, want: map[string][]string{}}
	for _, h := range []*Hub{c.router, c.nodes[0], c.nodes[1]} {
		h.disconnect = func(ids map[uint64]bool) {
			for id := range ids {
				c.closed.Store(id, true)
			}
		}
	}
	c.setLetters(letters)
	return c
}

func (c *eventCluster) setLetters(letters string) {
	for _, node := range c.nodes {
		node.SetKeyspaceEvents(letters)
	}
}

func (c *eventCluster) subscribe(h *Hub, kind Kind, name string) *eventConn {
	c.lastID++
	conn := &eventConn{id: c.lastID, closed: &c.closed}
	conn.Client = h.NewClient(conn, h == c.router)
	c.t.Cleanup(conn.Close)
	for IsEventChannel(kind, []byte(name)) && !conn.JoinForEvents() {
		time.Sleep(time.Millisecond)
	}
	if err := conn.Subscribe(kind, []byte(name)); err != nil {
		c.t.Fatal(err)
	}
	return conn
}

// emit changes a key on both nodes. Each event has a different name, which reveals their order.
func (c *eventCluster) emit(key string) {
	c.lastVersion++
	event := fmt.Sprint("event", c.lastVersion)
	if c.nodes[0].PublishesEvents() {
		c.want[key] = append(c.want[key], event)
	}
	for _, node := range c.nodes {
		node.KeyChanged(&store.Change{Key: []byte(key), Event: event, Class: '$', Version: c.lastVersion})
	}
}

func TestEventRelay_DeliversEveryEventInOrderWithoutALoss(t *testing.T) {
	for i := range uint64(suite.Size(5, 300)) {
		seed := suite.Seed(t) + i
		synctest.Test(t, func(t *testing.T) {
			c := newEventCluster(t, seed, "K$")
			rng := rand.New(rand.NewPCG(seed, 2))
			c.setMaxDelay(time.Duration(rng.IntN(100)) * time.Millisecond)
			subscriber := c.subscribe(c.router, Pattern, "__keyspace@*")
			emit := func(count, keyBytes int) {
				for range count {
					c.emit(fmt.Sprintf("%0*d", keyBytes, rng.IntN(20)))
				}
			}
			splitAt := rng.IntN(12)
			for step := range 12 {
				switch rng.IntN(5) {
				case 0:
					emit(400, 8000) // more than the feeds hold for a reader that is not behind
				case 1:
					c.leaders[rng.IntN(2)].Store(rng.Int32N(2))
				case 2:
					c.lostReplies.Store(1)
				case 3:
					c.nodes[0].AllChanged()
					c.nodes[1].AllChanged()
				case 4:
					c.setLetters("")
					emit(5, 1)
					c.setLetters("K$")
				}
				emit(20, 1)
				if step == splitAt {
					split, err := c.slots.Load().Split(ring.Slots/8, 2)
					if err != nil {
						t.Fatal(err)
					}
					c.slots.Store(split)
					emit(20, 1)
					c.knownSlots.Store(split)
				}
				time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
			}
			c.setLetters("")
			time.Sleep(2 * lossTimeout)
			got := subscriber.events()
			for key, want := range c.want {
				if !slices.Equal(got[key], want) {
					t.Fatalf("seed %d: key %.9q has the events %v, want %v", seed, key, got[key], want)
				}
			}
			for _, node := range c.nodes {
				if size := node.feeds.bytes.Load(); size > 4*maxFeedBytes {
					t.Errorf("seed %d: the feeds still use %d bytes after the router has caught up", seed, size)
				}
			}
		})
	}
}

func TestEventRelay_ALossDisconnectsOnlyTheSubscribersOfEvents(t *testing.T) {
	for name, lose := range map[string]func(*eventCluster){
		"a snapshot": func(c *eventCluster) { c.nodes[0].ReplicaReplaced(1) },
		"no reply":   func(c *eventCluster) { c.setMaxDelay(time.Hour) },
		"full buffers": func(c *eventCluster) {
			buffers := c.nodes[0].buffers
			buffers.Add(int(buffers.Limit()))
			defer buffers.Give(int(buffers.Limit()))
			c.setMaxDelay(100 * time.Millisecond)
			for range 400 {
				c.emit(fmt.Sprintf("%08000d", 0))
			}
		},
	} {
		for _, letters := range []string{"K$", ""} {
			synctest.Test(t, func(t *testing.T) {
				c := newEventCluster(t, 1, letters)
				affected := []*eventConn{
					c.subscribe(c.router, Channel, "__keyspace@0__:k"), c.subscribe(c.router, Pattern, "*"),
				}
				others := []*eventConn{
					c.subscribe(c.router, Channel, "news"), c.subscribe(c.router, Pattern, "n*"),
					c.subscribe(c.router, Channel, "__keyboard"), c.subscribe(c.router, Pattern, "__keyevent@*"),
					c.subscribe(c.router, Sharded, "__keyspace@0__:k"), c.subscribe(c.nodes[1], Pattern, "*"),
				}
				lose(c)
				time.Sleep(lossTimeout + time.Second)
				for _, conn := range slices.Concat(affected, others) {
					if want := letters == "" || slices.Contains(others, conn); conn.connected() != want {
						t.Errorf("%s with the setting %q: subscriber %d is connected: %v, want %v",
							name, letters, conn.id, !want, want)
					}
				}
			})
		}
	}
}

func TestReplicaReplaced_DisconnectsTheNodesOwnSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEventCluster(t, 1, "K$")
		subscriber := c.subscribe(c.nodes[0], Pattern, "__keyspace@*")
		c.nodes[0].ReplicaReplaced(0)
		if subscriber.connected() {
			t.Error("the subscriber is still connected after its node has installed a snapshot")
		}
	})
}
