//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests eviction when VegaDB is used as a cache. The tests write far more than the memory
// limit, and check that writes keep succeeding and that the data size stays close to the limit.
// Each key holds about 6 KB, so the cache is full after roughly 650 keys.
//
// Usage.Data is the size of the data, while Usage.Used also includes memory such as the old values
// that a snapshot retains. A write that fails with wal.ErrBusy is to be retried, whereas
// memory.ErrLimit is the out-of-memory error. Cluster tests run three nodes with a simulated clock
// (bubble.Test), and each node has a replica of all four partitions.

const cacheLimit = 4 << 20

// cacheNodes is a single node or a cluster that a test uses as a cache. Its methods submit writes
// the way a client session would.
type cacheNodes struct {
	t      *testing.T
	all    []*Node
	leader func(key string) *Node
}

// singleCache starts one in-memory node with the given eviction policy and a limit of cacheLimit.
func singleCache(t *testing.T, policy string, partitions int) *cacheNodes {
	n := open(t, Options{Commands: types.Table(), Partitions: partitions, MemoryLimit: cacheLimit})
	t.Cleanup(func() { n.Close() })
	n.set.Limiter.Evictor.SetEviction(policy)
	return &cacheNodes{t, []*Node{n}, func(string) *Node { return n }}
}

// clusterCache starts a cluster with one node for each memory limit. A limit of 0 means no limit.
func clusterCache(t *testing.T, policy string, limits ...int64) (*cacheNodes, *testCluster) {
	c := startPeers(t, len(limits), wal.Never)
	c.awaitConverged(3)
	for i, n := range c.nodes {
		n.set.Limiter.Usage.SetLimit(limits[i])
		n.set.Limiter.Evictor.SetEviction(policy)
	}
	return &cacheNodes{t, c.nodes, func(key string) *Node { return c.leader(c.partitionOf(key)) }}, c
}

