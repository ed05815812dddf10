package groups

import "reflect"

// These rules apply to the state machines and drivers of every protocol. A rule's text is shown to
// the student when a run breaks it.
const (
	RuleReplay  = "A new replica that applies the same log must return the same replies."
	RuleSharing = "A group must never change a map or a slice that belongs to an operation or a reply."
	RuleAddress = "An operation must be sent to a group that exists, and only during Tick."
)

// maxEntries is the length at which a log stops recording, because replaying it would take too long.
// Only endurance runs reach it.
const maxEntries = 400

// log holds a group's durable log, together with the state machines that apply it. A group stands
// for a whole Raft group, but is simulated as a single node, so an operation is committed as soon
// as it is appended. The state machines are the student's code. leader applies each operation as it
// arrives, and produces the real replies. After every operation, a fresh state machine replays the
// whole log, which exposes any nondeterminism.
type log[Op, Reply any] struct {
	entries []entry[Op, Reply]
	leader  Group[Op, Reply]

	isPartial bool // whether the leader has applied more operations than entries holds

	// spare is the state machine for the next replay. It is created before the next operation is
	// applied. If it were created just before the replay, a constructor that resets global
	// variables would hide the fact that the replicas share them.
	spare Group[Op, Reply]
}

// entry holds an operation and its reply. The group has had access to sharedOp and sharedReply,
// whereas op and reply are private copies. Comparing them reveals whether the group modified memory
// that it does not own.
type entry[Op, Reply any] struct {
	op, sharedOp       Op
	reply, sharedReply Reply
}

// Apply applies an operation directly to a group, bypassing the drivers and the network, and
// returns the group's reply.
func (c *Cluster[Op, Reply]) Apply(group int, op Op) Reply {
	reply := c.commit(group, op)
	if c.world.Tracing() {
		c.world.Note("replies %v", reply)
	}
	c.inspect(group, op, reply)
	return reply
}

// commit appends an operation to a group's log, and applies it.
func (c *Cluster[Op, Reply]) commit(group int, op Op) Reply {
	l := &c.logs[group]
	if len(l.entries) == maxEntries {
		l.isPartial = true
		return l.leader.Apply(op.Clone()).Clone()
	}
	e := entry[Op, Reply]{op: op, sharedOp: op.Clone()}
	e.sharedReply = l.leader.Apply(e.sharedOp)
	e.reply = e.sharedReply.Clone()
	l.entries = append(l.entries, e)
	return e.reply
}

// inspect checks a group after its latest operation. It verifies that the group has not modified
// earlier operations or replies. It then passes a replayed copy of the group to the judge, which
// checks the rules of the particular protocol and may modify the copy to do so.
func (c *Cluster[Op, Reply]) inspect(group int, op Op, reply Reply) {
	l := &c.logs[group]
	if c.world.Enduring() {
		c.Applied(group, op, reply, Replica[Op, Reply]{})
		return
	}
	if l.isPartial {
		c.Applied(group, op, reply, Replica[Op, Reply]{Group: l.leader})
		return
	}
	for i := range l.entries {
		e := &l.entries[i]
		if !reflect.DeepEqual(&e.op, &e.sharedOp) {
			c.world.Fail(RuleSharing, "While applying \"%v\", group %d changed the contents of the log entry \"%v\". "+
				"Copy a map before you modify it.", op, group, e.op)
		}
		if !reflect.DeepEqual(&e.reply, &e.sharedReply) {
			c.world.Fail(RuleSharing, "While applying \"%v\", group %d changed its earlier reply to \"%v\", which "+
				"may still be on its way. Put a copy into the reply.", op, group, e.op)
		}
	}
	c.Applied(group, op, reply, Replica[Op, Reply]{Group: c.replay(group), IsCopy: true})
}

// replay returns a new replica that has applied the group's whole log. It fails the run if any
// reply differs from the original one.
func (c *Cluster[Op, Reply]) replay(group int) Group[Op, Reply] {
	l := &c.logs[group]
	replica := l.spare
	for i := range l.entries {
		e := &l.entries[i]
		if reply := replica.Apply(e.op.Clone()); !reflect.DeepEqual(&reply, &e.reply) {
			c.world.Fail(RuleReplay, `Group %d replied "%v" to "%v", but a replica that replayed its log `+
				`replied "%v". Does Apply depend on a global variable, a clock, random numbers or map `+
				"iteration order?",
				group, e.reply, e.op, reply)
			break
		}
	}
	l.spare = c.NewGroup(group)
	return replica
}
