//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Followers report to their leaders when their memory is full, and the leaders then reject writes
// or evict keys on their behalf. This file tests that a follower that has stopped applying entries
// cannot block the cluster with an outdated report, and that it does not run out of memory when it
// returns.
//
// The tests use up memory with filler keys of fillerBytes each. startPeers(t, n, policy) starts n
// in-process nodes with in-memory disks and the given fsync policy, and awaitConverged(r) waits
// until the cluster has settled with r replicas per partition. bubble runs a test with a simulated
// clock and network, so sleeps take no real time. powerOff(i) simulates a power failure on node i,
// which loses its unsynced writes, and start(i) restarts the node. c.cache.try submits a write once
// and returns its error, while c.cache.write retries until it succeeds. hangLog blocks the syncs of
// a node's log until the function that it returns is called.

const (
	smallNode   = 2 // the only node with a memory limit
	smallLimit  = 2 << 20
	fillerBytes = 8000
	// tooManyFillers is the number of filler keys that add up to twice the small node's limit.
	tooManyFillers = 2 * smallLimit / fillerBytes
)

// unequalCluster is a three-node cluster in which one node, the small node, has a low memory limit.
type unequalCluster struct {
	*testCluster
	cache *cacheNodes
}

func startUnequal(t *testing.T) unequalCluster {
	c := startPeers(t, 3, wal.Always)
	c.awaitConverged(3)
	c.opts[smallNode].MemoryLimit = smallLimit
	c.nodes[smallNode].set.Limiter.SetMemoryLimit(smallLimit)
	return unequalCluster{c, &cacheNodes{t, c.nodes, func(key string) *Node { return c.leader(c.partitionOf(key)) }}}
}

func fillerKey(i int) string { return fmt.Sprint("filler-", i) }

// forEachFiller runs a command on each of the first count filler keys. The %s in format is replaced
// by the key.
func (c unequalCluster) forEachFiller(count int, format string) {
	c.t.Helper()
	for i := range count {
		c.cache.write(fillerKey(i), fmt.Sprintf(format, fillerKey(i)))
	}
}

func (c unequalCluster) deleteFillers(count int) {
	c.t.Helper()
	for i := range count {
		c.deleteKey(fillerKey(i))
	}
}

func (c unequalCluster) deleteKey(key string) {
	c.t.Helper()
	entry := command.AppendDelete(command.Begin(nil), []byte(key), command.DeleteOp{})
	suite.EventuallySucceeds(c.t, func() error { return c.cache.try(key, entry) })
}

// followedKey returns a key in a partition that the small node does not lead.
func (c unequalCluster) followedKey() string {
	for number, p := range c.nodes[smallNode].set.Present() {
		if !p.Leads() {
			return c.keyOf(number)
		}
	}
	c.t.Fatal("test setup: the small node leads all partitions")
	return ""
}

// setFiller is the format of a command that sets a key to a value of fillerBytes bytes.
var setFiller = "set %s " + strings.Repeat("x", fillerBytes)

func (c unequalCluster) wantWritesInAllPartitions() {
	c.t.Helper()
	for number := range c.nodes[0].set.Present() {
		if err := c.tryPut(c.keyOf(number), "v"); err != nil {
			c.t.Errorf("a write to partition %d failed: %v", number, err)
		}
	}
}

// smallNodeFaults are the ways to stop the small node from applying entries for the rest of a test.
var smallNodeFaults = map[string]func(unequalCluster){
	"dead node": func(c unequalCluster) { c.powerOff(smallNode) },
	"hung disk": func(c unequalCluster) { c.t.Cleanup(c.hooks[smallNode].hangLog()) },
	"halted replicas": func(c unequalCluster) {
		n := c.nodes[smallNode]
		n.loop.DoAndWait(func() {
			n.loop.Host().Groups(func(group uint32) {
				if st, _ := n.loop.Host().Status(group); group > 0 && !st.Leads {
					n.loop.Host().Halt(group)
				}
			})
			// This makes the node give up its leaderships.
			n.gossip.SetFlag(peers.Stopping, true)
		})
	},
}

