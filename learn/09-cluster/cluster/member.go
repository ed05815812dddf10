package cluster

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Member is one node's part of a Raft group. In this step it is a raftgroup.Member, which documents the methods.
// In step 13 it is your own Raft.
type Member interface {
	Propose(entry []byte) (result any, err error)
	Read(read func()) error
	Leader() ring.NodeID
	Receive(from ring.NodeID, frame []byte)
	Close() error
}

// OpenMember starts a Member.
type OpenMember func(raftgroup.MemberConfig) (Member, error)

// ProductRaft starts a member that runs on the product's Raft.
func ProductRaft(config raftgroup.MemberConfig) (Member, error) {
	return raftgroup.Open(config)
}
