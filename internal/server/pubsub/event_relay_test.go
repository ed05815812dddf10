package pubsub

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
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

func TestReadEvents_ObservesEveryKeyOnlyForAReaderThatNeedsEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newEventCluster(t, 1, "KA").nodes[0]
		table := store.New(store.Options{Observation: node.local.observation})
		defer table.Close()
		expect := func(when string, want bool) {
			if got := table.Observed([]byte("k")).Has('$'); got != want {
				t.Errorf("%s: a write is observed = %t, want %t", when, got, want)
			}
		}
		node.ReadEvents(t.Context(), 0, fromNow, &wire.EventFilter{Reader: 1}, true)
		expect("after a poll from a node with a replica", false)
		node.ReadEvents(t.Context(), 0, fromNow, &wire.EventFilter{Reader: 2}, false)
		expect("after a poll for invalidations", true)
		time.Sleep(2 * feedLifetime)
		expect("after the polls have stopped", false)
	})
}
