package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// LastCopy describes the data on one node of a cluster that has permanently lost its majority.
type LastCopy struct {
	Node       string // its name, as in metagroup.Replica.NameOf
	Cluster    string
	Partitions int
	Keys       int64
	Missing    []int // partitions without a copy on this node: their data is lost

	// Behind lists the partitions whose other replicas could commit writes without this one. Their
	// latest writes may be lost.
	Behind []int

	// CommittedBatches and DroppedBatches count the pending transactions across partitions that recovery has
	// committed and dropped. Other nodes may have committed a dropped one.
	CommittedBatches, DroppedBatches int

	Unconfirmed int    // number of writes that may not have been committed; they are kept
	Users       string // an ACL file; "": the first start takes the users from its settings
	NewCluster  string // "": nothing was written

	MinReplicas int // of the old cluster; 0: unknown. The new cluster has 1

	splitOff []*meta.SplitFrom // the origin of each partition that a split has created
}

// RecoverLastCopy reads the data directory o.Dir of a stopped node, and does not change it. If to
// is not empty, it creates a data directory there for the only node of a new cluster. The directory
// gets the entries with their versions, the sessions of clients, and the cluster's settings and users.
func RecoverLastCopy(ctx context.Context, o Options, to string) (*LastCopy, error) {
	o = withDefaults(o)
	fs := o.FS
	dir, readOnly, err := datadir.OpenCopy(fs, o.Dir)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	o.FS = readOnly
	o.Partitions = dir.Partitions
	n := newNode(o)
	n.dir = dir
	n.makeParts(0)
	for _, p := range n.set.Partitions() {
		p.Open()
	}
	defer n.set.CloseTables()
	defer n.sideloaded.Close()
	r := n.newRecovery()
	report, err := r.readLastCopy(ctx)
	if err != nil || to == "" {
		return report, err
	}
	// Write under another name first, so that no node starts on partial data after a crash.
	unfinished := to + ".unfinished"
	for _, path := range []string{to, unfinished} {
		if _, err := fs.Stat(path); !errors.Is(err, os.ErrNotExist) {
			return nil, errors.Join(err, fmt.Errorf("%s exists: name a new directory, or remove it", path))
		}
	}
	if err := r.writeLastCopy(ctx, fs, unfinished, report); err != nil {
		return nil, err
	}
	return report, errors.Join(fs.Rename(unfinished, to), fs.SyncDir(filepath.Dir(filepath.Clean(to))))
}

// readLastCopy loads the snapshots and the whole log, with the entries that may not have been committed.
func (r *recovery) readLastCopy(ctx context.Context) (*LastCopy, error) {
	if err := r.loadSnapshots(ctx); err != nil {
		return nil, err
	}
	if _, err := r.replayLog(ctx, wal.Options{}); err != nil {
		return nil, err
	}
	report := &LastCopy{Cluster: r.dir.Cluster.String()}
	// Apply the uncommitted tail of each group. That includes the meta group (0), whose tail may have the
	// last change of a password.
	for i, g := range r.groups {
		for _, e := range g.Tail() {
			if err := g.Apply(e); err != nil {
				return nil, err
			}
			isWrite := i > 0 && e.Type == raftgroup.RecordEntry && command.TimelineOf(e.Payload) == 0
			if isWrite {
				report.Unconfirmed++
			}
		}
	}
	report.Node = r.meta.NameOf(r.dir.Node)
	if state := r.meta.View(); state != nil && state.Member(r.dir.Node) != nil {
		report.Users = state.UsersDoc
		report.MinReplicas = state.MinReplicas()
	}
	splitOff, completed, err := r.completeSplits()
	if err != nil {
		return nil, err
	}
	report.Partitions = r.dir.Partitions + len(splitOff)
	report.splitOff = splitOff
	state := r.describe()
	for i, p := range r.partitions[:report.Partitions] {
		voters := len(p.Group().Configuration().Voters)
		absent := state.StatusOf(r.groups[i+1]) == statusAbsent && !slices.Contains(completed, i)
		neverFilled := voters == 0 && p.Group().State().Index == 0 && r.dir.HadPeers()
		switch {
		case absent || neverFilled:
			report.Missing = append(report.Missing, i)
			p.Reset()
		case voters > 2: // the other voters were a majority without this one
			report.Behind = append(report.Behind, i)
		}
	}
	err = r.endBatches(report)
	for _, p := range r.partitions[:report.Partitions] {
		report.Keys += int64(p.Table.Len())
	}
	return report, err
}

// mayCommit reports whether a pending batch is complete: one participant has committed it, or all
// participants have it pending.
func (r *recovery) mayCommit(batch *partition.Locks) bool {
	allPending := true
	for _, number := range batch.Participants {
		g := r.partitions[number].Group()
		if g.Committed(batch.ID) {
			return true
		}
		allPending = allPending && g.Locks() != nil && g.Locks().ID == batch.ID
	}
	return allPending
}

