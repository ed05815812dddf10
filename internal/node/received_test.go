//go:build integration || long

package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how a follower receives and installs snapshots. The tests build a snapshot as a
// leader would, pass it directly to the follower's receiver, and use file system hooks to force
// races and errors. A snapshot is published when its file is renamed to its final name.
//
// startPeers(t, n, policy) starts n in-process nodes with in-memory disks and the given fsync
// policy, and awaitConverged(r) waits until the cluster has settled with r replicas per partition.
// bubble runs a test with a simulated clock and network, so sleeps take no real time. A node's Raft
// loop is the goroutine that drives all of its Raft groups, and loop.Do runs a function on it.
// Partition p is group p+1.

// A snapshotTransfer is a snapshot as a leader would send it to a follower.
type snapshotTransfer struct {
	header, file []byte
	index        uint64
}

// newTransfer builds a snapshot for the replica of p on n. The snapshot has no keys, only a copy of
// the replica's own replicated state, and is sent in a later term, as if by a new leader. Its index
// is the replica's index plus ahead. For example, an ahead of 100 yields a snapshot that the
// replica needs, and 0 yields a redundant one.
func newTransfer(t *testing.T, n *Node, p *partition.Partition, ahead uint64) snapshotTransfer {
	t.Helper()
	var st raftgroup.Status
	n.loop.DoAndWait(func() { st, _ = n.loop.Host().Status(partition.GroupID(p.Number)) })
	var state statemachine.State
	var replicated []byte
	p.Locked(func(g *statemachine.Group) { state, replicated = g.State(), g.AppendState(nil) })
	term := st.Term + 10
	// A different term at an index that is already committed would halt the replica.
	if ahead > 0 {
		state.Term = term
	}
	fs := vfs.NewMem()
	info, err := snapshot.Write(t.Context(), fs, "/", snapshot.Meta{
		Group: partition.GroupID(p.Number), Term: state.Term, Index: state.Index + ahead, Timestamp: state.Timestamp,
		Partitions: uint32(len(n.set.Present())), Cluster: n.dir.Cluster, State: replicated, Raft: true,
	}, nil, snapshot.WriteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	sender := st.Conf.Voters[0]
	if sender == st.Replica {
		sender = st.Conf.Voters[1]
	}
	// The header consists of the group, the receiving replica's ID, the sending replica's ID and
	// the sender's term.
	header := binary.LittleEndian.AppendUint32(nil, partition.GroupID(p.Number))
	header = binary.LittleEndian.AppendUint64(header, st.Replica)
	header = binary.LittleEndian.AppendUint64(header, sender)
	header = binary.LittleEndian.AppendUint64(header, term)
	f, err := fs.Open(info.Path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return snapshotTransfer{header, b, info.Index}
}

func (s snapshotTransfer) sendTo(ctx context.Context, n *Node) error {
	return n.receiver.Receive(ctx, n.dir.Node, s.header, int64(len(s.file)), bytes.NewReader(s.file))
}

// follower returns a node that replicates the given partition without leading it, along with its
// partition and its file system hook.
func (c *testCluster) follower(number int) (*Node, *partition.Partition, *switchableHook) {
	c.t.Helper()
	leader := c.leader(number)
	for i, n := range c.nodes {
		if p := n.set.Partitions()[number]; n != leader && n.set.Reader.HasReplica(p) {
			return n, p, c.hooks[i]
		}
	}
	c.t.Fatal("no node is a follower")
	return nil, nil, nil
}

// A deposed leader that still believes it leads sends one snapshot, and its successor sends
// another. Both files are published before the Raft loop sees either of them.
func TestReceivedSnapshot_OneOfTwoConcurrentSnapshotsIsInstalled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		for partition := range c.nodes[0].set.Present() {
			n, p, hook := c.follower(partition)
			all := []snapshotTransfer{newTransfer(t, n, p, 100), newTransfer(t, n, p, 200)}
			// Hold the first transfer at its file sync until the second one reaches the same point.
			var published atomic.Int32
			both := make(chan struct{})
			hook.set(func(op vfs.Op) error {
				if op.Kind != vfs.OpSync || !strings.Contains(op.Name, "snapshots/p") {
					return nil
				}
				if published.Add(1) == 2 {
					// Stall the Raft loop briefly, so that both snapshots can be waiting for it
					// when it decides.
					n.loop.Do(func() { time.Sleep(50 * time.Millisecond) })
					close(both)
				}
				<-both
				return nil
			})
			var arrivals sync.WaitGroup
			errs := make([]error, len(all))
			for i, s := range all {
				arrivals.Go(func() { errs[i] = s.sendTo(t.Context(), n) })
			}
			arrivals.Wait()
			hook.clear()
			acceptedIndex := uint64(0)
			for i, err := range errs {
				if err == nil {
					acceptedIndex = max(acceptedIndex, all[i].index)
				}
			}
			if acceptedIndex == 0 {
				t.Fatalf("partition %d: neither snapshot was accepted: %v", partition, errs)
			}
			suite.Eventually(t, "the accepted snapshot is installed", func() bool {
				return p.State().Index >= acceptedIndex
			})
		}
	})
}

