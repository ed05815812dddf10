package solutions

import (
	"slices"

	"github.com/prakashpandey/vegadb/learn/raft"
)

// membership is a second solution to step 17 (membership changes), which is used to test the
// grader. Each comparison of m.is with a string injects the mistake that the string describes. The
// mistakes table lists them with the rules that the grader must report. If no comparison matches,
// the solution is correct.
//
// It caches a list of the configurations in the log and repairs the list when the log changes. It
// skips the first phase of a change that adds no nodes, waits for each learner to reach a target
// index, and proposes an empty command whenever it is elected.
type membership struct {
	*raft.Core
	is      variant
	propose func(raft.Command)
	history []phase // oldest first, starting with the snapshot's configuration
	target  int     // the index that the learners must reach, or 0 if not yet chosen
	matched map[int]int
	began   bool // whether this leader began the current change
}

// phase is a configuration, together with the index and term of its log entry. A change from the
// voters A to the voters B passes through three phases:
//   - With Voters A and Next B, the nodes that are only in B are learners, which receive the log
//     but do not vote.
//   - Once they have caught up, Joint is set, and every decision needs a majority of both A and B.
//   - Finally, Voters is B and Next is empty.
//
// The sets are bit masks, so a|b is a union and a&^b is a difference.
type phase struct {
	raft.Configuration
	index, term int
}

// phases brings m.history up to date with the log and the snapshot, and returns it.
func (m *membership) phases() []phase {
	base := phase{m.Snapshot.Config, m.Snapshot.Index, m.Snapshot.Term}
	if m.is == "loses its configuration in a snapshot" {
		base.Configuration = raft.Configuration{Voters: raft.NewSet(1, 2, 3)}
	}
	// Discard the phases that the snapshot now covers or whose entries have been removed from the
	// log. Then add any that were appended since the last call.
	m.history = slices.DeleteFunc(m.history, func(p phase) bool {
		isGone := p.index > m.LastIndex() || m.Log[p.index].Term != p.term
		return p.index <= base.index || (isGone && m.is != "keeps a truncated configuration")
	})
	m.history = slices.Insert(m.history, 0, base)
	for i := m.history[len(m.history)-1].index + 1; i < len(m.Log); i++ {
		if config := m.Log[i].Command.Config; config != (raft.Configuration{}) {
			m.history = append(m.history, phase{config, i, m.Log[i].Term})
		}
	}
	return m.history
}

func (m *membership) phaseAt(index int) (found phase) {
	for _, p := range m.phases() {
		if p.index <= index {
			found = p
		}
	}
	return found
}

func (m *membership) current() phase { return m.phaseAt(m.LastIndex()) }

func (m *membership) At(index int) raft.Configuration {
	switch m.is {
	case "waits until a configuration is committed":
		index = min(index, m.Commit)
	case "puts its latest configuration into a snapshot":
		index = m.LastIndex()
	}
	return m.phaseAt(index).Configuration
}

func (p phase) voters() raft.Set {
	if p.Joint {
		return p.Voters | p.Next
	}
	return p.Voters
}

func (m *membership) Peers() (peers []int) {
	p := m.current()
	for id := m.Nodes; id > 0; id-- {
		isLearner := p.Next.Has(id) && m.is != "sends nothing to learners"
		if id != m.ID && (p.voters().Has(id) || isLearner) {
			peers = append(peers, id)
		}
	}
	return peers
}

func (m *membership) Quorum(agrees func(id int) bool) bool {
	p := m.current()
	if m.is == "counts quorums in its committed configuration" {
		p = m.phaseAt(m.Commit)
	}
	var supporters raft.Set
	for id := 1; id <= m.Nodes; id++ {
		if agrees(id) {
			supporters |= raft.NewSet(id)
		}
	}
	hasMajority := func(s raft.Set) bool { return 2*(s&supporters).Len() > s.Len() }
	switch {
	case m.is == "counts a majority of the union":
		return hasMajority(p.voters())
	case m.is == "accepts either majority" && p.Joint:
		return hasMajority(p.Voters) || hasMajority(p.Next)
	case m.is == "counts only the new voters" && p.Joint:
		return hasMajority(p.Next)
	case m.is == "counts learners" && !p.Joint:
		return 2*((p.Voters|p.Next)&supporters).Len() > p.Voters.Len()
	case m.is == "waits for learners" && p.Next != 0:
		return hasMajority(p.Voters) && hasMajority(p.Next)
	case m.is == "counts itself after its removal" && m.Role == raft.Leader && p.Next == 0:
		return 2*((p.Voters|raft.NewSet(m.ID))&supporters).Len() > p.Voters.Len()
	case m.is == "treats half of the voters as a majority" && !p.Joint:
		return 2*(p.Voters&supporters).Len() >= p.Voters.Len()
	}
	return hasMajority(p.Voters) && (!p.Joint || hasMajority(p.Next))
}

