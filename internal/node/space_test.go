//go:build integration || long

package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests clusters whose disks are full. The log rejects client writes while it still has
// some space reserved for Raft's own records, such as votes, so that elections and reads continue
// to work.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. c.put retries
// a write until it is acknowledged, and c.get performs a linearizable read. awaitReplicated waits
// until all running replicas hold the given keys and values. A node's Raft loop is the goroutine
// that drives all of its Raft groups, and loop.Do runs a function on it.

// tryPut writes key on its partition's leader and returns the result. Like a client, it retries
// while the leadership is moving or the node is busy. It also retries after an unknown outcome,
// which can occur because a node with a full disk gives up its leaderships.
func (c *testCluster) tryPut(key, value string) error {
	return c.tryWrite(key, command.AppendPut(command.Begin(nil), []byte(key), []byte(value), command.PutOp{}))
}

// tryWrite is like tryPut, for any entry that writes to key.
func (c *testCluster) tryWrite(key string, entry []byte) error {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		err := c.writeOnce(key, slices.Clone(entry))
		var notLeader *partition.NotLeaderError
		leaderChanging := errors.As(err, &notLeader) || errors.Is(err, partition.ErrNoLeader) ||
			errors.Is(err, partition.ErrUnknownOutcome)
		if (!leaderChanging && !errors.Is(err, wal.ErrBusy)) || time.Now().After(deadline) {
			return err
		}
	}
}

func (c *testCluster) writeOnce(key string, e []byte) error {
	n := c.leader(c.partitionOf(key))
	p := n.set.Partition([]byte(key))
	o := newOutcome()
	if _, err := n.set.Writer.Submit(p, n.Now(), e, o); err != nil {
		return err
	}
	select {
	case err := <-o.done:
		return err
	case <-time.After(time.Minute):
		return errors.New("no reply within a minute")
	}
}

// fillDisk uses up the free space on the disk of node i, and freeDisk removes that limit again.
func (c *testCluster) fillDisk(i int) { c.disks[i].SetLimit(c.disks[i].Used()) }
func (c *testCluster) freeDisk(i int) { c.disks[i].SetLimit(math.MaxInt64) }

// fillLogs writes until every partition has rejected a write with ErrNoSpace. It adds the
// acknowledged writes to want.
func (c *testCluster) fillLogs(want map[string]string) {
	c.t.Helper()
	rejected := map[int]bool{}
	for i := 0; len(rejected) < len(c.nodes[0].set.Present()); i++ {
		key := fmt.Sprint("fill-", i)
		value := strings.Repeat("x", 1000)
		switch err := c.tryPut(key, value); {
		case err == nil:
			want[key] = value
		case errors.Is(err, wal.ErrNoSpace):
			rejected[c.partitionOf(key)] = true
		default:
			c.t.Fatalf("write %d on full disks returned %v, want nil or ErrNoSpace", i, err)
		}
		if i > 20_000 {
			c.t.Fatal("the logs still accept writes after 20000 writes to full disks")
		}
	}
}

// readAll checks every key in want at every consistency level. Like a client, it retries while the
// leadership is moving.
func (c *testCluster) readAll(want map[string]string) {
	c.t.Helper()
	for key, value := range want {
		for _, level := range []wire.Consistency{wire.Linearizable, wire.Lease, wire.SessionReads, wire.Bounded, wire.Local} {
			got, err := c.read(key, level)
			for deadline := time.Now().Add(time.Minute); err != nil && time.Now().Before(deadline); got, err = c.read(key, level) {
				time.Sleep(10 * time.Millisecond)
			}
			if err != nil || got != value {
				c.t.Fatalf("read(%s, %v) = %d bytes, %v; want the %d bytes that were written",
					key, level, len(got), err, len(value))
			}
		}
	}
}

// read reads key once on its partition's leader, at the given consistency level.
func (c *testCluster) read(key string, level wire.Consistency) (string, error) {
	n := c.leader(c.partitionOf(key))
	p := n.set.Partition([]byte(key))
	arg := uint64(0)
	if level == wire.Bounded {
		arg = 1000 // in milliseconds
	}
	o := newOutcome()
	g, err := n.set.Reader.BeginRead(p, level, arg, o)
	if err == nil && g.Wait {
		select {
		case err = <-o.done:
		case <-time.After(time.Minute):
			err = errors.New("no reply within a minute")
		}
	}
	if err != nil {
		return "", err
	}
	got := lookUp(p, key)
	return got, n.set.Reader.EndRead(p, g)
}