// Once a replica has accepted a snapshot, it can no longer reject it. It must therefore retry if it
// temporarily cannot open the file.
func TestReceivedSnapshot_IsInstalledDespiteATemporaryEMFILE(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		n, p, hook := c.follower(0)
		s := newTransfer(t, n, p, 100)
		var opens atomic.Int32
		hook.set(func(op vfs.Op) error {
			switch {
			case op.Kind == vfs.OpOpen && strings.HasSuffix(op.Name, snapshot.FileName(partition.GroupID(0), s.index)) && opens.Add(1) <= 3:
				return syscall.EMFILE
			case op.Kind == vfs.OpRemove && strings.Contains(op.Name, "snapshots/"):
				// Failing to remove older snapshots must be harmless.
				return syscall.EIO
			}
			return nil
		})
		defer hook.clear()
		if err := s.sendTo(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		suite.Eventually(t, "the snapshot is installed", func() bool { return p.State().Index >= s.index })
		// The hook fails the first three opens, so the fourth is the first that can succeed.
		if opens.Load() < 4 {
			t.Errorf("the snapshot file was opened %d times, want at least 4", opens.Load())
		}
	})
}

// A snapshot that has become obsolete by the time its transfer completes must be deleted.
func TestReceivedSnapshot_RejectedSnapshotLeavesNoFile(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		n, p, hook := c.follower(0)
		s := newTransfer(t, n, p, 50)
		newer := newTransfer(t, n, p, 500)
		var once sync.Once
		// While the older snapshot is being synced, the hook delivers the newer one, which makes
		// the older one obsolete.
		var newerErr error
		hook.set(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.Contains(op.Name, snapshot.FileName(partition.GroupID(0), s.index)) {
				once.Do(func() { newerErr = newer.sendTo(t.Context(), n) })
			}
			return nil
		})
		err := s.sendTo(t.Context(), n)
		hook.clear()
		if newerErr != nil || (err != nil && !strings.Contains(err.Error(), "does not need the snapshot")) {
			t.Fatalf("receiving the newer snapshot returned %v and the older %v; want nil, and nil or a "+
				"rejection as obsolete", newerErr, err)
		}
		suite.Eventually(t, "the newer snapshot is installed", func() bool { return p.State().Index >= newer.index })
		for _, path := range files(t, n.opts.FS, "snapshots", "") {
			if strings.Contains(path, snapshot.FileName(partition.GroupID(0), s.index)) {
				t.Errorf("obsolete snapshot %s was not deleted", path)
			}
		}
	})
}

// A replica that was killed may have more entries than its leader knows about. If it rejected the
// leader's snapshot, the leader would resend it forever.
func TestReceivedSnapshot_RedundantSnapshotIsNotAnError(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		n, p, _ := c.follower(0)
		s := newTransfer(t, n, p, 0)
		if err := s.sendTo(t.Context(), n); err != nil {
			t.Errorf("receiving a redundant snapshot returned %v, want nil", err)
		}
		for _, path := range files(t, n.opts.FS, "snapshots", "") {
			if strings.Contains(path, snapshot.FileName(partition.GroupID(0), s.index)) {
				t.Errorf("redundant snapshot %s was published", path)
			}
		}
	})
}

