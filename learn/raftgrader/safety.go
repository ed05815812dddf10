package raftgrader

import (
	"slices"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// This file checks the rules of step 13: durable state, sessions (which execute a retried write
// only once) and linearizable reads. The checks run during or after an event, that is, a call into
// the student's node. c.observe runs one event, and n.seen is the node's state before it.
//
// n.Log is the node's complete log, in which the grader has filled in any entries that a snapshot
// replaced, whereas n.Core.Log is the log that the student's code sees. c.Note annotates the run's
// diagram, and c.Fail ends the run with a broken rule and an explanation for the student.

func sameState(a, b raft.State) bool {
	return a.Term == b.Term && a.Vote == b.Vote && slices.Equal(a.Log, b.Log)
}

// cloneRecords returns a deep copy of records, because a real disk does not share memory with the
// node.
func cloneRecords(records []raft.Record) []raft.Record {
	records = slices.Clone(records)
	for i := range records {
		records[i].Entries = slices.Clone(records[i].Entries)
	}
	return records
}

// save appends a record to the node's simulated disk.
func (c *cluster) save(n *node, record raft.Record) {
	record.Entries = slices.Clone(record.Entries)
	n.disk = append(n.disk, record)
	n.saves++
	// With snapshots, a record's indexes are relative to the snapshot, so showing them would be
	// confusing.
	if c.parts.Snapshots == nil && c.Tracing() {
		c.Note("saves %v", record)
	}
}

// checkDisk checks that the node would recover its current state if it crashed after this event. It
// also checks that the node did not write to disk unnecessarily.
func (c *cluster) checkDisk(n *node) {
	changed := !sameState(n.state(), n.seen.State)
	// The first record after a start is exempt, so a solution may always save its initial state
	// once.
	if n.saves > 0 && !changed && n.hasSaved {
		c.Fail(RuleSaveLess, "Node %d saved a record although its state had not changed. Every record "+
			"costs an fsync.", n.ID)
	}
	n.hasSaved = n.hasSaved || n.saves > 0
	// Recovering from many records is slow, so sample them, but never miss a deep truncation.
	isDeep := changed && len(n.seen.Log)-commonPrefix(n.seen.Log, n.Log) > raft.MaxEntries
	if isDeep || ((changed || n.saves > 0) && isSampled(len(n.disk))) {
		recovered := c.parts.Storage().Recover(cloneRecords(n.disk))
		recovered.Log = c.completeLog(n.Snapshot.Index, recovered.Log)
		c.compareWithDisk(n, n.state(), recovered)
	}
}

// compareWithDisk fails the run if got, the state recovered from disk, differs from want.
func (c *cluster) compareWithDisk(n *node, want, got raft.State) {
	if len(got.Log) == 0 {
		got.Log = []raft.Entry{{}} // as in raft.NewNode
	}
	switch {
	case got.Term != want.Term:
		c.Fail(RuleSaveTerm, "Node %d is in term %d. After a crash, Recover would return term %d.",
			n.ID, want.Term, got.Term)
	case got.Vote != want.Vote:
		c.Fail(RuleSaveVote, "In term %d, node %d has Vote = %d. After a crash, Recover would return %d. A "+
			"node that forgets its vote can help to elect a second leader.", want.Term, n.ID, want.Vote, got.Vote)
	case !slices.Equal(got.Log, want.Log):
		c.Fail(RuleSaveLog, "Node %d has the log %s. After a crash, Recover would return %s, which differs at "+
			"index %d. A log can change without growing, and a copied slice shares its memory with the original.",
			n.ID, show(want.Log), show(got.Log), commonPrefix(got.Log, want.Log))
	}
}

// execute acts as the node's state machine, and checks that no write is executed twice. Every write
// in a run has different data, and therefore a different reply.
func (c *cluster) execute(n *node, data string) protocol.Reply {
	c.Note("executes %q", data)
	if slices.Contains(n.loaded, data) {
		c.Fail(RuleKeepSessions, "Node %d loaded a snapshot whose table contains the write %q. When a retry of that "+
			"write was committed, the node executed it a second time.", n.ID, data)
	}
	if _, repeated := n.executed[data]; repeated {
		c.Fail(RuleOnce, "Node %d executed the write %q a second time, because the client retried it or "+
			"the network duplicated it. That would undo any write to the same key in between.", n.ID, data)
	}
	if c.parts.Snapshots != nil {
		n.table += data + " "
	}
	n.executed[data] = replyTo(data)
	return n.executed[data]
}

func replyTo(data string) protocol.Reply {
	return protocol.Reply{Status: protocol.OK, Value: "did " + data}
}

// write starts a client write on node n and checks its eventual reply.
func (c *cluster) write(n *node, data string) {
	done := func(reply protocol.Reply) {
		c.Note("the write %q returns: %v", data, reply)
		if reply.Status == protocol.Refused || reply.Status == protocol.Unknown {
			return
		}
		if want := replyTo(data); reply != want {
			c.Fail(RuleSameReply, "The write %q returned %v, but executing it returns %v. Either it was "+
				"mistaken for a duplicate (each Client has its own Seq), or its reply was not saved.",
				data, reply, want)
		}
	}
	c.observe(n, raft.Message{}, func() { n.Write([]byte(data), done) })
}

// read starts a client read on node n. When the node serves the read, the grader checks that a
// quorum has confirmed the node's leadership since the read arrived, and that the node has
// committed an entry from its own term. finished is called when the read succeeds or fails.
func (c *cluster) read(n *node, finished func(error)) {
	// The read arrives in the next event, which the call to observe below starts.
	arrived := c.events + 1
	tick := c.Now()
	c.unservedReads++
	c.lastRead = arrived
	c.servedLastRead = false
	done := func(err error) {
		defer finished(err)
		if err != nil {
			c.Note("the read from tick %d is rejected: %v", tick, err)
			return
		}
		c.Note("serves the read from tick %d", tick)
		c.unservedReads--
		c.servedLastRead = c.servedLastRead || arrived == c.lastRead
		// The current event may have appended a configuration that n.Log does not include yet.
		n.Log = append(n.Log, n.Core.Log[len(n.Log):]...)
		// A peer counts if it sent the node a message in the current term after the read arrived.
		// lastSent and arrived are both positions in the cluster-wide sequence of events.
		confirmed := n.supporters(func(r *peerReplies) bool { return r.lastSent > arrived })
		if !c.isQuorum(n, confirmed) {
			c.blameQuorum(n, 13, "served a read that only %v have confirmed", confirmed)
			c.Fail(RuleReadQuorum, "Node %d served the read from tick %d, but only %d of %d nodes, "+
				"including itself, have confirmed its term in a message sent after the read arrived. The "+
				"others may have a new leader and newer values. An earlier round does not count, and "+
				"neither does a Confirm or a ConfirmReply from an earlier term.",
				n.ID, tick, confirmed.Len(), c.Nodes())
		}
		if term := n.Core.Log[n.Commit].Term; term != n.Term {
			c.Fail(RuleReadOwnTerm, "Node %d is the leader of term %d and served a read, but its commit "+
				"index %d points to an entry from term %d. Its table may be missing writes that an earlier "+
				"leader acknowledged.",
				n.ID, n.Term, n.Commit, term)
		}
	}
	c.observe(n, raft.Message{}, func() { n.Read(done) })
}
