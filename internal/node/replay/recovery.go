// Package replay restores the groups of a node from its disk at start. It replays the log of each group on
// top of its snapshot, checks that both together are complete, and decides the state of each partition
// afterwards.
//
//	groups[i] = replay.New(loaded[i], floor, alone); groups[i].Apply, groups[i].Void = …
//	for each record of the log { groups[record.Group].Add(&record) }
//	replay.Finish(groups, setApart)
//	node.CheckWhole(groups)           // before any group starts
//	node.FateOf(groups[i])
//
// The package has no goroutines and no files. Package node calls it from several goroutines, each for some
// of the groups.
//
// # Invariants
//
//   - Only the log contains the votes and acknowledged writes of a replica. A node that has lost a part of
//     its log must not start, for example after an operator has deleted one of its files. Otherwise a group
//     without any records would look like the group of a single node, and this node would serve it alone,
//     while its real peers serve it too (split brain). Two checks prevent this. Recovery of a single group
//     finds gaps (replica.Recovery.Finish). CheckWhole compares the groups with each other and with the
//     cluster's placement.
//   - The data of a removed replica is never mixed with that of a later replica of the same group: Void is
//     called before the first record of the later replica.
package replay

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Group is a group during its recovery.
type Group struct {
	*replica.Recovery
	// Apply applies an entry of any type; see Replay.
	Apply func(e replica.Entry) error
	// Damage decides what to do if the history is incomplete. nil: no snapshot of the group is damaged.
	Damage *replica.Damage
	// Void empties the replica, because its data belonged to a replica that was removed.
	Void func()
}

// New starts the recovery of a group from its loaded snapshot. The log may have been truncated up to floor.
// alone means that no other node has ever relied on this replica.
func New(l *snapshot.Loaded, floor uint64, alone bool) *Group {
	reach := max(l.MustReach, floor, l.Meta.Index)
	g := &Group{Recovery: replica.NewRecovery(l.Group, replica.Base{
		Index: l.Meta.Index, Term: l.Meta.Term, Source: l.Path, Raft: l.Meta.Raft, Alone: alone, MustReach: reach,
	})}
	if l.Bad > l.Meta.Index && l.Group > 0 {
		g.Damage = replica.NewDamage(l.Group, l.Bad, reach)
	}
	return g
}

// Add adds the next record of the group, and applies the entries that are now known to be committed.
func (g *Group) Add(rec *wal.Record) error { return g.AddWith(rec, nil) }

// AddWith is Add for an entry of a single node that needs data from outside the log. It calls fetch if it is about to apply the entry. An error of
// fetch is a gap in the group's history.
func (g *Group) AddWith(rec *wal.Record, fetch func() error) error {
	if g.Damage != nil {
		g.Damage.Add(rec)
	}
	if g.Voids(rec) {
		g.Void()
	}
	now, err := g.Recovery.Add(rec)
	if err != nil {
		return err
	}
	if now && fetch != nil {
		if err := fetch(); err != nil {
			g.Lacks(err)
			return nil
		}
	}
	if now {
		return g.Apply(replica.Entry{Type: rec.Type, Index: rec.Index, Term: rec.Term, Payload: rec.Payload})
	}
	for e := g.Next(); e != nil; e = g.Next() {
		if err := g.Apply(*e); err != nil {
			return err
		}
	}
	return nil
}

// Replay applies an entry of any type to a group with configuration conf. It calls apply for entries with
// data, and advance for others.
func Replay(conf *replica.Configuration, e replica.Entry, apply func() error, advance func(index, term uint64, conf *replica.Configuration)) error {
	switch e.Type {
	case replica.RecordEntry:
		return apply()
	case replica.RecordConf:
		conf, err := conf.Replay(&e)
		if err != nil {
			return err
		}
		advance(e.Index, e.Term, conf)
	default:
		advance(e.Index, e.Term, nil)
	}
	return nil
}