// The small node reports that its memory is full and then stops applying entries, so it cannot
// withdraw the report. The leaders must stop honoring the outdated report and accept writes again.
func TestOutdatedReport_DoesNotBlockWrites(t *testing.T) {
	t.Parallel()
	for name, inject := range smallNodeFaults {
		bubble.Run(t, name, func(t *testing.T) {
			c := startUnequal(t)
			for i := 0; ; i++ {
				key := fillerKey(i)
				if err := c.cache.try(key, callEntry(t, fmt.Sprintf(setFiller, key))); errors.Is(err, memory.ErrLimit) {
					break
				} else if i == tooManyFillers {
					t.Fatal("no write returned ErrLimit, want the leaders to respect a healthy follower's limit")
				}
			}
			key := c.followedKey()
			inject(c)
			c.deleteKey(key) // make the small node fall behind
			// Wait for the leaders to notice that the node's report is outdated.
			time.Sleep(8 * time.Second)
			c.wantWritesInAllPartitions()
		})
	}
}

// Evictions cannot free memory on a follower that applies no entries, so the leaders must not keep
// evicting for it.
func TestOutdatedReport_DoesNotDrainTheCache(t *testing.T) {
	t.Parallel()
	for name, inject := range smallNodeFaults {
		bubble.Run(t, name, func(t *testing.T) {
			c := startUnequal(t)
			small := c.nodes[smallNode].set.Limiter
			// Fill the small node with its limit disabled, and then set the limit to 90% of its
			// data, so that it reports being full.
			small.SetMemoryLimit(0)
			c.forEachFiller(tooManyFillers/2, setFiller)
			small.SetMemoryLimit(small.Usage.Data() / 10 * 9)
			time.Sleep(time.Second)
			before := c.nodes[0].Keys()

			inject(c)
			// Enable eviction on the healthy nodes only after the fault. If they kept honoring the
			// report, they would evict every key.
			for _, n := range c.nodes[:smallNode] {
				n.set.Limiter.Evictor.SetEviction("allkeys-random")
			}
			time.Sleep(30 * time.Second)
			if after := c.nodes[0].Keys(); after < before*9/10 {
				t.Errorf("%d of %d keys remain, want at least 90%%", after, before)
			}
		})
	}
}

// While the small node is down, the data grows beyond its limit. When it returns, it must pause
// replication instead of running out of memory, and resume once keys are deleted or the limit is
// raised.
func TestReturningReplica_PausesUntilTheDataFits(t *testing.T) {
	t.Parallel()
	// Each key names the way in which the small node catches up, and its value is the command that
	// produces the missed writes.
	missedWrites := map[string]string{
		// The leaders keep the short SETRANGE entries in memory, but not the long SET entries,
		// which therefore have to be sent as a snapshot.
		"log":      "setrange %s " + strconv.Itoa(fillerBytes) + " x",
		"snapshot": setFiller,
	}
	remedies := map[string]func(unequalCluster){
		"deletions":    func(c unequalCluster) { c.deleteFillers(tooManyFillers * 7 / 8) },
		"higher limit": func(c unequalCluster) { c.nodes[smallNode].set.Limiter.SetMemoryLimit(8 * smallLimit) },
	}
	for missed, write := range missedWrites {
		for name, remedy := range remedies {
			bubble.Run(t, missed+", "+name, func(t *testing.T) {
				c := startUnequal(t)
				c.powerOff(smallNode)
				c.forEachFiller(tooManyFillers, write)
				c.start(smallNode)
				time.Sleep(10 * time.Second)
				c.wantPaused()
				c.wantWritesInAllPartitions()

				healthtest.Incident(t, health.ReplicationOutOfMemory, "", c.findings(0), func() {
					healthtest.Incident(t, health.ReplicaBehind, "", c.findings(0), func() { remedy(c) })
				})
				suite.Eventually(t, "the cluster is healthy", func() bool {
					return status.Evaluate(c.nodes[0].status.ClusterStatus(t.Context())).Verdict == status.Healthy
				})
				// Compare the hashes of all replicas, to check that the small node has the same
				// data as the others.
				c.wantAllEqual(c.verify())
			})
		}
	}
}

