package raftgrader

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/raft"
)

// This file checks the rules of step 17 (membership changes). A change has three phases, each of
// which is a configuration entry in the log. First, the new nodes catch up as non-voting learners
// (Next is set). Then the old and new voters decide together (Joint is set). Finally, Next replaces
// Voters.
//
// The checks run after each event, that is, each call into the student's node. n.seen is the node's
// state before the event.

const (
	// maxOverdueTicks is how long a leader may delay the next step of a membership change once that
	// step is due.
	maxOverdueTicks = raft.ElectionTicks
	// maxEmptyEntries limits the empty commands that a leader may propose in one term. A correct
	// leader needs far fewer.
	maxEmptyEntries = 5
)

// reconfiguration holds the grader's per-node state for checking membership changes.
type reconfiguration struct {
	membership   raft.Membership
	requested    raft.Set // the voters passed to Change in the current event, if any
	overdue      int      // how many ticks the leader's next step has been due
	emptyEntries int      // the empty commands that the leader has proposed during ticks in this term
}

// change is a plan request to replace the set of voters.
type change raft.Set

func (c change) String() string {
	return fmt.Sprintf("an operator changes the voters to %v", raft.Set(c))
}

func (c *cluster) firstConfiguration() raft.Configuration {
	if c.parts.Membership != nil {
		return raft.Configuration{Voters: raft.NewSet(1, 2, 3)}
	}
	return raft.Configuration{Voters: 1<<(c.Nodes()+1) - 2} // all nodes
}

// lastConfiguration returns the last configuration in a complete log and the index of its entry. If
// the log has no configuration entry, it returns the initial configuration and 0.
func (c *cluster) lastConfiguration(log []raft.Entry) (raft.Configuration, int) {
	for index := len(log) - 1; index > 0 && c.parts.Membership != nil; index-- {
		if config := log[index].Command.Config; config != (raft.Configuration{}) {
			return config, index
		}
	}
	return c.firstConfiguration(), 0
}

// latest returns the last configuration in the node's log and the index of its entry.
func (c *cluster) latest(n *node) (raft.Configuration, int) { return c.lastConfiguration(n.Log) }

// electorates returns the sets of voters in which a decision needs a majority. A joint
// configuration has two.
func electorates(config raft.Configuration) []raft.Set {
	if config.Joint {
		return []raft.Set{config.Voters, config.Next}
	}
	return []raft.Set{config.Voters}
}

func hasVote(config raft.Configuration, id int) bool {
	return slices.ContainsFunc(electorates(config), func(s raft.Set) bool { return s.Has(id) })
}

// formsQuorum reports whether supporters form a quorum in config.
func formsQuorum(config raft.Configuration, supporters raft.Set) bool {
	// A set of voters blocks the decision if at least half of it is not among the supporters.
	blocks := func(s raft.Set) bool { return (s &^ supporters).Len() >= (s & supporters).Len() }
	return !slices.ContainsFunc(electorates(config), blocks)
}

// isQuorum reports whether supporters form a quorum in the node's latest configuration. It does not
// rely on the student's code.
func (c *cluster) isQuorum(n *node, supporters raft.Set) bool {
	config, _ := c.latest(n)
	return formsQuorum(config, supporters)
}

// blameQuorum is called when the code from the given course step has misjudged a quorum. In step
// 17, there are two possible causes: the student's Quorum method is wrong, or the earlier step does
// not call it. blameQuorum determines which and fails the run. Before step 17, it does nothing, and
// the caller reports the failure.
func (c *cluster) blameQuorum(n *node, step int, format string, args ...any) {
	if c.parts.Membership == nil {
		return
	}
	config, _ := c.latest(n)
	symptom := fmt.Sprintf("Node %d %s. ", n.ID, fmt.Sprintf(format, args...))
	commit := n.Commit
	// An incorrect Quorum may depend on the commit index, so restore the value that it had before
	// the decision.
	n.Commit = n.seen.Commit
	c.checkQuorum(n, symptom)
	n.Commit = commit
	c.Fail(RuleUseQuorum, "%sIts configuration is %v. Your Membership.Quorum is correct, so look at your "+
		"step %d. Does it still compare a count with Nodes/2? Call Quorum there instead, with a function "+
		`that also returns true for the node's own ID. See "Prepare steps 11 to 13" in the README for step 17.`,
		symptom, config, step)
}

