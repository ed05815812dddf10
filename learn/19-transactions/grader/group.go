package grader

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
)

// This file checks the state machine of a group, which acts as a participant in two-phase commit.
// After each operation, the judge compares the group's reply with its own model of the values and
// locks, and updates that model. It then probes the group's state by applying extra operations to a
// disposable copy.

// applyScripted applies a scripted operation from the first part of grading, after filling in the
// versions and values that depend on earlier replies. It skips operations that no correct driver
// could have sent.
func (j *Judge) applyScripted(group int, op txn.Op) {
	r := j.record(op.Txn)
	possible := true
	switch op.Kind {
	case txn.Prepare:
		op = op.Clone()
		for key := range op.Versions {
			read, ok := r.reads[key]
			possible = possible && ok
			op.Versions[key] = read.Version
			if op.Writes[key] == extendedList {
				op.Writes[key] = appendID(read.Value, op.Txn)
			}
		}
	case txn.Decide:
		missingVote := slices.ContainsFunc(op.Participants, func(group int) bool { return !r.votedYes[group] })
		possible = op.Outcome == txn.Aborted || (!missingVote && !r.abandoned)
		op.Participants = nil
	case txn.Finish:
		// Finish must carry the stored decision. Without one, a coordinator may still abort, but it
		// can then never propose Committed.
		possible = op.Outcome == cmp.Or(r.decision, txn.Aborted)
		r.abandoned = r.abandoned || (possible && op.Outcome == txn.Aborted)
	}
	if !possible {
		j.world.Note("the grader skips this operation")
		return
	}
	reply := j.cluster.Apply(group, op)
	if _, again := r.reads[op.Key]; op.Kind == txn.Read && reply.Status == txn.OK && !again {
		r.reads[op.Key] = reply
	}
}

// Applied checks a group's reply to op. It then probes replica to check the values
// and locks that the operation left behind.
func (j *Judge) Applied(group int, op txn.Op, reply txn.Reply, replica Replica) {
	c := check{Judge: j, group: group, op: op, txn: j.record(op.Txn)}
	switch op.Kind {
	case txn.Read:
		c.read(op.Key, reply)
	case txn.Prepare:
		c.prepare(reply)
	case txn.Decide:
		c.decide(reply)
	case txn.Finish:
		c.finish(reply)
	case txn.Timeout:
		c.checkTimeout(reply)
	}
	if replica.Group == nil {
		return
	}
	c.probing = true
	if op.Kind == txn.Prepare && !j.isPrepared(group, op.Txn) {
		timeout := txn.Op{Kind: txn.Timeout, Txn: op.Txn}
		if reply := replica.Apply(timeout); reply.Status == txn.InDoubt {
			c.badReply(RuleVote, timeout, reply, "that Prepare must not have prepared the transaction")
		}
	}
	for _, key := range keys {
		if txn.GroupOf(key) == group {
			c.read(key, replica.Apply(txn.Op{Kind: txn.Read, Txn: probeID, Key: key}))
		}
	}
	for i, key := range keys {
		if txn.GroupOf(key) == group && replica.IsCopy {
			// probeLock uses two transaction IDs for each key.
			c.probeLock(replica, key, probeID+2*i)
		}
	}
}

// probeID is the lowest ID used for probes, which are the transactions that the grader runs on a
// copy of a group to examine its state.
const probeID = 1000

// check examines a group that has just applied op.
type check struct {
	*Judge
	group   int
	op      txn.Op
	txn     *record
	probing bool // whether the replies come from the copy of the group
	// culprit is the rule that op broke if a probe finds the state to be wrong. If it is empty, the
	// probe's symptom determines the rule.
	culprit string

	// alsoLocked is appended to a failure message to mention the latest probe that the copy
	// prepared.
	alsoLocked string
}

