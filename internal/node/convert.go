package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// The mode of a node depends on its options, and the directory may have been written in the other mode. Then
// recovery converts it before the node is ready, by appending a few records for each partition:
//
//	to Raft         the entry that starts the timeline of this process, and the first hard state
//	to standalone   a hard state that commits the whole log, RecordStandalone, and that same entry
//
// The entry keeps the other records from being truncated until a snapshot has the new mode. It also puts a new
// replica with an empty log behind the leader, so that peers get the standalone entries only as a snapshot. It must
// start the timeline, because the directory may be an old copy, and a lost write may have had its index.
//
// The records of a partition are appended together. After a crash, the next start converts the other partitions.
// See docs/decisions/0099.

// convert brings the partitions into the mode of this process, and makes that durable.
func (r *recovery) convert(ctx context.Context) error {
	state := r.describe()
	toRaft := r.opts.hasPeerAddr()
	groups := slices.DeleteFunc(slices.Clone(r.groups[1:]), func(g *datadir.GroupRecovery) bool {
		if toRaft {
			return state.StatusOf(g) != statusStandalone
		}
		return !g.NeedsCommits()
	})
	if len(groups) == 0 {
		return nil
	}
	// Without its file, a sideloaded value depends on the log of another partition, which could move to a peer.
	if err := r.sideloaded.Flush(ctx); err != nil {
		return err
	}
	var batches [][]*wal.Record
	if _, started := r.groups[0].Raft(); !started { // CheckGroups expects this record beside any Raft partition
		first := raftgroup.StateRecord(0, raftgroup.HardState{Replica: raftgroup.FirstReplica})
		batches = append(batches, []*wal.Record{&first})
	}
	for _, g := range groups {
		records, err := r.conversionOf(g, toRaft)
		if err != nil {
			return err
		}
		batches = append(batches, records)
	}
	for _, records := range batches {
		_, err := r.log.AppendReserved(records...)
		for errors.Is(err, wal.ErrBusy) && timeutil.Sleep(ctx, time.Millisecond) { // its next file is not ready yet
			_, err = r.log.AppendReserved(records...)
		}
		if err != nil {
			return err
		}
	}
	if err := r.log.Sync(ctx); err != nil {
		return err
	}
	for _, rec := range slices.Concat(batches...) { // so the node is in the state that a later start would find
		if err := r.groups[rec.Group].Add(rec); err != nil {
			return err
		}
	}
	return nil
}

// conversionOf returns the records that convert one partition, whose only replica is on this node.
func (r *recovery) conversionOf(g *datadir.GroupRecovery, toRaft bool) (records []*wal.Record, err error) {
	machine := r.partitions[g.Group()-1].Group()
	if g.NeedsCommits() {
		// The only voter is its own majority, so its whole log is committed.
		hard, _ := g.Raft()
		hard.Replica = raftgroup.FirstReplica // a repair may have cut off the hard state
		hard.Commit = g.Last()
		committed := raftgroup.StateRecord(g.Group(), hard)
		if err := g.Add(&committed); err != nil {
			return nil, err
		}
		if !toRaft && machine.Locks() != nil {
			return nil, ErrPendingTransaction
		}
		records = append(records, &committed, &wal.Record{Group: g.Group(), Type: raftgroup.RecordStandalone})
	}
	entry := new(wal.Record)
	if r.dir.Created { // no other process has written here, and the log needs a time
		machine.Prepare(entry, r.set.Now(), command.AppendClock(command.Begin(nil)))
	} else {
		machine.Prepare(entry, machine.Timestamp(), command.AppendTimeline(command.Begin(nil), uint32(r.timeline)))
	}
	records = append(records, entry)
	if toRaft {
		first := raftgroup.HardState{Replica: raftgroup.FirstReplica, Term: entry.Term, Commit: entry.Index}
		records = append(records, new(raftgroup.StateRecord(g.Group(), first)))
	}
	return records, nil
}

// ErrPendingTransaction refuses a standalone start, because only the coordinator of Raft groups can end a transaction.
var ErrPendingTransaction = errors.New("the node stopped during a transaction across partitions: " +
	"start it with its --peer-addr once more, and let it run for a few seconds")

// errHadPeers refuses a standalone start, because other nodes may still run and rely on this one.
var errHadPeers = errors.New("the data directory belongs to a cluster of several nodes: " +
	"start it with --peer-addr, and the --cluster-secret-file or certificates of its cluster")

// hadPeers reports whether the recovered directory shows any trace of another node.
func (r *recovery) hadPeers() bool {
	wasReplicated := func(g *datadir.GroupRecovery) bool {
		return g.Gone() > 0 || (g.NeedsCommits() && !r.onlyReplica(g.Group()))
	}
	return !r.alone() || slices.ContainsFunc(r.groups[1:], wasReplicated)
}

// onlyReplica reports whether the configuration of a partition is still that of its first replica.
func (r *recovery) onlyReplica(group uint32) bool {
	return r.configuration(group).IsAlone(r.dir.Node)
}

// configuration returns the members of a partition's group, as far as recovery has got.
func (r *recovery) configuration(group uint32) *raftgroup.Configuration {
	return r.partitions[group-1].Group().Configuration()
}