// callEntry encodes commands as one log entry. The arguments of each command are separated by
// spaces.
func callEntry(t *testing.T, commands ...string) []byte {
	entry := command.Begin(nil)
	for _, text := range commands {
		var args [][]byte
		for arg := range strings.FieldsSeq(text) {
			args = append(args, []byte(arg))
		}
		spec, err := types.Table().Resolve(args)
		if err == nil {
			entry, err = spec.Encode(entry, args, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	command.SetCount(entry, len(commands))
	return entry
}

// try submits entry once, without retrying, and waits for its result.
func (c *cacheNodes) try(key string, entry []byte) error {
	n := c.leader(key)
	o := newOutcome()
	if n.set.Limiter.Full() {
		return memory.ErrLimit
	}
	if _, err := n.set.Writer.Submit(n.set.Partition([]byte(key)), n.Now(), entry, o); err != nil || !n.Clustered() {
		return err
	}
	return <-o.done
}

// write executes commands on key, retrying while the node is busy. It fails the test if they are
// rejected because of the memory limit.
func (c *cacheNodes) write(key string, commands ...string) {
	c.t.Helper()
	entry := callEntry(c.t, commands...)
	suite.Eventually(c.t, "a write succeeds", func() bool {
		err := c.try(key, entry)
		if errors.Is(err, memory.ErrLimit) {
			c.t.Fatalf("write of %s returned ErrLimit, want eviction to free memory for it", key)
		}
		return err == nil
	})
}

// fill writes a 6 KB value that expires in the year 2200. kind names the command to use, such as
// "hset". Collections of this size are stored as trees.
func (c *cacheNodes) fill(kind, key string) {
	c.t.Helper()
	var text strings.Builder
	// Build a command with six 1000-digit elements, such as "hset key f0 00…0 f1 00…1". XADD also
	// needs the ID "*", and SET joins the elements into one value.
	fmt.Fprint(&text, kind, " ", key, map[string]string{"xadd": " *", "set": " "}[kind])
	for i := range 6 {
		prefix := map[string]string{"hset": " f%d ", "xadd": " f%d ", "zadd": " %d ", "set": "%d"}[kind]
		if prefix == "" {
			prefix = " %d"
		}
		fmt.Fprintf(&text, prefix+"%01000d", i, i)
	}
	c.write(key, text.String(), "pexpireat "+key+" 7258118400000")
}

func (c *cacheNodes) has(key string) bool {
	return c.leader(key).set.Partition([]byte(key)).Table.ValueBytes([]byte(key)) > 0
}

// churn writes the given number of keys. It fails the test if the data on n exceeds the limit by
// more than 25%, or falls below 90% of the limit once eviction has begun.
func (c *cacheNodes) churn(n *Node, kind, prefix string, keys int) {
	c.t.Helper()
	for i := range keys {
		c.fill(kind, fmt.Sprint(prefix, i))
		evicted := uint64(0)
		for _, peer := range c.all {
			evicted += peer.set.Limiter.Evictor.Evicted.Load()
		}
		if data := n.set.Limiter.Usage.Data(); (evicted > 0 && data < cacheLimit/10*9) ||
			data > cacheLimit*5/4 {
			c.t.Fatalf("after %d writes and %d evictions, Data() = %d, want 0.9 to 1.25 times the limit",
				i, evicted, data)
		}
	}
}

func TestEviction_KeepsTheCacheFullWithEveryTypeAndPolicy(t *testing.T) {
	kinds := []string{"set", "hset", "rpush", "sadd", "zadd", "xadd"}
	for _, policy := range []string{
		"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	} {
		t.Run(policy, func(t *testing.T) {
			c := singleCache(t, policy, 4)
			for _, kind := range kinds {
				c.churn(c.all[0], kind, kind, 400)
			}
			if evicted := c.all[0].status.Stats().Node.Evicted; evicted < 1000 {
				t.Errorf("Evicted = %d, want at least 1000", evicted)
			}
		})
	}
}

// An open view is the point-in-time image of a table that a snapshot or backup reads. It retains
// evicted values, but must not cause the evictor to empty the cache.
func TestEviction_KeepsTheCacheFullDuringASnapshot(t *testing.T) {
	c := singleCache(t, "allkeys-lru", 1)
	n := c.all[0]
	c.churn(n, "hset", "old", 800)
	view := n.set.Partitions()[0].Table.NewView()
	defer view.Close()
	c.churn(n, "hset", "new", 100)
	// Each key holds 6 KB, so 7000 bytes per key allows for overhead in a full cache.
	if keys := n.Keys(); keys < cacheLimit/7000 {
		t.Errorf("Keys() = %d, want at least %d", keys, cacheLimit/7000)
	}
	c.churn(n, "hset", "newer", 800)
	// The cache is so small that a single view would stay within the memory allowance, so open a
	// second one.
	backup := n.set.Partitions()[0].Table.NewView()
	defer backup.Close()
	// The open views keep evicted values in memory, so writes are rejected as busy until one of the
	// views has been read to its end.
	var err error
	for i := 0; !errors.Is(err, wal.ErrBusy) || n.set.Limiter.Usage.Used() < 2*cacheLimit; i++ {
		key := fmt.Sprint("more", i)
		if err = c.try(key, callEntry(t, fmt.Sprintf("rpush %s %06000d", key, 0))); errors.Is(err, memory.ErrLimit) {
			t.Fatal("write returned ErrLimit, want success or ErrBusy")
		}
		if used := n.set.Limiter.Usage.Used(); used > cacheLimit+7<<20 {
			t.Fatalf("Used() = %d, want at most 7 MiB above the limit", used)
		}
	}
	// Read the first view to its end, which releases the values that it retained. Writes must then
	// succeed again.
	for entries := view.Next(nil); len(entries) > 0; entries = view.Next(entries) {
	}
	c.churn(n, "hset", "last", 10)
}

func TestEviction_KeepsTheCacheFullInACluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, cluster := clusterCache(t, "allkeys-lru", cacheLimit, cacheLimit, cacheLimit)
		c.churn(c.all[0], "hset", "old", 800)
		// While the cache is full, move half of partition 0 to a new partition 4. The split must
		// not cause extra evictions or make new keys look old.
		cluster.split(0, 4)
		cluster.awaitSplit(0, 4)
		suite.Eventually(t, "the cache stays full", func() bool {
			return c.all[0].set.Limiter.Usage.Data() > cacheLimit/100*95
		})
		c.churn(c.all[0], "hset", "new", 100)
		for i := range 100 {
			if !c.has(fmt.Sprint("new", i)) {
				t.Errorf("key new%d was evicted, want only old keys to be evicted", i)
			}
		}
	})
}

func TestEviction_FreesMemoryOnAFollowerWithASmallerLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Only node 1 has a limit, so the other nodes must evict on its behalf in the partitions
		// that they lead.
		c, _ := clusterCache(t, "allkeys-lru", 0, cacheLimit, 0)
		c.churn(c.all[1], "hset", "key", 1000)
	})
}

