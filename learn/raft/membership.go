package raft

import (
	"errors"
	"fmt"
	"math/bits"
	"strings"
)

// Errors returned by Node.Change, in addition to ErrNotLeader.
var (
	ErrChangeInProgress = errors.New("another membership change is in progress")
	ErrInvalidVoters    = errors.New("a configuration needs at least two voters, all of which must exist")
)

// Set is a set of node IDs, represented as a bit mask. The zero value is the empty set. You can
// combine sets with Go's bitwise operators: a|b is the union, a&b is the intersection, and a&^b
// contains the nodes in a that are not in b.
type Set uint64

// NewSet returns the set of the given IDs.
func NewSet(ids ...int) (s Set) {
	for _, id := range ids {
		s |= 1 << id
	}
	return s
}

// Has reports whether the set contains a node.
func (s Set) Has(id int) bool { return s&NewSet(id) != 0 }

// Len returns the number of nodes in the set.
func (s Set) Len() int { return bits.OnesCount64(uint64(s)) }

// IDs returns the IDs in the set in ascending order.
func (s Set) IDs() (ids []int) {
	// Each iteration records the lowest set bit and then clears it.
	for ; s != 0; s &= s - 1 {
		ids = append(ids, bits.TrailingZeros64(uint64(s)))
	}
	return ids
}

func (s Set) String() string {
	return "{" + strings.ReplaceAll(strings.Trim(fmt.Sprint(s.IDs()), "[]"), " ", ",") + "}"
}

// Configuration specifies which nodes belong to the cluster. Configurations can be compared with
// ==. A change from the voters A to the voters B passes through the following values:
//
//	Configuration{Voters: A}                         stable
//	Configuration{Voters: A, Next: B}                catching up: the nodes that are only in B are learners
//	Configuration{Voters: A, Next: B, Joint: true}   joint: the nodes of both sets are voters
//	Configuration{Voters: B}                         stable
type Configuration struct {
	Voters Set  // never empty in a real configuration
	Next   Set  // the voters after the change; empty if no change is in progress
	Joint  bool // whether the nodes in Next already count toward a quorum
}

// String returns "{1,2}" when stable, "{1,2}→{2,3}" when catching up, and "{1,2}&{2,3}" when joint.
func (c Configuration) String() string {
	switch {
	case c.Joint:
		return fmt.Sprintf("%v&%v", c.Voters, c.Next)
	case c.Next != 0:
		return fmt.Sprintf("%v→%v", c.Voters, c.Next)
	}
	return c.Voters.String()
}

// Change asks the leader to replace the set of voters. A nil error means only that the change has
// begun. The change can still be lost if the leader fails before the change's first entry is
// committed.
func (n *Node) Change(voters Set) error {
	if n.Role != Leader {
		return ErrNotLeader
	}
	if voters.Len() < 2 || voters&^n.allNodes() != 0 {
		return ErrInvalidVoters
	}
	err := n.membership.Change(voters)
	n.updatePeers()
	n.flush()
	return err
}

// updatePeers updates the result of Core.Peers to match the current configuration. The node calls
// it only between calls to the parts, so a part never sees the list change during a call. When a
// leader gains a peer, updatePeers calls Replication.Lead again, so that the replication part
// initializes its estimate of the new peer's log.
func (n *Node) updatePeers() {
	if n.membership == nil {
		return
	}
	peers := NewSet(n.membership.Peers()...)
	hasGrown := peers&^NewSet(n.peers...) != 0
	n.peers = peers.IDs()
	if hasGrown && n.Role == Leader {
		n.replication.Lead()
	}
}

// Ignores reports whether Step would discard m without passing it to any part. A node that has been
// removed from the cluster may never learn of its removal, and would then disrupt the cluster by
// starting one election after another. To prevent this, a node that has a working leader ignores
// all vote requests (section 4.2.3 of Ongaro's dissertation).
func (n *Node) Ignores(m Message) bool {
	hearsLeader := n.Leader != 0 && n.ticks-n.lastHeartbeat < ElectionTicks
	return n.membership != nil && m.Kind == VoteRequest && (n.Role == Leader || hearsLeader)
}

// stepMembership handles two cases that the election rules in step 11 omit, because they matter
// only when the configuration can change. It also records the time of the latest heartbeat for
// Ignores.
func (n *Node) stepMembership(m Message) {
	carriesLog := m.Kind == Append || m.Kind == InstallSnapshot
	switch {
	case m.Kind == Heartbeat && m.Term < n.Term:
		// Notify the stale leader of our newer term. It might never find out otherwise, because a
		// leader ignores vote requests and a learner never campaigns.
		n.Send(Message{Kind: NewerTerm, To: m.From})
	case m.Kind == Heartbeat:
		n.lastHeartbeat = n.ticks
	case carriesLog && m.Term == n.Term && n.Role == Candidate:
		// The message may change our configuration. Deliver a heartbeat first so that the candidate
		// becomes a follower, or it could count its votes under the leader's configuration.
		n.election.Step(Message{Kind: Heartbeat, From: m.From, To: m.To, Term: m.Term})
	}
}
