package cluster

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Member is one node's membership in a Raft group. In this step, it is implemented by
// raftgroup.Member, where the methods are documented. In step 13, your own Raft implements it.
type Member interface {
	Propose(entry []byte) (result any, err error)
	Read(read func()) error
	Leader() ring.NodeID
	Receive(from ring.NodeID, frame []byte)
	Close() error
}

// OpenMember starts a Member.
type OpenMember func(raftgroup.MemberConfig) (Member, error)

// ProductRaft starts a member that uses VegaDB's Raft implementation.
func ProductRaft(config raftgroup.MemberConfig) (Member, error) {
	return raftgroup.Open(config)
}