// This test removes a replica just as one of its snapshots, either received or written locally, is
// about to be published. No snapshot file may be left behind.
func TestReceivedSnapshot_SnapshotDoesNotOutliveItsReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		for _, local := range []bool{false, true} {
			number := 0
			if local {
				number = 1
			}
			n, p, hook := c.follower(number)
			group := partition.GroupID(number)
			s := newTransfer(t, n, p, 100)
			var once sync.Once
			hook.set(func(op vfs.Op) error {
				// Snapshot file names begin with "p" and the five-digit group number.
				if op.Kind != vfs.OpRename || !strings.Contains(op.Name, "snapshots/p0000"+string(rune('0'+group))) {
					return nil
				}
				once.Do(func() {
					n.loop.DoAndWait(func() {
						st, _ := n.loop.Host().Status(group)
						n.remover.RemoveUnwanted(&st, &meta.Placement{})
					})
					for deadline := time.Now().Add(200 * time.Millisecond); time.Now().Before(deadline) && p.Mode() != partition.ModeAbsent; {
						// Give a removal that fails to wait for the snapshot time to run.
						time.Sleep(time.Millisecond)
					}
				})
				return nil
			})
			if local {
				if _, err := n.files.Write(t.Context(), p); err != nil {
					t.Fatal(err)
				}
			} else if err := s.sendTo(t.Context(), n); err == nil {
				t.Error("a snapshot for a removed replica was accepted")
			}
			suite.Eventually(t, "the replica is dropped", func() bool { return p.Mode() == partition.ModeAbsent })
			hook.clear()
			for i, other := range c.nodes {
				if other != n {
					continue
				}
				for _, path := range files(t, c.disks[i], "snapshots", "") {
					if strings.Contains(path, "p0000"+string(rune('0'+group))) {
						t.Errorf("local=%v: snapshot %s remains after its replica was removed", local, path)
					}
				}
			}
		}
	})
}

// If a disk error interrupts the removal of a replica, the node must retry. Otherwise the partition
// could not return to this node until the next restart.
func TestReceivedSnapshot_DropIsRetriedAfterADiskError(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 2, wal.Always)
		c.awaitConverged(2)
		n, p, hook := c.follower(0)
		if _, err := n.files.Write(t.Context(), p); err != nil { // create a file to remove
			t.Fatal(err)
		}
		var failures atomic.Int32
		hook.set(func(op vfs.Op) error {
			// Fail only the first attempt to delete a snapshot of group 1, which is partition 0.
			if op.Kind == vfs.OpRemove && strings.Contains(op.Name, "snapshots/p00001") && failures.Add(1) == 1 {
				return syscall.EIO
			}
			return nil
		})
		n.loop.DoAndWait(func() {
			// An empty placement does not list this replica, so the node removes it.
			st, _ := n.loop.Host().Status(1)
			n.remover.RemoveUnwanted(&st, &meta.Placement{})
		})
		suite.Eventually(t, "the replica is dropped", func() bool { return p.Mode() == partition.ModeAbsent })
		if failures.Load() < 2 {
			t.Errorf("Remove was called %d times, want at least 2 (a failure and a retry)", failures.Load())
		}
	})
}

// The scheduler and the snapshot senders can all write a meta group snapshot. They must be
// serialized, because they use the same temporary file.
func TestReceivedSnapshot_MetaSnapshotHasOneWriterAtATime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 1, wal.Always)
		n := c.nodes[0]
		for round := range uint64(50) {
			st, _ := n.meta.SnapshotState()
			// Advance the applied index, so that each round has a new snapshot to write.
			n.meta.Advance(st.Index+1, st.Term, nil)
			var writers sync.WaitGroup
			for range 4 {
				writers.Go(func() {
					if err := n.files.WriteMeta(t.Context()); err != nil {
						t.Errorf("round %d: WriteMeta failed: %v", round, err)
					}
				})
			}
			writers.Wait()
			if t.Failed() {
				return
			}
		}
	})
}
