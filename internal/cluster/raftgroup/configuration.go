package raftgroup

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Role specifies whether a replica is a voting member of its group.
type Role uint8

// The roles that a replica can have.
const (
	Voter   Role = 1
	Learner Role = 2 // receives the log but does not vote
)

// Replica describes one member of a group.
type Replica struct {
	ID   uint64
	Node ring.NodeID
	Role Role
}

// Configuration is a group's membership, as recorded in the group's own log. It combines Raft's
// ConfState (voters and learners) with the node that hosts each replica. A replica that has not yet
// received any entry or snapshot has the zero Configuration.
type Configuration struct {
	Index        uint64 // index of the entry that created it; 0 for the initial configuration
	Voters       []uint64
	Learners     []uint64
	Outgoing     []uint64 // voters in the old configuration; empty unless joint
	LearnersNext []uint64 // voters that become learners on leaving the joint configuration
	// AutoLeave is set if Raft leaves the joint configuration without a further proposal.
	AutoLeave bool
	// Revision identifies the newest target membership that a leader has applied to the group. It
	// prevents a leader with a stale view of the meta group's state from reverting to an older
	// target.
	Revision uint64
	nodes    []replicaNode // sorted by replica ID
}

// replicaNode associates a replica ID with the node that hosts the replica.
type replicaNode struct {
	id   uint64
	node ring.NodeID
}

func (p replicaNode) compare(other replicaNode) int { return cmp.Compare(p.id, other.id) }

// Alone returns the initial configuration of a group whose only replica is on node.
func Alone(node ring.NodeID) *Configuration {
	return Among(Replica{FirstReplica, node, Voter})
}

// Among returns the initial configuration of a group that consists of the given replicas.
func Among(replicas ...Replica) *Configuration {
	c := &Configuration{}
	for _, r := range replicas {
		if r.Role == Learner {
			c.Learners = append(c.Learners, r.ID)
		} else {
			c.Voters = append(c.Voters, r.ID)
		}
		c.nodes = append(c.nodes, replicaNode{r.ID, r.Node})
	}
	slices.SortFunc(c.nodes, replicaNode.compare)
	return c
}

// FirstReplica is the ID of a group's first replica.
const FirstReplica = 1

// Joint reports whether c is a joint configuration, which means that a membership change is in
// progress.
func (c *Configuration) Joint() bool { return len(c.Outgoing) > 0 }

// Node returns the node that hosts replica id, and reports whether the replica was found.
func (c *Configuration) Node(id uint64) (ring.NodeID, bool) {
	for _, p := range c.nodes {
		if p.id == id {
			return p.node, true
		}
	}
	return ring.NodeID{}, false
}

// IsAlone reports whether c has the same membership as Alone(node).
func (c *Configuration) IsAlone(node ring.NodeID) bool {
	return slices.Equal(c.Voters, []uint64{FirstReplica}) && !c.Joint() &&
		len(c.Learners) == 0 && c.ReplicaOn(node) == FirstReplica
}

// ReplicaOn returns the ID of the replica on node, or 0 if the node does not host one.
func (c *Configuration) ReplicaOn(node ring.NodeID) uint64 {
	for _, p := range c.nodes {
		if p.node == node {
			return p.id
		}
	}
	return 0
}

// Has reports whether replica id is a voter or a learner in the group.
func (c *Configuration) Has(id uint64) bool {
	return c.votes(id) || slices.Contains(c.Learners, id)
}

// isQuorum reports whether agrees returns true for a majority of the voters. In a joint
// configuration, it must also return true for a majority of the outgoing voters.
func (c *Configuration) isQuorum(agrees func(id uint64) bool) bool {
	isMajority := func(voters []uint64) bool {
		count := 0
		for _, id := range voters {
			if agrees(id) {
				count++
			}
		}
		return count > len(voters)/2
	}
	return isMajority(c.Voters) && (!c.Joint() || isMajority(c.Outgoing))
}

// Replicas returns the replicas and their roles, sorted by ID. In a joint configuration, both
// incoming and outgoing voters are listed as voters.
func (c *Configuration) Replicas() []Replica {
	all := make([]Replica, 0, len(c.nodes))
	for _, p := range c.nodes {
		switch {
		case c.votes(p.id):
			all = append(all, Replica{p.id, p.node, Voter})
		case slices.Contains(c.Learners, p.id):
			all = append(all, Replica{p.id, p.node, Learner})
		}
	}
	return all
}

// confState returns the configuration in Raft's format.
func (c *Configuration) confState() *raftpb.ConfState {
	return &raftpb.ConfState{
		Voters: c.Voters, Learners: c.Learners, VotersOutgoing: c.Outgoing, LearnersNext: c.LearnersNext,
		AutoLeave: proto.Bool(c.AutoLeave),
	}
}