// checkQuorum calls the student's Quorum method with every possible set of nodes and checks the
// results. If one is wrong, the failure message starts with symptom.
func (c *cluster) checkQuorum(n *node, symptom string) {
	misjudged := func(config raft.Configuration) (raft.Set, bool) {
		// Node IDs start at 1, so bit 0 is always clear.
		for s := raft.Set(0); s < 1<<(c.Nodes()+1); s += 2 {
			if n.membership.Quorum(s.Has) != formsQuorum(config, s) {
				return s, true
			}
		}
		return 0, false
	}
	config, _ := c.latest(n)
	supporters, isWrong := misjudged(config)
	if !isWrong {
		return
	}
	rule := RuleVoters
	if config.Joint {
		rule = RuleJoint
	}
	committed, _ := c.lastConfiguration(n.Log[:min(n.Commit+1, len(n.Log))])
	previous, _ := c.lastConfiguration(n.seen.Log)
	hint := ""
	for _, earlier := range []raft.Configuration{committed, previous} {
		if _, differs := misjudged(earlier); differs {
			continue
		}
		hint = fmt.Sprintf(" Its results would be correct for the earlier configuration %v.", earlier)
		// In a joint configuration, simply ignoring Next would produce the same results.
		if !config.Joint {
			rule = c.ruleForConfiguration(n, n.LastIndex(), earlier)
		}
	}
	var shares []string
	for _, voters := range electorates(config) {
		shares = append(shares, fmt.Sprintf("%d of the %d voters %v", (voters&supporters).Len(), voters.Len(), voters))
	}
	c.Fail(rule, "%sThe latest configuration of node %d is %v. When exactly the nodes %v agree, its Quorum "+
		"returns %t, although they include %s.%s",
		symptom, n.ID, config, supporters, !formsQuorum(config, supporters), strings.Join(shares, " and "), hint)
}

// ruleForConfiguration returns the rule that best explains why a node uses the wrong configuration at an index.
func (c *cluster) ruleForConfiguration(n *node, index int, got raft.Configuration) string {
	holds := func(entry raft.Entry) bool { return entry.Command.Config == got }
	isReal := got != raft.Configuration{}
	_, entry := c.lastConfiguration(n.Log[:index+1])
	switch {
	// The node still uses a configuration from the entries that this event removed.
	case isReal && slices.ContainsFunc(n.seen.Log[commonPrefix(n.seen.Log, n.Log):], holds):
		return RuleRollBack
	// Either the right configuration exists only in the snapshot, or At returned one from a later
	// index, which a snapshot would then store.
	case n.Snapshot.Index > 0 && entry <= n.Snapshot.Index, isReal && slices.ContainsFunc(n.Log[index+1:], holds):
		return RuleSnapshotConfig
	}
	return RuleLatest
}

// checkConfiguration compares the results of the student's At, Peers, MayCampaign and Quorum
// methods with the results that the node's complete log implies.
func (c *cluster) checkConfiguration(n *node) {
	for index := n.LastIndex(); index >= n.Snapshot.Index; index-- {
		if !isSampled(n.LastIndex()-index) && !isSampled(index-n.Snapshot.Index) {
			continue
		}
		want, entry := c.lastConfiguration(n.Log[:index+1])
		if got := n.membership.At(index); got != want {
			rule := c.ruleForConfiguration(n, index, got)
			hint := ""
			if rule == RuleSnapshotConfig {
				hint = " A snapshot stores what At returns for its index, and At must later fall back on that value."
			}
			c.Fail(rule, "On node %d, At(%d) returns %v. It should return %v, which took effect at index %d. The "+
				"node's log ends at index %d, and its snapshot at index %d.%s",
				n.ID, index, got, want, entry, n.LastIndex(), n.Snapshot.Index, hint)
		}
	}
	config, index := c.latest(n)
	want := (config.Voters | config.Next) &^ raft.NewSet(n.ID)
	if got := raft.NewSet(n.membership.Peers()...); got != want {
		c.Fail(RulePeers, "The latest configuration of node %d is %v. Its Peers returns %v instead of %v.",
			n.ID, config, got, want)
	}
	previous, _ := c.lastConfiguration(n.Log[:index])
	mayCampaign := hasVote(config, n.ID) || (index > n.Commit && hasVote(previous, n.ID))
	if n.membership.MayCampaign() != mayCampaign {
		c.Fail(RuleMayCampaign, "The latest configuration of node %d is %v, from index %d, and the "+
			"previous one was %v. The node's commit index is %d. Its MayCampaign returns %t.",
			n.ID, config, index, previous, n.Commit, !mayCampaign)
	}
	if !c.showHarm {
		c.checkQuorum(n, "")
	}
}