// The writes reach the small node while they are still uncommitted, but it can apply them only
// after the fault has cleared. It must pause before they take it far above its limit.
func TestReturningReplica_PausesBeforeWritesThatWereQueuedForIt(t *testing.T) {
	t.Parallel()
	freeze := func(c unequalCluster) (end func()) {
		thawed := make(chan struct{})
		c.nodes[smallNode].loop.Do(func() { <-thawed })
		return func() { close(thawed) }
	}
	for name, fault := range map[string]struct {
		begin func(unequalCluster) (end func())
		// keysPerEntry is the number of SETRANGE commands in each log entry. Each command is short,
		// but allocates fillerBytes when it is applied.
		keysPerEntry int
	}{
		"hung disk":   {func(c unequalCluster) func() { return c.hooks[smallNode].hangLog() }, 10},
		"frozen node": {freeze, 100},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			c := startUnequal(t)
			key := c.followedKey()
			var writes []string
			for i := range tooManyFillers {
				writes = append(writes, fmt.Sprintf("setrange {%s}%d %d x", key, i, fillerBytes))
			}
			end := sync.OnceFunc(fault.begin(c))
			defer end()
			for entry := range slices.Chunk(writes, fault.keysPerEntry) {
				c.cache.write(key, entry...)
			}
			time.Sleep(3 * time.Second)
			end()
			time.Sleep(10 * time.Second)
			c.wantPaused()
			c.wantWritesInAllPartitions()
		})
	}
}

// AdmitEntries decides how many of a leader's entries a follower has enough memory to accept. It
// must not admit an oversized entry while the partition is busy applying a long-running one.
func TestReturningReplica_AdmitsNoEntryOfUnknownSizeDuringALongEntry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Never)
		c.awaitConverged(3)
		key := c.keyOf(0)
		n, _, release := c.beginLongEntry(key)
		defer release()
		n.set.Limiter.Usage.SetLimit(smallLimit)

		// The index is passed as the commit index too, so the entry counts as already committed, as
		// it would for a follower that is catching up.
		index := uint64(1000)
		tooLarge := &raftpb.Entry{Index: &index, Data: callEntry(t, fmt.Sprintf("setrange %s %d x", key, 2*smallLimit))}
		n.loop.DoAndWait(func() {
			if n.supervisor.AdmitEntries(partition.GroupID(0), []*raftpb.Entry{tooLarge}, index, false) != 0 {
				t.Error("AdmitEntries admitted an entry that adds twice the memory limit, want 0 entries")
			}
		})
	})
}

// wantPaused checks that the small node stays near its memory limit, that the cluster status
// advises raising the limit, and that the node is not sent snapshots that it cannot load.
func (c unequalCluster) wantPaused() {
	c.t.Helper()
	small := c.nodes[smallNode]
	var before, after stats.Transfers
	small.receiver.AddStats(&before)
	time.Sleep(10 * time.Second)
	small.receiver.AddStats(&after)
	if after != before {
		c.t.Errorf("snapshot transfers to the paused node changed from %+v to %+v, want no change", before, after)
	}
	if data := small.set.Limiter.Usage.Data(); data > smallLimit*3/2 {
		c.t.Errorf("Data() = %d, want at most 1.5 times the limit of %d", data, smallLimit)
	}
	health := status.Evaluate(c.nodes[0].status.ClusterStatus(c.t.Context()))
	if !strings.Contains(fmt.Sprint(health), "Raise its memory-limit") {
		c.t.Errorf("cluster health = %v, want advice to raise the memory limit", health)
	}
}