// badReply fails the run because of an incorrect reply to op, which is either c.op or a probe.
func (c *check) badReply(rule string, op txn.Op, reply txn.Reply, format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	if c.probing {
		c.fail(cmp.Or(c.culprit, rule), "After \"%v\", group %d would reply \"%v\" to \"%v\", but %s.",
			c.op, c.group, reply, op, reason)
	} else {
		c.fail(rule, "Group %d replied \"%v\" to \"%v\", but %s.", c.group, reply, op, reason)
	}
}

// read checks the reply to a Read of key. Solutions may choose their own version numbers, so it
// requires only that the version changes exactly when the key is written.
func (c *check) read(key string, reply txn.Reply) {
	read := txn.Op{Kind: txn.Read, Txn: c.op.Txn, Key: key}
	if c.probing {
		read.Txn = probeID
	}
	it := c.items[key]
	holder, writes := c.holder(key)
	earlier, known := it.versions[reply.Version]
	switch {
	// Locked is always acceptable for a locked key, even if the holder only reads it.
	case reply.Status == txn.Locked && holder != 0:
	case writes:
		c.badReply(RuleReadLock, read, reply, "T%d has prepared a write of %s, and may already have committed",
			holder, key)
	case reply.Status != txn.OK:
		c.badReply(RuleRead, read, reply, "no prepared transaction writes key %s, so the correct status is OK", key)
	case reply.Value != it.value:
		c.badReply(RuleRead, read, reply, "the committed value is [%s]", it.value)
	// The group has reused a version from before the latest write.
	case known && earlier != it.writes:
		c.culprit = ""
		c.badReply(RuleRead, read, reply, "%s already had that version before its latest write. Every write needs a "+
			"new version, whatever its value is", key)
	// The version has changed without a write.
	case !known && it.isCurrent(it.version):
		if c.culprit != RuleFinishOnce {
			c.culprit = ""
		}
		c.badReply(RuleRead, read, reply,
			"%s has not been written since it had version %d. A version must depend only "+
				"on the writes in the log", key, it.version)
	default:
		it.version = reply.Version
		it.versions[reply.Version] = it.writes
	}
}

// prepare checks the vote in the reply to a Prepare, and records the locks that a Yes acquires.
func (c *check) prepare(reply txn.Reply) {
	op := c.op
	switch outcome := c.txn.finished[c.group]; {
	case reply.Status != txn.Yes && reply.Status != txn.No:
		c.badReply(RuleVote, op, reply, "the only votes are Yes and No. Transactions that wait for locks can deadlock")
	case outcome != txn.Undecided:
		c.culprit = RuleLatePrepare
		if outcome == txn.Aborted && reply.Status == txn.Yes {
			c.badReply(RuleLatePrepare, op, reply, "it has already applied \"Finish T%d Aborted\"", op.Txn)
		}
	case c.isPrepared(c.group, op.Txn):
		c.culprit = RuleVote
		if reply.Status == txn.No && c.txn.decision == txn.Undecided {
			c.badReply(RuleVote, op, reply, "it voted Yes earlier, and must not change that vote")
		}
	case reply.Status == txn.Yes:
		c.checkYes(op, reply)
		c.txn.votedYes[c.group] = true
		c.prepared[c.group] = append(c.prepared[c.group], preparedTxn{op, c.world.Now()})
	default:
		c.culprit = RuleVote
		c.checkNo(reply)
	}
}

// checkYes checks that a Prepare that received a Yes has no conflict.
func (c *check) checkYes(op txn.Op, reply txn.Reply) {
	for _, key := range slices.Sorted(maps.Keys(op.Versions)) {
		holder, holderWrites := c.holder(key)
		_, writes := op.Writes[key]
		if it := c.items[key]; !it.isCurrent(op.Versions[key]) {
			c.badReply(RuleValidate, op, reply, "T%d has read version %d of %s, which now has version %d",
				op.Txn, op.Versions[key], key, it.version)
		} else if holder != 0 && (writes || holderWrites) {
			c.badReply(RuleLock, op, reply, "T%d has voted Yes, so it must hold a lock on %s until its Finish",
				holder, key)
		}
	}
}