// checkMembership checks one event against the rules of step 17.
func (c *cluster) checkMembership(n *node, in raft.Message) {
	kept := commonPrefix(n.seen.Log, n.Log)
	if n.seen.Role == raft.Leader && n.Term == n.seen.Term {
		for index := kept; index < len(n.Log); index++ {
			if n.Log[index].Command.Config != (raft.Configuration{}) {
				c.checkTransition(n, index, in)
			}
		}
	}
	if n.becameLeader() {
		n.overdue = 0
		n.emptyEntries = 0
	}
	if config, index := c.latest(n); n.steppedDown() {
		c.Note("steps down")
		if hasVote(config, n.ID) || index > n.Commit || n.Role != raft.Follower || n.Leader != 0 {
			c.Fail(RuleStepDown, "Node %d stepped down in term %d. Its latest configuration is %v, from "+
				"index %d, and its commit index is %d. It is now a %v, and its Leader is %d. A leader may "+
				"step down only when a configuration that excludes it is committed. It must then become a "+
				"follower and set Leader to 0.",
				n.ID, n.Term, config, index, n.Commit, n.Role, n.Leader)
		}
	}
	sameLog := kept == len(n.Log) && kept == len(n.seen.Log)
	if !sameLog || n.Commit != n.seen.Commit || n.Snapshot != n.seen.Snapshot || n.Role != n.seen.Role {
		c.checkConfiguration(n)
	}
}

// noteLearner adds a learner's progress to the diagram, which would otherwise omit the reply as
// routine.
func (c *cluster) noteLearner(n *node, m raft.Message) {
	config, _ := c.latest(n)
	isLearner := config.Next.Has(m.From) && !hasVote(config, m.From)
	if isLearner && m.Index > n.repliesOf(m.From).matched {
		c.Note("learner %d has reached index %d", m.From, m.Index)
	}
}

// checkTransition checks a configuration that a leader has just appended at the given index.
func (c *cluster) checkTransition(n *node, index int, in raft.Message) {
	from, fromIndex := c.lastConfiguration(n.Log[:index])
	to := n.Log[index].Command.Config
	c.Note("appends the configuration %v", to)
	clear(n.silence)
	n.overdue = 0
	fail := func(rule, problem string, args ...any) {
		c.Fail(rule, "Node %d had the configuration %v, from index %d, and commit index %d. It appended %v. %s",
			n.ID, from, fromIndex, n.seen.Commit, to, fmt.Sprintf(problem, args...))
	}
	want := raft.Configuration{Voters: from.Next}
	switch {
	case n.Log[index].Term != n.Term:
		fail(RulePropose, "That entry has term %d instead of %d. Call propose, and do not change Log yourself.",
			n.Log[index].Term, n.Term)
	case in.Kind == raft.AppendReply:
		fail(RulePhases, "It did so in Step. Only record the reply there, and enter the next phase in Advance.")
	case n.requested != 0 && (from.Next != 0 || fromIndex > n.seen.Commit):
		fail(RuleOneChange, "A change lasts until its final configuration is committed.")
	case fromIndex > n.seen.Commit:
		fail(RulePhases, "The previous configuration is not committed yet, so some nodes may still be "+
			"using the one before it.")
	case n.requested == 0 && from.Next == 0:
		fail(RulePhases, "No change was requested.")
	case from.Next == 0:
		// If the change adds no nodes, there are no learners to catch up, so the first phase is
		// optional.
		want = raft.Configuration{Voters: from.Voters, Next: n.requested, Joint: to.Joint}
	case !from.Joint:
		want = raft.Configuration{Voters: from.Voters, Next: from.Next, Joint: true}
	}
	if to != want && to.Next == 0 && !from.Joint {
		fail(RulePhases, "The next phase is %v. Without the joint phase, a majority of the old voters and a majority "+
			"of the new voters could decide independently.", want)
	} else if to != want {
		fail(RulePhases, "The next phase is %v. See the table of phases in the README.", want)
	}
	if !to.Joint {
		return
	}
	for _, id := range (to.Next &^ to.Voters).IDs() {
		if from.Next == 0 {
			fail(RuleCatchUp, "Node %d was never a learner.", id)
		} else if matching := commonPrefix(c.nodes[id].Log, n.Log) - 1; matching < fromIndex {
			fail(RuleCatchUp, "The log of learner %d matches the leader's only up to index %d. Only an "+
				"AppendReply with OK from the leader's current term shows that a learner has caught up.",
				id, matching)
		}
	}
}

