package status

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Location describes where a key is stored, or where it would be stored if it existed.
type Location struct {
	Slot      int `json:"slot"`
	Partition int `json:"partition"`
	// Leader is the name of the node that leads the partition. It is empty if there is no leader.
	Leader   string    `json:"leader"`
	Replicas []Replica `json:"replicas"` // sorted by name, including the leader
	State    string    `json:"state"`    // see View.PartitionState
	Verdict  Verdict   `json:"-"`
}

// Replica describes one replica of a partition.
type Replica struct {
	Node    string `json:"node"` // the node's name
	Addr    string `json:"addr"` // the node's client address
	Learner bool   `json:"learner,omitempty"`
	// Unusable is set if the node is down or the replica is corrupt.
	Unusable bool `json:"unusable,omitempty"`
}

// Replica describes r, which is a replica of the given partition.
func (v *View) Replica(partition int, r wire.ReplicaStatus) Replica {
	replica := Replica{
		Node:     v.Name(r.Node),
		Learner:  r.Role == wire.ReplicaLearner,
		Unusable: !v.serves(r.Node) || v.Corrupt(partition, r.Node),
	}
	if n := v.Node(r.Node); n != nil {
		replica.Addr = n.Addr
	}
	return replica
}

// Locate returns the location of a key, which is given as clients send it. The location is the same
// in every database. Locate fails if no partition in the status owns the key's slot.
func (v *View) Locate(key []byte) (Location, error) {
	slot := int(ring.Slot(database.AppendKey(nil, 0, key)))
	// A partition that a split has only reserved reports the slots 0 to 0. It is never chosen,
	// because partition 0 comes first and always owns slot 0.
	i := slices.IndexFunc(v.Status.Partitions, func(p wire.PartitionStatus) bool {
		return p.Slots[0] <= slot && slot <= p.Slots[1]
	})
	if i < 0 {
		return Location{}, fmt.Errorf("the cluster status lists no partition for slot %d", slot)
	}
	p := v.Status.Partitions[i]
	// Only a leader reports a Raft group's commit index. Without it, the status names the last
	// known leader, which may have stepped down since.
	isFormer := p.Commit == 0 && len(p.Replicas) > 1
	counts := v.replicas(&p)
	if isFormer || !v.serves(p.Leader) || counts.live+counts.unknown < counts.majority {
		p.Leader = ""
	}
	l := Location{Slot: slot, Partition: p.Number, Leader: v.Name(p.Leader)}
	l.State, l.Verdict = v.PartitionState(&p)
	for _, r := range p.Replicas {
		l.Replicas = append(l.Replicas, v.Replica(p.Number, r))
	}
	slices.SortFunc(l.Replicas, func(a, b Replica) int { return cmp.Compare(a.Node, b.Node) })
	return l, nil
}

// WithoutPeers returns a View of a node that cannot have peers, such as an in-memory node, and so
// does not report a cluster status. Such a node leads all of its partitions and never splits them.
func WithoutPeers(n *stats.Node) *View {
	name := cmp.Or(n.Name, n.Addr) // an embedded node may have no name
	st := &wire.ClusterStatus{
		Nodes: []wire.NodeStatus{{ID: n.NodeID, Name: name, Addr: n.Addr, State: wire.NodeActive}},
	}
	slots := ring.Even(n.Partitions)
	for p := range slots.Len() {
		first, last := slots.Range(p)
		st.Partitions = append(st.Partitions, wire.PartitionStatus{
			Number: p, Leader: n.NodeID, Slots: [2]int{int(first), int(last)},
			Replicas: []wire.ReplicaStatus{{Node: n.NodeID, Role: wire.ReplicaVoter}},
		})
	}
	return New(st)
}
