package grader

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
)

// This file checks the state machine of a group. A shard moves in three steps: Freeze stops it at
// the source, Install starts it at the destination, and Drop deletes the source's copy. After each
// operation, the judge compares the group's reply with its own model, and then probes the group by
// applying extra operations to a disposable copy.

// applyScripted applies an operation that a plan sends directly to a group. It skips operations
// that no correct mover or client could have sent. These appear when the simulator shrinks a
// failing plan and removes the operations that preceded them.
func (j *Judge) applyScripted(group int, op shards.Op) {
	m := j.moves[op.Move]
	// Scripts have no mover to record a move. A Freeze therefore starts one, provided that the
	// group serves the shard and the previous move has finished.
	if op.Kind == shards.Freeze && j.server[op.Shard] == group &&
		j.latest.applied == shards.Drop && op.Move > j.latest.Number {
		m = j.addMove(shards.Move{Number: op.Move, Shard: op.Shard, From: group})
	}
	possible := true
	switch op.Kind {
	case shards.Append:
		_, isRetry := j.results[idOf(op)]
		possible = isRetry || op.Seq > j.lastSeq[op.Client]
	case shards.Freeze:
		possible = m != nil
	case shards.Install:
		possible = m != nil
		if possible {
			m.To = group
			op.Data = m.data
		}
	case shards.Drop:
		possible = m != nil && m.applied >= shards.Install
	}
	if !possible {
		j.world.Note("the grader skips this operation")
		return
	}
	j.cluster.Apply(group, op)
}

// addMove starts tracking m as the latest move.
func (j *Judge) addMove(m shards.Move) *move {
	j.latest = &move{Move: m}
	j.moves[m.Number] = j.latest
	return j.latest
}

// isFrozen reports whether group has applied the Freeze of shard, but not yet its Drop.
func (j *Judge) isFrozen(group, shard int) bool {
	m := j.latest
	return m.From == group && m.Shard == shard && (m.applied == shards.Freeze || m.applied == shards.Install)
}

// Applied checks a group's reply to op, and then probes replica to check the resulting state.
func (j *Judge) Applied(group int, op shards.Op, reply shards.Reply, replica Replica) {
	c := check{Judge: j, group: group, op: op, replica: replica}
	if op.Kind == shards.Get || op.Kind == shards.Append {
		c.clientOp(reply)
	} else {
		c.moveOp(reply)
	}
	if replica.Group == nil {
		return
	}
	for shard, server := range j.server {
		if server == group {
			c.probeServed(shard)
		} else {
			c.probeNotServed(shard)
		}
	}
}

// check examines a group that has just applied op.
type check struct {
	*Judge
	group   int
	op      shards.Op
	replica Replica
	// noEffectRule is the rule that forbids op from changing anything, or "" if op is allowed to
	// have an effect.
	noEffectRule string
}

func (c *check) expect(rule string, got, want shards.Reply) {
	if got.Status != want.Status || got.Value != want.Value {
		c.world.Fail(rule, "Group %d replied \"%v\" to \"%v\". The correct reply is \"%v\".", c.group, got, c.op, want)
	}
}

// clientOp checks the reply to a Get or an Append, and updates the model if an Append takes effect.
func (c *check) clientOp(reply shards.Reply) {
	op := c.op
	shard := shards.ShardOf(op.Key)
	earlier, isRetry := c.results[idOf(op)]
	isRetry = isRetry && op.Kind == shards.Append
	switch {
	// This is a retry of an Append that has already taken effect. A group that no longer serves the
	// shard may reply WrongGroup instead, which the next case handles.
	case isRetry && (c.server[shard] == c.group || reply.Status == shards.OK):
		c.noEffectRule = RuleOnce
		if op.Seq == c.lastSeq[op.Client] { // Nobody is waiting for the reply to an older Append.
			c.expect(RuleOnce, reply, shards.Reply{Status: shards.OK, Value: earlier})
		}
	case c.server[shard] != c.group:
		c.noEffectRule = RuleRejected
		if op.Kind == shards.Append {
			c.rejected[idOf(op)] = true
		}
		c.expect(c.ruleAgainstServing(shard), reply, shards.Reply{Status: shards.WrongGroup})
	case reply.Status == shards.WrongGroup && c.isFrozen(c.group, c.latest.Shard):
		c.world.Fail(RuleOthers, "Group %d replied WrongGroup to \"%v\", although only shard %d is frozen.",
			c.group, op, c.latest.Shard)
	case op.Kind == shards.Get:
		c.expect(RuleServe, reply, shards.Reply{Status: shards.OK, Value: c.values[op.Key]})
	default:
		before := c.values[op.Key]
		value := before + op.Value
		c.values[op.Key] = value
		c.results[idOf(op)] = value
		c.lastSeq[op.Client] = op.Seq
		if c.replica.Group != nil {
			c.executed = append(c.executed, execution{op, value})
		}
		rule := RuleServe
		// If this Append was rejected earlier and is not executed now, blame the rejection for
		// leaving a trace.
		if c.rejected[idOf(op)] && !strings.HasSuffix(reply.Value, op.Value) {
			rule = RuleRejected
		} else if reply.Value != value && strings.HasPrefix(before, reply.Value) && strings.Contains(before, op.Value) {
			c.world.Fail(RuleOnce, "Group %d replied \"%v\" to \"%v\" instead of executing it. An earlier Append had "+
				"the same text, but only the client and the sequence number identify a retry.", c.group, reply, op)
		}
		c.expect(rule, reply, shards.Reply{Status: shards.OK, Value: value})
	}
}

