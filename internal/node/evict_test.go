//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// When a node's data exceeds its memory limit, a background evictor deletes keys according to a
// policy that is named as in Redis's maxmemory-policy. A write that has to wait fails with
// wal.ErrBusy and is retried. Limiter.Full reports whether a write would instead be
// rejected as out of memory.
//
// open starts a node, here without a disk, and suite.Eventually polls a condition until it holds.

// putWithRetry writes a value and, like a client session, retries while the node is busy.
func putWithRetry(t *testing.T, n *Node, key, value []byte) (err error) {
	suite.Eventually(t, "the node is no longer busy", func() bool {
		_, err = n.set.Writer.Submit(n.set.Partition(key), n.Now(), command.AppendPut(command.Begin(nil), key, value, command.PutOp{}), nil)
		return !errors.Is(err, wal.ErrBusy)
	})
	return err
}

// Under allkeys-lru, a frequently read key must survive while many other keys are evicted. Under a
// policy that finds nothing to evict, writes must be rejected at the limit.
func TestEviction_FreesMemoryAndKeepsHotKeys(t *testing.T) {
	n := open(t, Options{Commands: types.Table(), Partitions: 4, MemoryLimit: 2 << 20})
	n.set.Limiter.Evictor.SetEviction("allkeys-lru")
	value := make([]byte, 100)
	put := func(key string) {
		t.Helper()
		if n.set.Limiter.Full() {
			suite.Eventually(t, "the evictor frees memory", func() bool { return !n.set.Limiter.Full() })
		}
		if err := putWithRetry(t, n, []byte(key), value); err != nil {
			t.Fatal(err)
		}
	}
	// read looks up a key directly in its table, which counts as an access, and reports whether the
	// key exists.
	read := func(key string) bool {
		table := n.set.Partition([]byte(key)).Table
		h := table.Hash([]byte(key))
		s := table.Stripe(h)
		s.Lock()
		defer s.Unlock()
		return s.Find(h, []byte(key), new(store.Entry))
	}
	put("popular")
	for i := range 100_000 { // about five times the capacity
		put(fmt.Sprintf("key:%d", i))
		if i%100 == 0 && !read("popular") {
			t.Fatalf("the frequently read key was evicted after %d writes", i)
		}
	}
	if s := n.status.Stats(); s.Node.Evicted < 50_000 || s.Node.Keys < 5000 {
		t.Errorf("Evicted = %d and Keys = %d (%d bytes used), want at least 50000 and 5000",
			s.Node.Evicted, s.Node.Keys, s.Memory.UsedBytes)
	}
	// No key has a TTL, so this policy cannot evict anything.
	n.set.Limiter.Evictor.SetEviction("volatile-lru")
	for i := 0; !n.set.Limiter.Full(); i++ {
		if i > 100_000 {
			t.Fatal("writes are still accepted after 100000 keys, want them to be rejected at the limit")
		}
		key := fmt.Appendf(nil, "more:%d", i)
		if err := putWithRetry(t, n, key, value); err != nil {
			t.Fatal(err)
		}
	}
}

// Writes must not fail merely because the evictor is slower than the clients, whatever the size of
// the values.
func TestEviction_KeepsUpWithWrites(t *testing.T) {
	for _, size := range []int{1 << 10, 200 << 10} {
		n := open(t, Options{Commands: types.Table(), Partitions: 4, MemoryLimit: 4 << 20})
		n.set.Limiter.Evictor.SetEviction("allkeys-lru")
		value := make([]byte, size)
		// Write about 20 MB in total, which is five times the limit.
		for i := range 20_000 << 10 / size {
			if n.set.Limiter.Full() {
				t.Fatalf("value size %d: write %d was rejected with %d bytes in use, want eviction to keep up",
					size, i, n.set.Limiter.Usage.Used())
			}
			key := fmt.Appendf(nil, "k%d", i)
			if err := putWithRetry(t, n, key, value); err != nil {
				t.Fatal(err)
			}
		}
		n.Close()
	}
}

// A node's last message before it dies may report that its memory is full. The surviving nodes must
// not keep evicting keys on its behalf.
func TestEviction_IsNotTriggeredByADeadNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Start three nodes with a simulated clock, and wait until each has a replica of every
		// partition.
		c := startPeers(t, 3, wal.EverySec)
		c.awaitConverged(3)
		for i := range 100 {
			c.put(fmt.Sprint(i), "x")
		}
		c.powerOff(2)
		for _, n := range c.nodes[:2] {
			suite.Eventually(t, "the others notice that a node is dead", func() bool { return n.peers.Silent(c.ids[2]) })
			// Fake a last message in which the dead node reports that it is over its memory limit.
			// MaxUint64 makes it newer than any real message. A leader normally evicts for a full
			// follower, so give the evictor a chance to react.
			n.peers.SetNewerFlags(c.ids[2], math.MaxUint64, peers.OverMemory)
			n.set.Limiter.Evictor.SetEviction("allkeys-random")
			n.set.Limiter.Evictor.Wake()
		}
		time.Sleep(300 * time.Millisecond)
		for _, n := range c.nodes[:2] {
			if s := n.status.Stats(); s.Node.Evicted > 0 {
				t.Errorf("Evicted = %d, want 0", s.Node.Evicted)
			}
		}
	})
}

// eventCounter is a key observer that counts keyspace events. The map key is the event's class
// character, as in Redis's notify-keyspace-events, followed by its name, for example "$set" or
// "eevicted".
type eventCounter struct {
	mu     sync.Mutex
	events map[string]int // guarded by mu
}

func (e *eventCounter) Cleared()           {}
func (e *eventCounter) Swapped()           {}
func (e *eventCounter) SkippedChanges(int) {}

func (e *eventCounter) KeyChanged(c *store.Change) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.events[string(c.Class)+c.Event]++
}

func TestEviction_EvictedKeysHaveTheirOwnEvent(t *testing.T) {
	n := open(t, Options{Commands: types.Table(), Partitions: 1, MemoryLimit: 1 << 20})
	seen := &eventCounter{events: map[string]int{}}
	n.set.Observation().Begin(seen)
	// Changes are reported only while some observer has registered interest.
	n.set.Observation().Interest(1)
	n.set.Limiter.Evictor.SetEviction("allkeys-random")
	// Write 5 MB into a 1 MiB cache. Evictions must be reported as "evicted", and not as deletions
	// or expirations.
	value := make([]byte, 10_000)
	for i := range 500 {
		suite.Eventually(t, "the evictor frees memory", func() bool { return !n.set.Limiter.Full() })
		key := []byte(fmt.Sprint(i))
		if err := putWithRetry(t, n, key, value); err != nil {
			t.Fatal(err)
		}
	}
	seen.mu.Lock()
	defer seen.mu.Unlock()
	if seen.events["$set"] != 500 || seen.events["nnew"] != 500 || seen.events["eevicted"] == 0 || len(seen.events) != 3 {
		t.Errorf("events = %v, want only 500 set, 500 new and some evicted", seen.events)
	}
}