// endBatches commits the pending transactions across partitions that are complete, and drops the others.
func (r *recovery) endBatches(report *LastCopy) (err error) {
	commits := map[txn.ID]bool{}
	for _, p := range r.partitions {
		if l := p.Group().Locks(); l != nil {
			commits[l.ID] = r.mayCommit(l)
		}
	}
	for _, commit := range commits {
		if commit {
			report.CommittedBatches++
		} else {
			report.DroppedBatches++
		}
	}
	for _, p := range r.partitions {
		l := p.Group().Locks()
		err = errors.Join(err, p.Group().LeaveTransactions(p.Table, l != nil && commits[l.ID]))
	}
	return err
}

// completeSplits completes the splits that recovery has found. splitOff has the origin of each
// partition that a split has created, in ascending order. completed lists the partitions whose splits
// were incomplete.
func (r *recovery) completeSplits() (splitOff []*meta.SplitFrom, completed []int, err error) {
	setOrigin := func(into int, from meta.SplitFrom) {
		for r.dir.Partitions+len(splitOff) <= into {
			splitOff = append(splitOff, nil)
		}
		splitOff[into-r.dir.Partitions] = &from
	}
	if view := r.meta.View(); view != nil {
		for i, pl := range view.Placements {
			if pl.From != nil && !pl.AwaitsSplit() {
				setOrigin(i, *pl.From)
			}
		}
	}
	noPause := func() error { return nil }
	for _, p := range r.partitions {
		for _, split := range p.Group().Splits() {
			setOrigin(split.Into, meta.SplitFrom{Partition: p.Number, At: split.At})
		}
		for _, f := range p.Recovered.Forks {
			if f.Restored {
				continue
			}
			completed = append(completed, f.Into)
			if child := r.partitions[f.Into]; child.Group().State().Index == 0 { // it has no snapshot yet
				child.SetGroup(f.Group)
				err = errors.Join(err, f.Fill(child.Table, noPause))
			}
			f.View.Close()
		}
		p.Recovered.Forks = nil
		p.Splits.Reset()
		err = errors.Join(err, p.Splits.DropMoved(p.Table, p.Group().Moved(), noPause))
	}
	if i := slices.Index(splitOff, nil); i >= 0 {
		err = errors.Join(err,
			fmt.Errorf("this node does not know yet which slots partition %d has", r.dir.Partitions+i))
	}
	return splitOff, completed, err
}

// writeLastCopy writes the recovered data into a new data directory.
func (r *recovery) writeLastCopy(ctx context.Context, fs vfs.FS, to string, report *LastCopy) (err error) {
	old := r.dir
	dir, err := datadir.Open(fs, to, datadir.Want{
		Partitions: old.Partitions,
		Former:     old.Cluster,
		Rand:       r.opts.Rand,
		Now:        r.opts.Clock,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	log, err := wal.Open(wal.Options{
		FS: fs, Dir: dir.LogDir(), Clock: r.opts.Clock, Logger: r.opts.Logger,
		OnDurable: func(uint64) {}, OnFatal: func(error) {}, // Close returns the error
	}, func(wal.Record) error { return nil })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if err := dir.MarkInUse(); err != nil {
		return err
	}
	// The tables have all sideloaded values, so the new directory needs no separate files for them.
	files := snapshots.NewStore(snapshots.StoreOptions{
		FS: fs, Dir: dir, Partitions: r.set, Meta: r.meta, Sideloaded: sideload.New(), Keep: 1, Clock: r.opts.Clock,
	})
	files.Begin(log, nil, 0)
	self := raftgroup.Alone(dir.Node)
	for _, p := range r.partitions[:report.Partitions] {
		if p.Number >= old.Partitions && p.Group().State().Index == 0 { // it cannot start without a snapshot
			first := statemachine.State{Term: 1, Index: 1}
			p.SetGroup(statemachine.NewGroup(r.opts.Commands, partition.GroupID(p.Number), first))
		}
		p.Group().SetConfiguration(self)
		if _, err := files.Write(ctx, p); err != nil {
			return err
		}
	}
	report.NewCluster = dir.Cluster.String()
	state := r.nextMetaState(dir, report.splitOff)
	if state == nil {
		return nil // the first start creates the state
	}
	r.meta.Bootstrap(state, self)
	return files.WriteMeta(ctx)
}

// nextMetaState returns the state of the cluster in a new directory: this node is its only member, and the settings,
// users and functions are the old ones. It returns nil if the old state does not list this node.
func (r *recovery) nextMetaState(dir *datadir.Dir, splitOff []*meta.SplitFrom) *meta.State {
	old := r.meta.View()
	if old == nil || old.Member(r.dir.Node) == nil {
		return nil
	}
	member := *old.Member(r.dir.Node)
	member.ID = dir.Node
	state := meta.Bootstrap(dir.Cluster, member, dir.Partitions+len(splitOff), old.Replicas)
	for i, from := range splitOff {
		state.Placements[r.dir.Partitions+i].From = from
	}
	state.Settings = old.Settings
	state.Scripts = old.Scripts
	state.DropSafeguards() // the node is alone, and must accept writes
	state.UsersDoc = old.UsersDoc
	state.UsersRevision = old.UsersRevision
	if old.Libraries != nil {
		state.Libraries = &meta.Libraries{Revision: 1, All: old.Libraries.All} // the index of the first state
	}
	return state
}
