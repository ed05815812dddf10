//go:build integration || long

package node

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// When a node's log is out of disk space, the Raft loop queues its records in an in-memory backlog.
// These tests check that nothing that depends on those records happens before they have been
// written.
//
// They use a simulated clock and network (bubble.Test). startPeers(t, n, wal.Always) starts n nodes
// on in-memory disks that sync every write, and awaitConverged(n) waits until each partition has n
// replicas. Filler records belong to unknownGroup, a Raft group that does not exist, so their type
// and index are arbitrary.

// holdRecords fills the log of node i, so that the records of its Raft groups queue up in the
// backlog until release is called. The disk is left with enough space for a snapshot, but not for
// another log segment.
func (c *testCluster) holdRecords(i int) (release func()) {
	c.t.Helper()
	n := c.nodes[i]
	c.disks[i].SetLimit(c.disks[i].Used() + 64<<10)
	rec := wal.Record{Group: unknownGroup, Type: 200, Index: 1}
	// Append ever smaller filler records until not even one byte fits.
	for size := 8 << 10; size > 0; {
		rec.Payload = make([]byte, size)
		if _, err := n.log.AppendReserved(&rec); errors.Is(err, wal.ErrNoSpace) {
			size /= 2
		}
		n.log.Kick()
	}
	// Propose a command to the meta group, which creates a record that has to wait. The command is
	// proposed, and followers accept it, as long as the disk has any free space.
	ctx, cancel := context.WithCancel(c.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = n.meta.Propose(ctx, &meta.UpdateMember{Node: n.network.Describe()})
	}()
	stopProposal := sync.OnceFunc(func() { cancel(); <-done })
	c.t.Cleanup(stopProposal)
	suite.Eventually(c.t, "records are waiting for log space", func() bool {
		hasBacklog := false
		n.loop.DoAndWait(func() { hasBacklog = n.loop.HasBacklog() })
		return hasBacklog
	})
	return func() {
		c.disks[i].SetLimit(math.MaxInt64)
		stopProposal()
	}
}

// The backlog may contain the replica's Raft hard state. If the snapshot were published first and
// the node crashed, it would find a snapshot without a hard state and fail to start.
func TestBacklog_NoSnapshotIsPublishedWhileRecordsWaitForSpace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		n, p, _ := c.follower(0)
		// Prepare a snapshot for n, a follower of partition 0, that is 1000 entries ahead of its
		// replica p. i is the index of n in the cluster.
		s := newTransfer(t, n, p, 1000)
		i := 0
		if c.nodes[1] == n {
			i = 1
		}
		// While the follower has a backlog, it must reject the snapshot and must not publish its
		// file.
		release := c.holdRecords(i)
		if err := s.sendTo(t.Context(), n); !errors.Is(err, wal.ErrNoSpace) {
			t.Errorf("receiving the snapshot returned %v, want ErrNoSpace", err)
		}
		for _, path := range files(t, n.opts.FS, "snapshots", "") {
			if strings.Contains(path, snapshot.FileName(partition.GroupID(0), s.index)) {
				t.Errorf("snapshot %s was published while records were waiting for space", path)
			}
		}
		release()
		suite.Eventually(t, "the snapshot is accepted once there is space", func() bool {
			return s.sendTo(t.Context(), n) == nil
		})
	})
}

// Before a node replies to its first peer, it durably records that it has had peers (see
// datadir.Dir.HadPeers). That marker must not reach the disk before the hard state that the peers
// will rely on, so the calls fail while there is a backlog.
func TestBacklog_NoPeerReliesOnANodeWhoseRecordsWaitForSpace(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.Always)
		n := c.nodes[0]
		o := peerOptions(t, vfs.NewMem(), wal.Always)
		// Build a bare network endpoint that acts as a new node asking to join.
		caller := peers.NewNetwork(meta.NodeInfo{ID: ring.NodeID{7}, Boot: 1}, metagroup.New(nil, nil, nil),
			peers.NewStates(), nil, nil)
		peers.NewGossip(peers.GossipConfig{Network: caller})
		if err := caller.Listen(transport.Options{Network: o.Network, Logger: n.logger}); err != nil {
			t.Fatal(err)
		}
		defer caller.Close()
		join, _ := json.Marshal(meta.Join{
			Cluster: n.dir.Cluster, Partitions: n.dir.Partitions,
			Node: meta.NodeInfo{ID: caller.Self(), Boot: 1, Addr: "asker:1", PeerAddr: "asker:2", Capacity: 1},
		})
		// With a backlog, both the request for information and the join must fail without setting
		// the marker.
		release := c.holdRecords(0)
		for _, kind := range []uint8{peers.CallInfo, peers.CallJoin} {
			_, err := caller.Call(t.Context(), n.network.PeerAddr(), kind, join)
			if err == nil || !strings.Contains(err.Error(), wal.ErrNoSpace.Error()) || n.dir.HadPeers() {
				t.Errorf("call %d: error = %v, HadPeers() = %v; want ErrNoSpace and false",
					kind, err, n.dir.HadPeers())
			}
		}
		release()
		suite.Eventually(t, "nodes can join once there is space", func() bool {
			_, err := caller.Call(t.Context(), n.network.PeerAddr(), peers.CallJoin, join)
			return err == nil
		})
		if !n.dir.HadPeers() {
			t.Error("HadPeers() = false, want true")
		}
	})
}

// A follower that is far behind can receive more records in a single append than fit in a log
// segment.
func TestBacklog_AppendMayExceedALogSegment(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.Always)
		n := c.nodes[0]
		// Build three segments' worth of 100-byte filler records.
		recs := make([]wal.Record, 3*n.opts.LogSegmentBytes/100)
		for i := range recs {
			recs[i] = wal.Record{Group: unknownGroup, Type: 200, Index: 1, Payload: make([]byte, 100)}
		}
		var err error
		n.loop.DoAndWait(func() { err = n.loop.Record(recs...) })
		if err != nil {
			t.Errorf("Record with %d records failed: %v", len(recs), err)
		}
	})
}