// When all disks are full, writes must be rejected immediately while reads at all consistency
// levels continue, even after a leader has died. Writes must succeed again once space is available.
func TestFullDisk_ClusterServesReadsAndRejectsWrites(t *testing.T) {
	t.Parallel()
	for _, policy := range []wal.SyncPolicy{wal.Always, wal.EverySec} {
		bubble.Run(t, policy.String(), func(t *testing.T) {
			c := startPeers(t, 3, policy)
			c.awaitConverged(3)
			want := map[string]string{}
			for i := range 20 {
				key := fmt.Sprint("before-", i)
				want[key] = key
				c.put(key, key)
			}
			for i := range c.nodes {
				c.fillDisk(i)
			}
			c.fillLogs(want)
			for range 3 {
				c.readAll(want)
			}
			for i := range 20 {
				if err := c.tryPut(fmt.Sprint("refused-", i), "x"); !errors.Is(err, wal.ErrNoSpace) {
					t.Fatalf("write on full disks returned %v, want ErrNoSpace", err)
				}
			}
			// Deletions work until their share of the reserve is used up. After that they must be
			// rejected too, and must have left enough space for the election below.
			for i := 0; ; i++ {
				key := fmt.Sprint("before-", i)
				err := c.tryWrite(key, command.AppendDelete(command.Begin(nil), []byte(key), command.DeleteOp{}))
				if i >= 10 && errors.Is(err, wal.ErrNoSpace) {
					break
				}
				if err != nil {
					t.Fatalf("deletion %d on full disks returned %v, want nil", i, err)
				}
				delete(want, key)
			}
			// One node restarts on its full disk and the others hold an election, which must store terms and votes.
			dead := c.nodes[0]
			c.nodes[0] = nil
			dead.Close()
			for key := range want {
				c.get(key)
				break
			}
			c.start(0)
			for key, value := range want {
				if got := c.get(key); got != value {
					t.Fatalf("get(%q) = %d bytes, want the %d bytes that were written", key, len(got), len(value))
				}
			}
			for i := range c.nodes {
				c.freeDisk(i)
			}
			c.put("after", "after")
			want["after"] = "after"
			c.awaitReplicated(want)
		})
	}
}

// unknownGroup is the group ID of records that tests append to fill the log. Recovery must never
// see these records.
const unknownGroup = 1 << 9

// Here even the log's reserved space is used up. The groups' records must wait in memory while
// reads continue.
func TestFullDisk_CompletelyFullLogDoesNotStopReads(t *testing.T) {
	t.Parallel()
	// A completely full log cannot store a vote. If an overloaded machine stalls a leader for an
	// election timeout, no successor can be elected, so the test tries again. If the full log
	// itself blocks heartbeats, which would be a bug, every attempt fails.
	keptLeaders := false
	for deadline := time.Now().Add(3 * time.Minute); !keptLeaders && !t.Failed(); {
		if time.Now().After(deadline) {
			t.Fatal("a group lost its leader in every attempt")
		}
		bubble.Run(t, "attempt", func(t *testing.T) { keptLeaders = readWithFullLog(t) })
	}
}

// allHaveLeaders reports whether every replica knows its leader and no leadership transfer is in
// progress.
func (c *testCluster) allHaveLeaders() bool {
	led := true
	for _, n := range c.nodes {
		n.loop.DoAndWait(func() {
			n.loop.Host().Groups(func(group uint32) {
				st, _ := n.loop.Host().Status(group)
				led = led && st.Leader != 0 && !st.Transferring
			})
		})
	}
	return led
}

// freeDisksIfLeaderless waits until some group has no leader. It then sets freed and frees space on
// all disks, so that an election can take place.
func (c *testCluster) freeDisksIfLeaderless(ctx context.Context, freed *atomic.Bool) {
	for c.allHaveLeaders() {
		if !timeutil.Sleep(ctx, 20*time.Millisecond) {
			return
		}
	}
	freed.Store(true)
	for i := range c.nodes {
		c.freeDisk(i)
	}
}