// change requests a membership change from node n, and checks that the node begins it if and only
// if no other change is in progress.
func (c *cluster) change(n *node, voters raft.Set) {
	config, index := c.latest(n)
	if n.Role != raft.Leader || voters == config.Voters {
		c.Note("skipped: not the leader, or nothing to change")
		return
	}
	isBusy := config.Next != 0 || index > n.Commit
	var err error
	n.requested = voters
	c.observe(n, raft.Message{}, func() { err = n.Change(voters) })
	n.requested = 0
	if err != nil {
		c.Note("rejected: %v", err)
	}
	after, _ := c.latest(n)
	result := "nil"
	if err != nil {
		result = fmt.Sprintf("the error %q", err)
	}
	fail := func(rule string) {
		c.Fail(rule, "Node %d had the configuration %v, from index %d, and commit index %d. Change(%v) "+
			"returned %s, and the latest configuration in the log is now %v.",
			n.ID, config, index, n.Commit, voters, result, after)
	}
	if isBusy && !errors.Is(err, raft.ErrChangeInProgress) {
		fail(RuleOneChange)
	} else if !isBusy && (err != nil || after == config) {
		fail(RuleBeginChange)
	}
}

// checkProgress checks that a leader does not stall a membership change. It is called after each of
// the leader's ticks, and length is the length of the log before the tick.
func (c *cluster) checkProgress(n *node, length int) {
	last := n.Log[n.LastIndex()]
	if len(n.Log) > length && last.Command == (raft.Command{}) {
		n.emptyEntries++
	}
	if n.emptyEntries > maxEmptyEntries {
		c.Fail(RuleInherit, "Node %d has proposed %d empty commands in term %d. A single entry from its "+
			"own term is enough.",
			n.ID, n.emptyEntries, n.Term)
	}
	config, index := c.latest(n)
	isBehind := func(id int) bool { return n.repliesOf(id).matched < max(index, n.Snapshot.Index) }
	haveCaughtUp := !slices.ContainsFunc((config.Next &^ config.Voters).IDs(), isBehind)
	var rule, task string
	switch {
	case index > n.Commit && last.Term != n.Term:
		rule = RuleInherit
		task = "It can commit that entry only together with an entry from its own term, and it cannot " +
			"count on a client to write one."
	case index <= n.Commit && config.Joint:
		rule = RuleLeaveJoint
		task = "It must append the final configuration, even if another leader began the change."
	case index <= n.Commit && config.Next != 0 && haveCaughtUp && c.reliable:
		rule = RulePromote
		task = "Its learners have caught up. While clients keep writing, the leader's last entry may never be " +
			"committed or confirmed, so wait only for the configuration's own entry."
	case index <= n.Commit && !hasVote(config, n.ID):
		rule = RuleStepDown
		task = "It is no longer a member, so it must become a follower."
	default:
		n.overdue = 0
		return
	}
	n.overdue++
	if n.overdue > maxOverdueTicks {
		c.Fail(rule, "Node %d is the leader of term %d with the configuration %v, from index %d, and "+
			"commit index %d. It has made no progress for %d ticks. %s",
			n.ID, n.Term, config, index, n.Commit, n.overdue, task)
	}
}

// checkCalmMembers replaces checkCalm in step 17. The cluster must finish any membership change and
// then commit a write on all members. Unlike checkCalm, it allows the leader to change, because the
// membership change may remove the leader.
func (c *cluster) checkCalmMembers(n *node) {
	if c.Calm() < drainTicks || n != c.latestLeader() {
		return
	}
	p := &c.calm
	config, index := c.latest(n)
	lags := func(id int) bool { return c.nodes[id].Commit < p.index }
	switch {
	case config.Next != 0 || index > n.Commit:
	case p.term != n.Term:
		data := fmt.Sprint("last", n.Term)
		c.Note("a client writes %q", data)
		c.write(n, data)
		*p = calm{term: n.Term, index: n.LastIndex()}
	case !slices.ContainsFunc(config.Voters.IDs(), lags):
		c.Stop()
	}
}

// finishMembership reports why the cluster failed to finish its work within the calm period.
func (c *cluster) finishMembership() {
	for _, n := range c.nodes[1:] {
		c.checkQuorum(n, "The cluster has stopped making progress. ")
	}
	n := c.latestLeader()
	if n == nil {
		c.Fail(RuleElect, "After %d ticks without faults, there is still no leader.", c.Calm())
		return
	}
	config, index := c.latest(n)
	if config.Next != 0 && !config.Joint && index <= n.Commit {
		c.Fail(RulePromote, "After %d ticks without faults, node %d still has the committed configuration "+
			"%v. Does Step record the learners' replies? Does a leader continue a change that another "+
			"leader began, even if the entry is now in its snapshot?", c.Calm(), n.ID, config)
	}
	if n.Commit < n.LastIndex() {
		c.blameQuorum(n, 12, "has not committed index %d, although all nodes are reachable", n.LastIndex())
	}
	c.Fail(RuleReplicate, "After %d ticks without faults, some members of %v have still not reached commit "+
		"index %d of node %d.", c.Calm(), config, n.Commit, n.ID)
}