// moveOp checks the reply to a Freeze, Install or Drop, and advances the move unless the operation
// is a duplicate. It relies on the three kinds being numbered in that order.
func (c *check) moveOp(reply shards.Reply) {
	op := c.op
	m := c.moves[op.Move]
	if op.Kind <= m.applied {
		c.noEffectRule = RuleRepeat
	} else {
		m.applied = op.Kind
		switch op.Kind {
		case shards.Freeze:
			c.server[op.Shard] = 0
			m.data = reply.Data
		case shards.Install:
			c.server[op.Shard] = c.group
		}
	}

	if op.Kind == shards.Freeze && m.applied == shards.Drop {
		if c.server[op.Shard] == c.group && c.replica.Group != nil {
			// Check first that the shard was not frozen again, which would be worse than a wrong
			// reply.
			c.probeValues(RuleServe, op.Shard, "would reply")
		}
		c.expect(RuleDelete, reply, shards.Reply{Status: shards.Dropped})
		return
	}
	rule := [...]string{shards.Freeze: RuleFreeze, shards.Install: RuleTransfer, shards.Drop: RuleDelete}[op.Kind]
	if reply.Status != shards.OK {
		c.world.Fail(rule, "Group %d replied \"%v\" to \"%v\". The correct status is OK.", c.group, reply, op)
	}
	if op.Kind == shards.Freeze && !equal(reply.Data, m.data) {
		c.world.Fail(rule, "Group %d first returned %+v for \"%v\", and now %+v.", c.group, m.data, op, reply.Data)
	}
}

func equal(a, b shards.Data) bool {
	return maps.Equal(a.Values, b.Values) && maps.Equal(a.Sessions, b.Sessions)
}

// ruleAgainstServing returns the rule that the group would break by serving shard.
func (c *check) ruleAgainstServing(shard int) string {
	if c.isFrozen(c.group, shard) {
		return RuleFreeze
	}
	return RuleOneOwner
}

// fail reports that a shard is in the wrong state. It blames rule, unless the operation that was
// just applied points to a more specific one, for example because it should not have touched the
// shard at all.
func (c *check) fail(rule string, shard int, format string, args ...any) {
	isMove := c.op.Kind >= shards.Freeze
	switch {
	case isMove && c.op.Shard != shard && c.server[shard] == c.group:
		rule = RuleOthers
	case c.noEffectRule != "" && (isMove || shards.ShardOf(c.op.Key) == shard):
		rule = c.noEffectRule
	case c.op.Kind == shards.Install && c.op.Shard == shard:
		rule = RuleTransfer
	}
	after := "After"
	if c.noEffectRule == RuleRepeat || c.noEffectRule == RuleOnce {
		after = "After another copy of"
	}
	c.world.Fail(rule, "%s \"%v\", group %d %s.", after, c.op, c.group, fmt.Sprintf(format, args...))
}