// readWithFullLog runs one attempt of the test. It returns false if it had to free the disks early
// to allow an election.
func readWithFullLog(t *testing.T) bool {
	c := startPeers(t, 3, wal.Always)
	c.awaitConverged(3)
	want := map[string]string{}
	for i := range 20 {
		key := fmt.Sprint("before-", i)
		want[key] = key
		c.put(key, key)
	}
	for i := range c.nodes {
		c.fillDisk(i)
	}
	for _, n := range c.nodes {
		// Use up the space for ordinary records with filler. The record type is arbitrary.
		rec := wal.Record{Group: unknownGroup, Type: 200, Index: 1, Payload: make([]byte, 1000)}
		for err := error(nil); !errors.Is(err, wal.ErrNoSpace); _, err = n.log.Append(&rec) {
			n.log.Kick()
		}
	}
	suite.Eventually(t, "all nodes know that all disks are full, and leadership is stable", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *Node) bool {
			known := 0
			for _, id := range c.ids {
				if n.peers.HasFlag(id, peers.DiskFull) {
					known++
				}
			}
			// A node learns the flag from each of its peers, and tracks its own flag separately.
			return known != len(c.nodes)-1 || !n.own.HasFlag(peers.DiskFull)
		}) && c.allHaveLeaders()
	})
	for _, n := range c.nodes {
		// Use up the reserved space too, halving the record size until not even one byte fits.
		for size := 1000; size > 0; {
			rec := wal.Record{Group: unknownGroup, Type: 200, Index: 1, Payload: make([]byte, size)}
			if _, err := n.log.AppendReserved(&rec); errors.Is(err, wal.ErrNoSpace) {
				size /= 2
			}
		}
	}
	// Propose a command, which creates a record that no node has space for.
	ctx, cancel := context.WithCancel(t.Context())
	var background sync.WaitGroup
	var freed atomic.Bool
	background.Go(func() { _, _ = c.nodes[0].meta.Propose(ctx, &meta.Pause{}) })
	background.Go(func() { c.freeDisksIfLeaderless(ctx, &freed) })
	defer func() { cancel(); background.Wait() }()
	suite.Eventually(t, "a record waits for space", func() bool {
		return freed.Load() || slices.ContainsFunc(c.nodes, func(n *Node) bool {
			hasBacklog := false
			n.loop.DoAndWait(func() { hasBacklog = n.loop.HasBacklog() })
			return hasBacklog
		})
	})
	for range 3 {
		c.readAll(want)
	}
	err := c.tryPut("refused", "x")
	if freed.Load() {
		return false
	}
	if !errors.Is(err, wal.ErrNoSpace) {
		t.Fatalf("a write on the full disk returned %v, want ErrNoSpace", err)
	}
	for i := range c.nodes {
		c.freeDisk(i)
	}
	c.put("after", "after")
	want["after"] = "after"
	c.awaitReplicated(want)
	return true
}

// When one node's disk is full, the other nodes must take over its partitions, so that writes are
// rejected only temporarily. The node must become a leader again once it has space.
func TestFullDisk_NodeWhoseDiskIsFullGivesUpItsLeaderships(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		p := c.partitionOf("k")
		c.put("k", "before")
		var full *Node
		suite.Eventually(t, "the preferred leader leads", func() bool {
			full = c.leader(p)
			// Partition p is Raft group p+1, and Target[0] is its preferred leader.
			return full.meta.View().Group(uint64(p) + 1).Target[0].Node == full.dir.Node
		})
		i := slices.Index(c.nodes, full)
		c.fillDisk(i)
		want := map[string]string{}
		for round := 0; !full.own.HasFlag(peers.DiskFull); round++ {
			key := fmt.Sprint("fill-", round)
			want[key] = strings.Repeat("x", 1000)
			c.put(key, want[key])
		}
		suite.Eventually(t, "the full node leads no partition", func() bool {
			return !slices.ContainsFunc(full.set.Present(), full.set.Reader.Leads)
		})
		for round := range 300 { // more than the log's reserved space
			key := fmt.Sprint("on-", round)
			want[key] = strings.Repeat("y", 1000)
			if err := c.tryPut(key, want[key]); err != nil {
				t.Fatalf("write %d failed while one node's disk is full: %v", round, err)
			}
		}
		c.readAll(want)
		if got := lookUp(full.set.Partitions()[p], "k"); got != "before" {
			t.Errorf("a local read returned %q, want \"before\"", got)
		}
		c.freeDisk(i)
		suite.Eventually(t, "the node leads again", func() bool { return leadsItsShare(full) })
		c.awaitReplicated(want)
	})
}

// The follower's Raft loop is blocked while the leader sends more entries than the follower's log
// can hold. Only truncating the log can free space, and to do that the node must still be able to
// append a few records of its own.
func TestFullDisk_FollowerThatFillsUpInOneIterationRecovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		n, p, hook := c.follower(0)
		release := make(chan struct{})
		unblock := sync.OnceFunc(func() { close(release) })
		t.Cleanup(unblock)
		// Block snapshots, so that the log cannot be truncated.
		hook.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate && strings.HasPrefix(op.Name, "data/snapshots") {
				<-release
			}
			return nil
		})
		want := map[string]string{}
		writes := 0
		put := func() {
			key := fmt.Sprintf("key-%d", writes%20)
			if writes++; c.partitionOf(key) == p.Number {
				want[key] = strings.Repeat(string(rune('a'+writes%26)), 1000)
				c.put(key, want[key])
			}
		}
		for n.log.Stats().Segments < 4 {
			put()
		}
		i := slices.Index(c.nodes, n)
		// Leave enough space for snapshots, but not for another segment.
		c.disks[i].SetLimit(c.disks[i].Used() + 200<<10)
		// Write until the follower's log has noticed that its space is limited.
		for limited := false; !limited; _, _, limited = n.log.FreeBytes() {
			put()
		}
		n.loop.Do(func() { <-release })
		// About a quarter of these calls write to the partition, which is roughly 400 KB and more
		// than one 256 KiB segment.
		for range 1600 {
			put()
		}
		unblock()
		c.awaitReplicated(want)
	})
}