// The old keys are spread over all partitions, while the new keys all go to one. Eviction must
// choose the least recently used keys across partitions.
func TestEviction_EvictsTheLeastRecentlyUsedKeys(t *testing.T) {
	c := singleCache(t, "allkeys-lru", 4)
	n := c.all[0]
	for i := range 450 {
		c.fill("hset", fmt.Sprint("old", i))
	}
	// Touch the 20 oldest keys, half by writing and half by reading, so that they count as recently
	// used.
	for i := range 20 {
		key := []byte(fmt.Sprint("old", i))
		if i%2 == 0 {
			c.write(string(key), fmt.Sprintf("hset %s f0 %01000d", key, 7))
			continue
		}
		table := n.set.Partition(key).Table
		s := table.Stripe(table.Hash(key))
		s.Lock()
		s.Find(table.Hash(key), key, new(store.Entry))
		s.Unlock()
	}
	for i := range 300 {
		c.fill("hset", fmt.Sprint("{tag}new", i))
	}
	// Each row is a range of keys, [from, to), and whether they must exist. The new, the touched
	// and the youngest old keys must survive, while the oldest untouched keys, old20 to old69, must
	// be evicted.
	for _, want := range []struct {
		prefix   string
		from, to int
		exist    bool
	}{{"{tag}new", 0, 300, true}, {"old", 0, 20, true}, {"old", 400, 450, true}, {"old", 20, 70, false}} {
		var wrong []string
		for i := want.from; i < want.to; i++ {
			if key := fmt.Sprint(want.prefix, i); c.has(key) != want.exist {
				wrong = append(wrong, key)
			}
		}
		// The victims come from a random sample, so a few of the oldest keys can survive.
		const maxSurvivors = 20
		if len(wrong) > maxSurvivors || (want.exist && len(wrong) > 0) {
			t.Errorf("keys %v: exist = %v, want %v", wrong, !want.exist, want.exist)
		}
	}
}

func TestEviction_RejectsAValueThatWouldEmptyTheCache(t *testing.T) {
	c := singleCache(t, "allkeys-lru", 4)
	c.churn(c.all[0], "set", "key", 700)
	huge := command.AppendPut(command.Begin(nil), []byte("huge"), make([]byte, cacheLimit), command.PutOp{})
	var err error
	suite.Eventually(t, "the write no longer returns ErrBusy", func() bool {
		err = c.try("huge", huge)
		return !errors.Is(err, wal.ErrBusy)
	})
	if !errors.Is(err, memory.ErrLimit) {
		t.Errorf("writing a value as large as the limit returned %v, want ErrLimit", err)
	}
}

// All writes are submitted before the first one is applied, so the limit holds only if memory is
// reserved for proposed writes.
func TestMemoryLimit_CountsProposedWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, _ := clusterCache(t, "noeviction", cacheLimit, cacheLimit, cacheLimit)
		for range 100 {
			c.write("{a}", fmt.Sprintf("rpush {a} %05000d", 0))
		}
		// Each of these commands is only a few bytes long but creates a 500 KB value, so 100 of
		// them would far exceed the limit.
		for _, format := range []string{"copy {a} {a}%d", "setrange {a}%d 500000 x"} {
			n := c.leader("{a}")
			var outcomes []*outcome
			for i := 0; i < 100 && !n.set.Limiter.Full(); i++ {
				o := newOutcome()
				if _, err := n.set.Writer.Submit(n.set.Partition([]byte("a")), n.Now(), callEntry(t, fmt.Sprintf(format, i)), o); err == nil {
					outcomes = append(outcomes, o)
				}
			}
			for _, o := range outcomes {
				<-o.done
			}
			if data := n.set.Limiter.Usage.Data(); data > cacheLimit*5/4 {
				t.Fatalf("after %d writes of %q, Data() = %d, want at most 1.25 times the limit",
					len(outcomes), format, data)
			}
			for i := range 100 {
				suite.Eventually(t, "a copy is deleted", func() bool {
					o := newOutcome()
					entry := command.AppendDelete(command.Begin(nil), fmt.Appendf(nil, "{a}%d", i), command.DeleteOp{})
					_, err := c.leader("a").set.Writer.Submit(c.leader("a").set.Partition([]byte("a")), n.Now(), entry, o)
					return err == nil && <-o.done == nil
				})
			}
			suite.Eventually(t, "all reservations are freed", func() bool {
				return !n.set.Partition([]byte("a")).HasReservations()
			})
		}
	})
}
