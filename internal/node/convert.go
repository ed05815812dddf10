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

// A node's mode, standalone or Raft, is determined by its options, but the data directory may have
// been written in the other mode. In that case, recovery converts the directory before the node
// becomes ready, by appending a few log records for each partition:
//
//   - To convert to Raft, it appends an entry that starts a new timeline, followed by the
//     partition's first Raft hard state.
//   - To convert to standalone, it appends a hard state that commits the whole log, a
//     RecordStandalone record, and the same kind of entry.
//
// A timeline is a random ID for the entries that one process writes. The entry must start a new one
// because the directory may be an old copy, in which case a lost write may have used the same log
// index.
//
// The entry serves two purposes. It prevents the other records from being truncated until a
// snapshot has been taken in the new mode. It also ensures that a new replica with an empty log is
// behind the leader, so that peers receive the standalone entries only in the form of a snapshot.
//
// The records for one partition are appended together. If the node crashes during the conversion,
// the remaining partitions are converted at the next startup. See docs/design/log.md.

// convert converts the partitions to this process's mode and syncs the log.
func (r *recovery) convert(ctx context.Context) error {
	state := r.describe()
	toRaft := r.opts.hasPeerAddr()
	// Select the partitions that are in the other mode. Group 0 is the meta group, and NeedsCommits
	// reports whether a group uses Raft.
	groups := slices.DeleteFunc(slices.Clone(r.groups[1:]), func(g *datadir.GroupRecovery) bool {
		if toRaft {
			return state.StatusOf(g) != statusStandalone
		}
		return !g.NeedsCommits()
	})
	if len(groups) == 0 {
		return nil
	}
	// A sideloaded value is a large collection that has moved between partitions. Until its file
	// has been written, it depends on the log of its source partition, which could move to a peer
	// after the conversion.
	if err := r.sideloaded.Flush(ctx); err != nil {
		return err
	}
	var batches [][]*wal.Record
	// CheckGroups requires a meta group record whenever any partition uses Raft.
	if _, started := r.groups[0].Raft(); !started {
		first := raftgroup.StateRecord(0, raftgroup.HardState{Replica: raftgroup.FirstReplica})
		batches = append(batches, []*wal.Record{&first})
	}
	for _, g := range groups {
		records, err := r.conversionRecords(g, toRaft)
		if err != nil {
			return err
		}
		batches = append(batches, records)
	}
	for _, records := range batches {
		_, err := r.log.AppendReserved(records...)
		// ErrBusy means that the log's next segment file is not ready yet, so retry.
		for errors.Is(err, wal.ErrBusy) && timeutil.Sleep(ctx, time.Millisecond) {
			_, err = r.log.AppendReserved(records...)
		}
		if err != nil {
			return err
		}
	}
	if err := r.log.Sync(ctx); err != nil {
		return err
	}
	// Apply the records, so that the node is in the same state as after a restart.
	for _, rec := range slices.Concat(batches...) {
		if err := r.groups[rec.Group].Add(rec); err != nil {
			return err
		}
	}
	return nil
}

// conversionRecords returns the log records that convert one partition. The partition's only
// replica must be on this node.
func (r *recovery) conversionRecords(g *datadir.GroupRecovery, toRaft bool) (records []*wal.Record, err error) {
	machine := r.partitions[g.Group()-1].Group()
	if g.NeedsCommits() {
		// A sole voter is a majority on its own, so its entire log is committed.
		hard, _ := g.Raft()
		hard.Replica = raftgroup.FirstReplica // a repair may have truncated the hard state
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
	// If this process created the directory, there is no need for a new timeline, so the entry only
	// records the current time.
	if r.dir.Created {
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

// ErrPendingTransaction is returned if a node is started in standalone mode while a cross-partition
// transaction is unfinished. Only the transaction coordinator, which requires Raft mode, can finish
// it.
var ErrPendingTransaction = errors.New("the node stopped during a cross-partition transaction: start it " +
	"once more with its --peer-addr, and let it run for a few seconds")

// errHadPeers is returned if a node that has had peers is started in standalone mode. The other
// nodes may still be running and relying on it.
var errHadPeers = errors.New("the data directory belongs to a cluster of several nodes: " +
	"start it with --peer-addr, and the --cluster-secret-file or certificates of its cluster")

// hadPeers reports whether the recovered directory contains any evidence of another node.
func (r *recovery) hadPeers() bool {
	wasReplicated := func(g *datadir.GroupRecovery) bool {
		return g.Gone() > 0 || (g.NeedsCommits() && !r.onlyReplica(g.Group()))
	}
	return !r.alone() || slices.ContainsFunc(r.groups[1:], wasReplicated)
}

// onlyReplica reports whether this node is still the only member in a partition's Raft
// configuration.
func (r *recovery) onlyReplica(group uint32) bool {
	return r.configuration(group).IsAlone(r.dir.Node)
}

// configuration returns a partition's Raft configuration as of the current point in recovery.
func (r *recovery) configuration(group uint32) *raftgroup.Configuration {
	return r.partitions[group-1].Group().Configuration()
}
