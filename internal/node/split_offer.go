package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// Offered snapshots. A node that has missed a split is a voter of the new partition, but has no
// replica of it. Usually the new partition's leader sends it a snapshot. But if another of three
// nodes is lost first, no leader can be elected. So a replica without a leader offers its newest
// snapshot to the other voters, and a node that never had its replica begins with that. A snapshot
// has only committed entries, so the result is the same as if the node had applied the split and
// these entries itself.

const (
	// offerTerm in the header of a snapshot marks it as offered. No leader has this term.
	offerTerm = 0
	// offerAfter is the time without a leader before each offer: more than an election takes.
	offerAfter = 2 * time.Second
)

// offer offers a snapshot of a partition that was split off, if it has had no leader for
// offerAfter. On the worker.
func (t *snapshotSender) offer(st *raftgroup.Status, now time.Time) {
	p := t.partitions[st.Group-1]
	if st.Leader != 0 || p.LastLeaderAt.IsZero() || p.Offers.Load() > 0 || !p.Raft().Readable() {
		p.LastLeaderAt = now
	}
	if now.Sub(p.LastLeaderAt) < offerAfter {
		return
	}
	p.LastLeaderAt = now
	for _, r := range st.Conf.Replicas() {
		if r.Node == t.self || r.Role != raftgroup.Voter || t.peers.Silent(r.Node) {
			continue
		}
		s := raftgroup.SendSnapshot{Group: st.Group, Node: r.Node, To: r.ID, From: st.Replica, Term: offerTerm}
		p.Offers.Add(1)
		t.wg.Go(func() {
			defer p.Offers.Add(-1)
			if err := t.send(t.ctx, s); err != nil { // usual: the node has its replica
				t.logger.Debug("an offered snapshot was not taken", "group", s.Group, "to", s.Node, "err", err)
			}
		})
	}
}

// errLoaded prevents the publication of an offered snapshot that is in the table.
var errLoaded = errors.New("the snapshot is loaded")

// adopt begins a replica with an offered snapshot, if this node lacks it.
//
// The offered file is not kept, because it may have snapshot.Meta.Raft set. After a crash before
// the replica's first hard state, recovery would take such a file for proof of lost votes, and
// refuse to start. So the node writes its own first snapshot, as after a split.
func (t *snapshotReceiver) adopt(ctx context.Context, group uint32, id uint64, size int64, body io.Reader) error {
	if group > 0 && uint64(group) <= uint64(len(t.partitions)) {
		t.splitter.StopCopy(int(group) - 1)
	}
	lacks, reserved := false, false
	if !t.loop.DoAndWait(func() { lacks = t.splitter.Misses(group, id) }) || !lacks {
		return t.unwantedError(group, id)
	}
	var first snapshot.Meta
	_, err := t.store(ctx, group, size, body, func(_ context.Context, info snapshot.Info) error {
		if conf, err := configurationOf(group, info.Meta); err == nil && conf.ReplicaOn(t.self) == id {
			reserved = t.reserve(group, id)
		}
		if !reserved {
			return t.unwantedError(group, id)
		}
		first = info.Meta
		return cmp.Or(t.load(receivedSnapshot{info.Path, info.Meta}), errLoaded)
	})
	if !reserved {
		return err
	}
	if !errors.Is(err, errLoaded) { // the parent may already rely on the reservation; a restart undoes it
		t.fatal("begin a new partition", fmt.Errorf("offered snapshot of partition %d: %w", group-1, err))
		return err
	}
	q := t.partitions[group-1]
	t.files.setNewest(q.Number, 0) // load has counted the offered file
	if !t.splitter.Adopt(q, raftgroup.HardState{Replica: id, Term: first.Term, Commit: first.Index}) {
		return nodeapi.ErrClosed
	}
	t.logger.Info("a replica begins with a snapshot of another node, because this node has missed the split",
		"partition", group-1, "index", first.Index)
	return nil
}

// reserve ensures that neither the split nor a leader creates the replica too. It returns false if
// one of them was first.
func (t *snapshotReceiver) reserve(group uint32, id uint64) bool {
	lacks := false
	return t.loop.DoAndWait(func() {
		if lacks = t.splitter.Misses(group, id); lacks {
			t.partitions[group-1].Open()
			t.partitions[group-1].SetMode(partition.ModeForming)
		}
	}) && lacks
}