// afterChange returns the configuration that results from the configuration change at index. cs is
// Raft's state after the change, and context is the change's context, as encoded by changeContext.
func (c *Configuration) afterChange(index uint64, cs *raftpb.ConfState, context []byte) (*Configuration, error) {
	next := &Configuration{
		Index:        index,
		Voters:       slices.Clone(cs.GetVoters()),
		Learners:     slices.Clone(cs.GetLearners()),
		Outgoing:     slices.Clone(cs.GetVotersOutgoing()),
		LearnersNext: slices.Clone(cs.GetLearnersNext()),
		AutoLeave:    cs.GetAutoLeave(),
		Revision:     c.Revision,
		nodes:        slices.Clone(c.nodes),
	}
	d := &varint.Reader{Unread: context}
	// The entry that leaves a joint configuration has no context.
	if len(context) > 0 {
		next.Revision = max(next.Revision, d.Number())
	}
	for _, added := range decodeReplicaNodes(d) {
		next.nodes = slices.DeleteFunc(next.nodes, func(p replicaNode) bool { return p.id == added.id })
		next.nodes = append(next.nodes, added)
	}
	if d.Failed {
		return nil, fmt.Errorf("index %d: cannot decode the context of a configuration change", index)
	}
	next.nodes = slices.DeleteFunc(next.nodes, func(p replicaNode) bool { return !next.Has(p.id) })
	slices.SortFunc(next.nodes, replicaNode.compare)
	return next, nil
}

// Append appends the encoded configuration to dst.
func (c *Configuration) Append(dst []byte) []byte {
	dst = varint.Append(dst, c.Index, c.Revision)
	for _, ids := range [][]uint64{c.Voters, c.Learners, c.Outgoing, c.LearnersNext} {
		dst = binary.AppendUvarint(dst, uint64(len(ids)))
		dst = varint.Append(dst, slices.Sorted(slices.Values(ids))...)
	}
	leave := byte(0)
	if c.AutoLeave {
		leave = 1
	}
	return appendReplicaNodes(append(dst, leave), c.nodes)
}

// appendReplicaNodes appends the number of nodes, followed by each replica ID and node ID.
func appendReplicaNodes(dst []byte, nodes []replicaNode) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(nodes)))
	for _, p := range nodes {
		dst = binary.AppendUvarint(dst, p.id)
		dst = append(dst, p.node[:]...)
	}
	return dst
}

// DecodeConfiguration decodes a configuration that was encoded by Append. The caller must check
// d.Failed for errors.
func DecodeConfiguration(d *varint.Reader) *Configuration {
	c := &Configuration{Index: d.Number(), Revision: d.Number()}
	for _, ids := range []*[]uint64{&c.Voters, &c.Learners, &c.Outgoing, &c.LearnersNext} {
		// Count reads the list's length and checks it against the remaining input, at one byte or
		// more per ID.
		for range d.Count(1) {
			*ids = append(*ids, d.Number())
		}
	}
	c.AutoLeave = d.Byte() == 1
	c.nodes = decodeReplicaNodes(d)
	return c
}

// changeContext encodes the context of a configuration change, which consists of the target's
// revision and the nodes that host the added replicas.
func changeContext(revision uint64, added []replicaNode) []byte {
	return appendReplicaNodes(binary.AppendUvarint(nil, revision), added)
}

// Replay returns the configuration that results from applying the RecordConf entry e to c. It does
// not need a running Raft instance, so it can be used during recovery.
func (c *Configuration) Replay(e *Entry) (*Configuration, error) {
	var cc raftpb.ConfChangeV2
	if err := proto.Unmarshal(e.Payload, &cc); err != nil {
		return nil, fmt.Errorf("index %d: cannot decode configuration change: %w", e.Index, err)
	}
	changer, err := c.changer(e.Index)
	if err != nil {
		return nil, fmt.Errorf("index %d: the preceding configuration is invalid: %w", e.Index, err)
	}
	t := &changer.Tracker
	autoLeave, entersJoint := cc.EnterJoint()
	switch {
	// This case is a deliberate bug that is enabled only to prove that the tests detect it.
	case mutant.On(mutant.NaiveSwap) && len(cc.Changes) > 0: // see replica.applyConfChange
		for _, change := range cc.Changes {
			t.Config, t.Progress, err = changer.Simple(change)
			if err != nil {
				break
			}
		}
	case cc.LeaveJoint():
		t.Config, t.Progress, err = changer.LeaveJoint()
	case entersJoint:
		t.Config, t.Progress, err = changer.EnterJoint(autoLeave, cc.Changes...)
	default:
		t.Config, t.Progress, err = changer.Simple(cc.Changes...)
	}
	if err != nil {
		return nil, fmt.Errorf("index %d: cannot apply configuration change: %w", e.Index, err)
	}
	return c.afterChange(e.Index, t.ConfState(), cc.GetContext())
}

// changer returns a confchange.Changer that is initialized with c.
func (c *Configuration) changer(lastIndex uint64) (changer confchange.Changer, err error) {
	changer = confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0), LastIndex: lastIndex}
	changer.Tracker.Config, changer.Tracker.Progress, err = confchange.Restore(changer, c.confState())
	return changer, err
}

// check returns an error if c is not a valid configuration for Raft to restore from a snapshot.
func (c *Configuration) check() error {
	changer, err := c.changer(c.Index)
	switch {
	case err != nil:
		return err
	case len(c.Voters) == 0:
		return errors.New("the configuration has no voters")
	}
	return c.confState().Equivalent(changer.Tracker.ConfState())
}

// decodeReplicaNodes reverses appendReplicaNodes, and returns nil if d has no more input. Each
// element takes at least 17 bytes: a uvarint replica ID and a 16-byte node ID.
func decodeReplicaNodes(d *varint.Reader) (all []replicaNode) {
	if len(d.Unread) == 0 {
		return nil
	}
	for range d.Count(17) {
		p := replicaNode{id: d.Number()}
		copy(p.node[:], d.Fixed(16))
		all = append(all, p)
	}
	return all
}
