package grader

import (
	"fmt"

	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
)

// This file checks the student's mover, the process that transfers a shard between groups. A mover
// records a move in the register, which stores the cluster's configuration. It then sends Freeze to
// the source, Install to the destination and Drop to the source, and finally clears the move. The
// judge checks every change to the register and every operation that the mover sends.

// MoveRequest asks a mover to start a move.
type MoveRequest struct{ Shard, To int }

func (r MoveRequest) String() string {
	return fmt.Sprintf("Start moving shard %d to group %d", r.Shard, r.To)
}

// start calls mover.Start, and checks that the mover records the move if it is needed and no other
// move is in progress. checkRecord clears j.starting when that happens.
func (j *Judge) start(mover Mover, r MoveRequest) {
	if owner := j.config.Owners[r.Shard]; !j.config.Moving() && owner != r.To {
		j.starting = shards.Move{Number: j.config.Number + 1, Shard: r.Shard, From: owner, To: r.To}
	}
	mover.Start(r.Shard, r.To)
	if j.starting != (shards.Move{}) {
		j.world.Fail(RuleRecord, "Start returned without recording the move %+v in the register.", j.starting)
	}
}

// register is a [shards.Register] that checks every change.
type register struct{ judge *Judge }

func (r register) Load() shards.Config { return r.judge.config }

func (r register) CompareAndSwap(number int, next shards.Config) bool {
	j := r.judge
	if number != j.config.Number {
		return false
	}
	next.Number = number + 1
	if m := next.Move; next.Moving() {
		j.report("configuration %d: owners %v, moving shard %d from group %d to %d",
			next.Number, next.Owners, m.Shard, m.From, m.To)
	} else {
		j.report("configuration %d: owners %v", next.Number, next.Owners)
	}
	if j.config.Moving() {
		j.checkProgress(next)
	} else {
		j.checkRecord(next)
	}
	j.config = next
	return true
}

// checkRecord checks a change to the register that is made while no move is in progress.
func (j *Judge) checkRecord(next shards.Config) {
	switch {
	case next.Move != j.starting && j.starting == (shards.Move{}):
		j.world.Fail(RuleRecord, "The move %+v was recorded, although no shard needs to move.", next.Move)
	case next.Move != j.starting:
		j.world.Fail(RuleRecord, "Start recorded the move %+v instead of %+v.", next.Move, j.starting)
	case next.Owners != j.config.Owners:
		j.world.Fail(RuleComplete, "The owners changed from %v to %v, although no group has installed a shard for "+
			"this change.", j.config.Owners, next.Owners)
	case next.Moving():
		j.addMove(next.Move)
		j.starting = shards.Move{}
	}
}

// checkProgress checks a change to the register that is made during a move.
func (j *Judge) checkProgress(next shards.Config) {
	m := j.latest
	moved := j.config.Owners
	moved[m.Shard] = m.To
	switch {
	case next.Moving() && next.Move != m.Move:
		j.world.Fail(RuleRecord, "The unfinished move %+v was replaced by %+v.", m.Move, next.Move)
	// A change that keeps both the move and the owners is harmless.
	case next.Moving() && next.Owners == j.config.Owners:
	case m.applied < shards.Install:
		j.world.Fail(RuleComplete, "The configuration changed before group %d had applied the Install of move %d. "+
			"Has the mover acted too early, or mistaken the end of an earlier move for the end of this one?",
			m.To, m.Number)
	case next.Owners != moved:
		j.world.Fail(RuleComplete, "After move %d, the owners must be %v, but they are %v.",
			m.Number, moved, next.Owners)
	case !next.Moving() && m.applied < shards.Drop:
		j.world.Fail(RuleComplete, "Move %d was cleared before group %d had applied its Drop. If the mover crashes "+
			"now, nobody will ever delete the old copy.", m.Number, m.From)
	}
}

// watchedMover wraps a solution's mover, and checks that it acts only on information that it has
// received since it last started.
type watchedMover struct {
	Mover
	judge     *Judge
	hasData   map[int]bool // the moves for which it has received the frozen data
	installed map[int]bool // the moves whose Install it knows, from a reply, to be committed
}

func (w *watchedMover) Tick(send func(int, shards.Op)) {
	w.Mover.Tick(func(group int, op shards.Op) {
		send(group, op)
		w.checkSend(group, op)
	})
}

// checkSend checks that op belongs to a recorded move, goes to the right group, and is justified by
// the replies that the mover has received or by the register.
func (w *watchedMover) checkSend(group int, op shards.Op) {
	j := w.judge
	m := j.moves[op.Move]
	if m == nil || op.Shard != m.Shard || op.Kind < shards.Freeze || op.Kind > shards.Drop {
		j.world.Fail(RuleFollow, "The mover sent \"%v\", which belongs to no move that the register has recorded.", op)
		return
	}
	receiver := m.From
	if op.Kind == shards.Install {
		receiver = m.To
	}
	// The register also proves that Install has committed, if the move has been cleared or the
	// destination is already the owner.
	published := j.config.Move != m.Move || j.config.Owners[m.Shard] == m.To
	const hint = "Does it stop waiting for a reply, mistake a late reply for a current one, or keep state " +
		"in a global variable?"
	switch {
	case group != receiver:
		j.world.Fail(RuleFollow, "The mover sent \"%v\" to group %d instead of group %d.", op, group, receiver)
	case op.Kind == shards.Install && !w.hasData[op.Move]:
		j.world.Fail(RuleInstall, "The mover sent \"%v\", but has not received the data of that move since it "+
			"started. %s", op, hint)
	case op.Kind == shards.Install && !equal(op.Data, m.data):
		j.world.Fail(RuleInstall, "The mover sent \"%v\" with %+v, but the frozen shard contains %+v.",
			op, op.Data, m.data)
	case op.Kind == shards.Drop && !w.installed[op.Move] && !published:
		j.world.Fail(RuleDrop, `The mover sent "%v", but has not received any confirmation since it `+
			"started that group %d has the shard. %s", op, m.To, hint)
	}
}

func (w *watchedMover) Receive(group int, op shards.Op, reply shards.Reply) {
	// Any reply other than the frozen data proves that Install has committed, because it is a reply
	// to Install or Drop, or has the status Dropped.
	if op.Kind == shards.Freeze && reply.Status == shards.OK {
		w.hasData[op.Move] = true
	} else {
		w.installed[op.Move] = true
	}
	w.Mover.Receive(group, op, reply)
}
