package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/salvage"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file implements the reading half of disaster recovery (see RecoverLastCopy). It runs the
// normal recovery steps on a read-only view of an old data directory, and describes each replica
// that it finds as a salvage.Copy, so that package salvage can choose the best one.

// load recovers the directory into a temporary in-memory node, calls use with the recovered state
// and a description of its replicas, and then frees the memory.
func (s *LastCopySource) load(ctx context.Context, o Options, use func(*recovery, *salvage.Directory) error) error {
	isRead := false
	err := recoverCopy(o, s.dir, s.readOnly, func(r *recovery) error {
		for _, p := range r.partitions {
			p.Open()
		}
		r.salvaging = true
		r.dropper = &dropper{ids: s.drop}
		found, err := s.read(ctx, r)
		if err != nil {
			return err
		}
		isRead = true
		s.dropped = r.dropper.dropped
		return use(r, found)
	})
	if err != nil && !isRead {
		return fmt.Errorf("%s cannot be read; leave it out, or examine it with 'vega-server check': %w", s.Path, err)
	}
	return err
}

// read loads the snapshots and replays the entire log, and returns a description of the replicas
// that it found. A corrupt replica is treated as an older copy that contains the committed entries
// up to the corruption.
func (s *LastCopySource) read(ctx context.Context, r *recovery) (*salvage.Directory, error) {
	if err := r.loadSnapshots(ctx); err != nil {
		return nil, err
	}
	s.Corruption = nil
	_, err := r.replayLog(ctx, wal.Options{}, func() error { return nil })
	isLogCorrupt := errors.Is(err, wal.ErrCorrupt)
	if isLogCorrupt {
		s.Corruption = append(s.Corruption, err)
	} else if err != nil {
		return nil, err
	}
	found := &salvage.Directory{Path: s.Path, Node: s.dir.Node}
	// Record how far each group is committed, and then apply the rest of its log. Group 0 is the
	// meta group, and group i+1 is partition i.
	copies := make([]*salvage.Copy, len(r.groups))
	for i, g := range r.groups {
		hard, _ := g.Raft()
		copies[i] = &salvage.Copy{
			Dir: found, Committed: r.pointOf(i), Term: hard.Term, Halted: s.dir.IsHalted(g.Group()),
		}
		if isLogCorrupt {
			continue
		}
		if gap := g.Finish(); gap != nil {
			s.Corruption = append(s.Corruption, gap)
			continue
		}
		copies[i].Complete = r.describe().StatusOf(g) != statusAbsent
		if err := r.applyTail(g, copies[i]); err != nil {
			return nil, err
		}
	}
	if r.meta.View() != nil {
		g, _, err := metagroup.RestoreGroup(r.meta.SnapshotState())
		if err != nil {
			return nil, err
		}
		found.Meta = copies[0]
		found.Meta.Last = r.pointOf(0)
		found.Meta.Voters = votersOf(g.Configuration())
	}
	for number, p := range r.partitions {
		if err := r.completeSplits(p, copies[1:]); err != nil {
			return nil, err
		}
		c := copies[number+1]
		r.describePartition(p, c)
		// An empty replica counts only if its log is complete and it is not still waiting for its
		// initial data from a peer.
		neverFilled := len(c.Voters) == 0 && s.dir.HadPeers()
		if c.Last.Index > 0 || (c.Complete && !neverFilled) {
			found.Partitions = append(found.Partitions, c)
		}
	}
	s.Node = r.meta.NameOf(s.dir.Node)
	return found, nil
}

// advanceMark extends mark to cover the key versions in this directory. Replicas that the plan
// discards count as well, because clients may have seen their versions.
func (r *recovery) advanceMark(mark *wire.VersionMark) {
	mark.Offset = max(mark.Offset, wire.VersionOffset(r.meta.View().VersionOffset()))
	for _, p := range r.partitions {
		state := p.Group().State()
		mark.Index = max(mark.Index, state.Index)
		if at := time.UnixMilli(state.Timestamp); state.Timestamp != 0 && at.After(mark.At) {
			mark.At = at
		}
	}
}

// applyTail applies the entries at the end of the log that are not known to be committed, and
// records the writes among them in c.Unconfirmed.
func (r *recovery) applyTail(g *datadir.GroupRecovery, c *salvage.Copy) error {
	for _, e := range g.Tail() {
		if err := g.Apply(e); err != nil {
			return err
		}
		// Count only client writes, not meta group entries or entries that start a timeline.
		isWrite := g.Group() > 0 && e.Type == raftgroup.RecordEntry && command.TimelineOf(e.Payload) == 0
		if isWrite && !r.dropper.drops(EntryID{g.Group(), e.Index}, nil) {
			c.Unconfirmed = append(c.Unconfirmed, e.Index)
		}
	}
	return nil
}

// pointOf returns the position of a group's last applied entry.
func (r *recovery) pointOf(group int) salvage.Point {
	if group == 0 {
		at, _ := r.meta.SnapshotState()
		return salvage.Point{Term: at.Term, Index: at.Index, Meta: r.meta.View()}
	}
	g := r.partitions[group-1].Group()
	return salvage.Point{Term: g.State().Term, Index: g.State().Index, Lineage: g.Timelines()}
}

// votersOf returns the nodes that host the voting replicas in conf.
func votersOf(conf *raftgroup.Configuration) (nodes []ring.NodeID) {
	for _, replica := range conf.Replicas() {
		if slices.Contains(conf.Voters, replica.ID) {
			nodes = append(nodes, replica.Node)
		}
	}
	return nodes
}

// describePartition records p's log position, voters, splits and any prepared transaction in c.
func (r *recovery) describePartition(p *partition.Partition, c *salvage.Copy) {
	g := p.Group()
	c.Partition = p.Number
	c.Last = r.pointOf(p.Number + 1)
	c.Voters = votersOf(g.Configuration())
	c.Splits = g.Splits()
	c.Shared = g.Shared()
	if tx := g.Locks(); tx != nil {
		c.Pending = tx.ID
		c.Participants = tx.Participants
	}
}

// noPause is the pause callback for work that does not need to be throttled.
func noPause() error { return nil }

// completeSplits populates the partitions that were split off in p's log, unless they already have
// data of their own. copies is indexed by partition number.
//
// A split moves some of p's hash slots to a new partition, f.Into. Replaying it leaves behind a
// fork, which is a view of the moved keys. Normally the child's first log record then fills the
// child from that fork and marks it as Restored. If the node stopped before writing that record,
// the fork is the only source of the child's data.
func (r *recovery) completeSplits(p *partition.Partition, copies []*salvage.Copy) (err error) {
	for _, f := range p.Recovered.Forks {
		if f.Restored {
			continue
		}
		if child := r.partitions[f.Into]; child.Group().State().Index == 0 {
			child.SetGroup(f.Group)
			err = errors.Join(err, f.Fill(child.Table, noPause))
			// The child has no log of its own, so it inherits the parent's term and commit point.
			// If the split itself was committed, so is everything that the child contains.
			c := copies[f.Into]
			c.Term = copies[p.Number].Term
			c.Committed = copies[p.Number].Committed
			if c.Committed.Index >= f.First.Index {
				c.Committed = r.pointOf(f.Into + 1)
			}
		}
		f.View.Close()
	}
	p.Recovered.Forks = nil
	p.Splits.Reset()
	return err
}