// Finish returns an error that names all groups whose history is incomplete. If the meta group is complete,
// Finish calls setApart for each incomplete partition. setApart reports whether the partition has peers
// that can replace this node's replica; if not, refusal may contain the reason. A replica that was set
// apart is not part of the error. With a nil setApart, none is set apart.
func Finish(groups []*Group, setApart func(i int, err error) (apart bool, refusal string)) error {
	errs := make([]error, len(groups))
	for i, g := range groups {
		if errs[i] = g.Finish(); errs[i] == nil || i == 0 || errs[0] != nil || setApart == nil {
			continue
		}
		switch apart, refusal := setApart(i, errs[i]); {
		case apart:
			errs[i] = nil
		case refusal != "":
			errs[i] = fmt.Errorf("%w; %s", errs[i], refusal)
		}
	}
	return errors.Join(errs...)
}

// Node contains the information about the whole node after the recovery of its groups.
type Node struct {
	ID        ring.NodeID
	Joined    bool        // the node joined an existing cluster; otherwise it created one
	Clustered bool        // other nodes are recorded to rely on it
	Founding  int         // number of partitions with which the cluster began; 0: all. The others were split off
	View      *meta.State // replicated state of the cluster, as known to this node's replica of the meta group; may be nil
	// Damaged reports whether a partition's replica was set apart because it is damaged. nil: none was.
	Damaged func(group uint32) bool
	// Configuration returns the present configuration of a partition's replica.
	Configuration func(group uint32) *replica.Configuration
}

// CheckWhole checks the groups together, after each has been recovered and before any of them starts.
// groups are in the order of their numbers, the meta group first.
func (n *Node) CheckWhole(groups []*Group) error {
	var errs []error
	company := n.Clustered && !n.Joined
	for _, g := range groups[1:] {
		if n.FateOf(g) == Damaged {
			company = true
			continue
		}
		_, raft := g.Raft()
		company = company || raft || g.Gone() > 0
		if !raft {
			errs = append(errs, n.checkGone(g))
		}
	}
	// The meta group is the first Raft group of a node, and is never removed.
	if _, raft := groups[0].Raft(); !raft && company {
		errs = append(errs, replica.StateLost(0, "the node belongs to a cluster, but the log has no record of its replica of the meta group"))
	}
	return errors.Join(errs...)
}

// checkGone checks a partition of which this node seems to have no replica with peers. It looks for
// evidence that there was one.
func (n *Node) checkGone(g *Group) error {
	// A snapshot of a later replica than the one whose removal is in the log.
	for _, r := range n.Configuration(g.Group()).Replicas() {
		if g.Gone() > 0 && r.Node == n.ID && r.ID > g.Gone() {
			return replica.StateLost(g.Group(), fmt.Sprintf("its snapshot contains replica %d of this node, but the log only records the removal of replica %d", r.ID, g.Gone()))
		}
	}
	if n.FateOf(g) == Absent {
		return nil // nothing is served until the cluster confirms it
	}
	if n.View == nil {
		return nil
	}
	// The group had peers when its leader reported this configuration.
	if pl := n.View.Group(uint64(g.Group())); pl != nil && pl.ActualIndex > 0 {
		return replica.StateLost(g.Group(), fmt.Sprintf("the cluster has recorded its configuration at index %d, but the log has no replica except this node's own", pl.ActualIndex))
	}
	return nil
}

// Fate is the state of a partition after recovery.
type Fate uint8

// The states.
const (
	Peers   Fate = iota // a replica of a group with peers
	Absent              // this node has no replica; its remaining files are removed
	Alone               // the group of a single node
	Damaged             // a damaged replica that was set apart: it does not change until its peers have replaced it
)

// FateOf returns the state of a partition after recovery.
func (n *Node) FateOf(g *Group) Fate {
	if n.Damaged != nil && n.Damaged(g.Group()) {
		return Damaged
	}
	if _, raft := g.Raft(); raft {
		return Peers
	}
	if n.Joined || g.Gone() > 0 || n.Founding > 0 && int(g.Group()) > n.Founding && !n.Configuration(g.Group()).IsAlone(n.ID) {
		return Absent
	}
	return Alone
}
