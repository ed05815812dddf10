// Package membership is step 17 of the course. It uses a joint configuration to replace the
// cluster's voters while the cluster keeps running. This is teaching code.
package membership

import "github.com/prakashpandey/vegadb/learn/raft"

// Membership is the part of a node that tracks and changes the configuration.
type Membership struct {
	*raft.Core
	propose   func(raft.Command)
	confirmed map[int]int // on a leader, the highest index that each peer acknowledged in this term
}

// New is called whenever the node starts, after its log and snapshot have been recovered. propose
// is the Propose method from step 12. It appends a command to the log before it returns, and may be
// called only on the leader.
func New(core *raft.Core, propose func(raft.Command)) raft.Membership {
	return &Membership{Core: core, propose: propose}
}

// find returns the configuration in effect at index, and the index at which it took effect. If the
// configuration comes from the snapshot, that is the snapshot's index. Searching on every call is
// cheap because the log is short, and it avoids a cached copy that could become stale when entries
// are removed.
func (m *Membership) find(index int) (config raft.Configuration, since int) {
	for ; index > m.Snapshot.Index; index-- {
		if found := m.Log[index].Command.Config; found.Voters != 0 {
			return found, index
		}
	}
	return m.Snapshot.Config, m.Snapshot.Index
}

// At returns the configuration in effect at index, which must be between m.Snapshot.Index and
// m.LastIndex().
func (m *Membership) At(index int) raft.Configuration {
	config, _ := m.find(index)
	return config
}

// Peers returns the other members of the current configuration, including the learners, in any order. Do not
// call m.Core.Peers here, because it returns the result of this method.
func (m *Membership) Peers() []int {
	config := m.At(m.LastIndex())
	members := config.Voters | config.Next
	return (members &^ raft.NewSet(m.ID)).IDs()
}

// Quorum reports whether the nodes for which agrees returns true form a quorum in the current
// configuration. This node gets no special treatment, and counts only if agrees returns true for
// it. Do not call m.Core.Quorum here, because it calls this method.
func (m *Membership) Quorum(agrees func(id int) bool) bool {
	config := m.At(m.LastIndex())
	if config.Joint && !hasMajority(config.Next, agrees) {
		return false
	}
	return hasMajority(config.Voters, agrees)
}

func hasMajority(voters raft.Set, agrees func(id int) bool) bool {
	count := 0
	for _, id := range voters.IDs() {
		if agrees(id) {
			count++
		}
	}
	return count > voters.Len()/2
}

// isVoter reports whether this node's vote counts in config.
func (m *Membership) isVoter(config raft.Configuration) bool {
	return config.Voters.Has(m.ID) || (config.Joint && config.Next.Has(m.ID))
}

// MayCampaign reports whether the node may start elections. While it returns false, the node's
// election timer is paused.
func (m *Membership) MayCampaign() bool {
	config, since := m.find(m.LastIndex())
	// Until our removal is committed, we may be the only node whose log is recent enough to win.
	mayBeNeeded := since > m.Commit && m.isVoter(m.At(since-1))
	return m.isVoter(config) || mayBeNeeded
}

// Lead is called when the node has just become the leader.
func (m *Membership) Lead() {
	m.confirmed = map[int]int{}
}

// Step is called, regardless of the node's role, for each message that step 12 receives, after step
// 12 has handled it.
func (m *Membership) Step(message raft.Message) {
	isConfirmation := message.Kind == raft.AppendReply && message.OK
	if isConfirmation && message.Term == m.Term && m.Role == raft.Leader {
		m.confirmed[message.From] = max(m.confirmed[message.From], message.Index)
	}
}

// Change starts a change to the given set of voters, or returns raft.ErrChangeInProgress. It is
// called only on the leader, and voters always contains at least two nodes.
func (m *Membership) Change(voters raft.Set) error {
	config, since := m.find(m.LastIndex())
	if config.Next != 0 || since > m.Commit {
		return raft.ErrChangeInProgress
	}
	config.Next = voters
	m.propose(raft.Command{Config: config})
	return nil
}

// Advance is called on the leader at the start of every tick. It takes the next step of a change,
// if one is due.
func (m *Membership) Advance() {
	// The next step is derived from the log, so it does not matter which leader started the change.
	// Each configuration must commit before the next step. The learners first catch up, then the
	// configuration becomes joint, and then the new voters take over. Finally, a leader that is no
	// longer a voter steps down.
	config, since := m.find(m.LastIndex())
	switch {
	case since > m.Commit:
		if m.Log[m.LastIndex()].Term != m.Term {
			m.propose(raft.Command{}) // An older term's entry commits only with one from our term.
		}
	case config.Joint:
		m.propose(raft.Command{Config: raft.Configuration{Voters: config.Next}})
	case config.Next != 0:
		if m.haveConfirmed(config.Next&^config.Voters, since) {
			config.Joint = true
			m.propose(raft.Command{Config: config})
		}
	case !m.isVoter(config):
		m.Role = raft.Follower
		m.Leader = 0
	}
}

// haveConfirmed reports whether all the learners have acknowledged the log up to index.
func (m *Membership) haveConfirmed(learners raft.Set, index int) bool {
	for _, id := range learners.IDs() {
		if m.confirmed[id] < index {
			return false
		}
	}
	return true
}