// probeServed checks the values and sessions of a shard that the group must serve. Probing a copy
// modifies them, so it can be called only once per shard on each copy.
func (c *check) probeServed(shard int) {
	const gap = 100 // keeps the probes' sequence numbers apart from the scripts'
	c.probeValues(RuleServe, shard, "would reply")
	executed := slices.DeleteFunc(slices.Clone(c.executed), func(e execution) bool {
		return shards.ShardOf(e.op.Key) != shard
	})
	// Nobody is waiting for the reply to an older Append.
	latest := slices.DeleteFunc(slices.Clone(executed), func(e execution) bool {
		return e.op.Seq != c.lastSeq[e.op.Client]
	})
	for _, e := range latest {
		c.probeRetry(e, "")
	}
	for _, e := range executed {
		c.replica.Apply(e.op)
	}
	c.probeValues(RuleOnce, shard, "would execute a late copy of an earlier Append again, and then reply")
	for _, e := range latest {
		c.probeRetry(e, " that follows late copies of older Appends")
		c.replica.Apply(shards.Op{Kind: shards.Get, Key: e.op.Key, Client: e.op.Client, Seq: e.op.Seq + gap})
		c.probeRetry(e, " that follows a Get from the same client")
	}
	if !c.replica.IsCopy {
		return
	}
	for _, e := range latest {
		next := shards.Op{Kind: shards.Append, Key: e.op.Key, Value: "<0>", Client: e.op.Client, Seq: e.op.Seq + gap}
		if reply := c.replica.Apply(next); reply.Status != shards.OK || !strings.HasSuffix(reply.Value, next.Value) {
			c.fail(RuleOnce, shard, "would reply \"%v\" to the new operation \"%v\" instead of executing it. "+
				"Sequence numbers may have gaps, and an earlier Get with the same number must not change the session",
				reply, next)
		}
	}
}

// probeRetry checks that retrying a client's latest Append still returns the original reply.
func (c *check) probeRetry(e execution, circumstances string) {
	if reply := c.replica.Apply(e.op); reply.Status != shards.OK || reply.Value != e.value {
		c.fail(RuleOnce, shards.ShardOf(e.op.Key), "would reply \"%v\" to a retry of \"%v\"%s. The original reply "+
			"was \"OK %s\"", reply, e.op, circumstances, e.value)
	}
}

// probeValues checks that a Get returns the expected value for every key in shard. verb describes
// the group's behavior in the failure message.
func (c *check) probeValues(rule string, shard int, verb string) {
	for _, key := range keys {
		if shards.ShardOf(key) != shard {
			continue
		}
		want := shards.Reply{Status: shards.OK, Value: c.values[key]}
		if got := c.replica.Apply(probe(shards.Get, key)); got.Status != want.Status || got.Value != want.Value {
			c.fail(rule, shard, "%s \"%v\" to a Get of %s in shard %d. The correct reply is \"%v\"",
				verb, got, key, shard, want)
		}
	}
}

// probe returns an operation from a client ID that is not otherwise used in the run.
func probe(kind shards.Kind, key string) shards.Op {
	// Each combination of a key and a kind (Get is 1, Append is 2) gets its own ID, so that no
	// probe looks like a retry of another.
	op := shards.Op{Kind: kind, Key: key, Client: 1000 + 2*int(key[0]) + int(kind), Seq: 1}
	if kind == shards.Append {
		op.Value = "<0>"
	}
	return op
}

// probeNotServed checks a shard that the group must not serve, because the shard is either frozen
// or owned by another group.
func (c *check) probeNotServed(shard int) {
	if m := c.latest; c.isFrozen(c.group, shard) {
		freeze := shards.Op{Kind: shards.Freeze, Shard: shard, Move: m.Number}
		if reply := c.replica.Apply(freeze); reply.Status != shards.OK || !equal(reply.Data, m.data) {
			c.fail(RuleFreeze, shard, "would reply \"%v\" to a retry of \"%v\", with the data %+v. The first reply "+
				"was OK, with %+v", reply, freeze, reply.Data, m.data)
		}
	} else if c.op.Kind >= shards.Freeze && c.op.Shard == shard {
		for _, e := range c.executed {
			if shards.ShardOf(e.op.Key) == shard && containsText(c.replica.Group, e.op.Value) {
				c.fail(RuleDelete, shard, "still has the text %s from key %s in its memory, although shard "+
					"%d has moved away",
					e.op.Value, e.op.Key, shard)
			}
		}
	}
	for _, kind := range []shards.Kind{shards.Get, shards.Append} {
		// The keys are ordered so that keys[shard] belongs to that shard.
		if reply := c.replica.Apply(probe(kind, keys[shard])); reply.Status != shards.WrongGroup {
			name := [...]string{shards.Get: "a Get of", shards.Append: "an Append to"}[kind]
			c.fail(c.ruleAgainstServing(shard), shard, "would reply \"%v\" to %s %s, although it must not serve "+
				"shard %d", reply, name, keys[shard], shard)
		}
	}
}