// checkNo checks that a No is justified. Besides a current conflict, it accepts an earlier No for
// the same transaction or a stored decision to abort.
func (c *check) checkNo(reply txn.Reply) {
	for key, version := range c.op.Versions {
		if holder, _ := c.holder(key); holder != 0 || !c.items[key].isCurrent(version) {
			c.txn.votedNo[c.group] = true
		}
	}
	if !c.txn.votedNo[c.group] && c.txn.decision != txn.Aborted {
		c.badReply(RuleVote, c.op, reply, "all its versions are current, and none of its keys is locked")
	}
}

// decide checks that the reply to a Decide carries the first outcome that was proposed.
func (c *check) decide(reply txn.Reply) {
	if c.txn.decision == txn.Undecided {
		c.txn.decision = c.op.Outcome
		c.log("group %d stores the decision: T%d is %v", c.group, c.op.Txn, c.op.Outcome)
	}
	if reply.Status != txn.OK || reply.Outcome != c.txn.decision {
		c.badReply(RuleDecision, c.op, reply, "the reply must have the status OK and the first proposal, %v",
			c.txn.decision)
	}
	c.culprit = RuleFinish
}

// finish checks the reply to a Finish. If the transaction is prepared at the group, it releases the
// locks in the model, and applies the writes of a commit.
func (c *check) finish(reply txn.Reply) {
	if reply.Status != txn.OK {
		c.badReply(RuleFinish, c.op, reply, "the correct status is OK")
	}
	c.txn.finished[c.group] = c.op.Outcome
	i := c.preparedIndex(c.group, c.op.Txn)
	if i < 0 {
		c.culprit = RuleFinishOnce
		return
	}
	c.culprit = RuleFinish
	writes := c.prepared[c.group][i].prepare.Writes
	c.prepared[c.group] = slices.Delete(c.prepared[c.group], i, i+1)
	for _, key := range keys {
		if value, ok := writes[key]; ok && c.op.Outcome == txn.Committed {
			c.items[key].value = value
			c.items[key].writes++
			c.log("group %d applies T%d: %s = %s", c.group, c.op.Txn, key, value)
		}
	}
}

// checkTimeout checks that the group replies InDoubt to a Timeout exactly if the transaction is
// prepared there.
func (c *check) checkTimeout(reply txn.Reply) {
	c.culprit = RuleTimeout
	i := c.preparedIndex(c.group, c.op.Txn)
	if i < 0 {
		if reply.Status != txn.OK {
			c.badReply(RuleTimeout, c.op, reply, "the transaction is not prepared there, so the correct status is OK")
		}
		return
	}
	want := c.prepared[c.group][i].prepare.Participants
	if reply.Status != txn.InDoubt || !slices.Equal(reply.Participants, want) {
		c.badReply(RuleTimeout, c.op, reply,
			"it has voted Yes, so it must reply InDoubt with the participants %v", want)
	}
}

// probeLock checks whether key is locked as expected by preparing new transactions with the IDs id
// and id+1.
func (c *check) probeLock(replica Group, key string, id int) {
	reader := txn.Op{
		Kind: txn.Prepare, Txn: id, Participants: []int{c.group}, Versions: map[string]int{key: c.items[key].version},
	}
	writer := reader.Clone()
	writer.Txn = id + 1
	writer.Writes = map[string]string{key: "0"}
	holder, holderWrites := c.holder(key)
	// A writer conflicts with any lock. A reader must be rejected only by a write lock, because
	// solutions may let readers share a key.
	probes := []txn.Op{writer}
	if holderWrites {
		probes = append(probes, reader)
	}
	for _, probe := range probes {
		reply := replica.Apply(probe.Clone())
		if reply.Status == txn.Yes {
			c.checkYes(probe, reply)
			c.alsoLocked = fmt.Sprintf(". Either a lock was left behind, or the grader's previous probe, "+
				`"%v", locked more than its own key`, probe)
		} else if holder == 0 {
			c.badReply(RuleVote, probe, reply,
				"that new transaction has the current version, and %s must not be locked%s",
				key, c.alsoLocked)
		}
	}
}