func (m *membership) MayCampaign() bool {
	p := m.current()
	switch {
	case p.voters().Has(m.ID):
		return true
	case m.is == "campaigns as a learner" && p.Next.Has(m.ID):
		return true
	case m.is == "stops campaigning before its removal is committed":
		return false
	}
	// A removed voter may campaign until its removal is committed, because it may be the only node
	// whose log is recent enough to win.
	return p.index > m.Commit && m.phaseAt(p.index-1).voters().Has(m.ID)
}

// Lead is called when the node becomes the leader. It proposes an empty command, because a
// configuration from an earlier term can be committed only together with an entry from this term.
func (m *membership) Lead() {
	if m.matched == nil || m.is != "keeps confirmations from its last term" {
		m.matched = map[int]int{}
	}
	m.target = 0
	m.began = false
	if m.is != "waits for a write to commit an inherited configuration" {
		m.propose(raft.Command{})
	}
}

func (m *membership) Step(reply raft.Message) {
	isCurrent := reply.Term == m.Term || m.is == "counts a learner's reply from an older term"
	isOK := reply.OK || m.is == "treats a rejection as a confirmation"
	if m.Role == raft.Leader && reply.Kind == raft.AppendReply && isCurrent && isOK {
		m.matched[reply.From] = max(m.matched[reply.From], reply.Index)
		if m.is == "promotes a learner on its first confirmation" {
			// This index is beyond any log, so the learner appears to have caught up.
			m.matched[reply.From] = 1 << 30
		}
		if m.is == "enters the next phase in Step" {
			m.Advance()
		}
	}
}

func (m *membership) Change(voters raft.Set) error {
	p := m.current()
	isCommitted := p.index <= m.Commit || m.is == "begins a change before the last one is committed"
	isStable := p.Next == 0 || m.is == "begins a change during another one"
	if !isStable || !isCommitted || m.is == "rejects every change" {
		if m.is == "ignores a second change silently" {
			return nil
		}
		return raft.ErrChangeInProgress
	}
	// If the change adds no nodes, there are no learners, so it can start in the joint phase.
	next := raft.Configuration{Voters: p.Voters, Next: voters, Joint: voters&^p.Voters == 0}
	switch m.is {
	case "only pretends to begin a change":
		return nil
	case "switches directly":
		next = raft.Configuration{Voters: voters}
	case "appends a configuration without its term":
		m.Log = append(m.Log, raft.Entry{Command: raft.Command{Config: next}})
		return nil
	case "has no learners":
		next.Joint = true
	}
	m.began = true
	m.propose(raft.Command{Config: next})
	return nil
}

// Advance is called on the leader in every tick. Once the current phase is committed, it proposes
// the next one, or steps down if the leader is no longer a voter.
func (m *membership) Advance() {
	p := m.current()
	isCommitted := p.index <= m.Commit
	if m.is == "waits until its whole log is committed" {
		isCommitted = m.Commit == m.LastIndex()
	}
	isRemoved := !p.voters().Has(m.ID)
	switch {
	case m.is == "proposes an empty command in every tick" && !isCommitted:
		m.propose(raft.Command{})
	case isRemoved && m.is == "leads after its removal":
	case isRemoved && (isCommitted || m.is == "steps down before its removal is committed"):
		m.Role = raft.Follower
		m.Leader = 0
	case p.Joint && m.is == "stays joint as a new leader" && !m.began:
	case p.Joint && (isCommitted || m.is == "leaves an uncommitted joint configuration"):
		m.propose(raft.Command{Config: raft.Configuration{Voters: p.Next}})
	// The learners are the nodes in Next that are not yet voters. Once they have caught up, enter
	// the joint phase.
	case p.Next != 0 && isCommitted && m.haveCaughtUp(p.Next&^p.Voters):
		m.target = 0
		next := raft.Configuration{Voters: p.Voters, Next: p.Next, Joint: true}
		if m.is == "skips the joint configuration" {
			next = raft.Configuration{Voters: p.Next}
		}
		m.propose(raft.Command{Config: next})
	}
}

func (m *membership) haveCaughtUp(learners raft.Set) bool {
	if m.target == 0 || m.is == "waits for learners to reach its last entry" {
		m.target = m.LastIndex()
	}
	isBehind := func(id int) bool { return m.matched[id] < m.target }
	switch m.is {
	case "never promotes a learner":
		return false
	case "promotes learners only in its own change":
		return m.began && !slices.ContainsFunc(learners.IDs(), isBehind)
	case "waits for voters to catch up":
		return !slices.ContainsFunc((m.current().Next &^ raft.NewSet(m.ID)).IDs(), isBehind)
	case "waits for only one learner":
		return !isBehind(learners.IDs()[0])
	}
	return !slices.ContainsFunc(learners.IDs(), isBehind)
}
