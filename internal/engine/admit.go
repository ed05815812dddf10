package engine

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Admit makes the refusals that need the request itself: its user, its arguments, its options and its keys. A
// limit of the node or of a partition belongs to admit in package partition, which every write passes. The checks
// of leader and memory here only anticipate that function, so that a hopeless request is not encoded. They also
// apply Redis's rule that a full memory refuses some commands but not others.
//
// This file has the checks that standaloneConn.admit and clusterConn.admit share.

// The errors of this file are shared, so never change them.
var (
	errNotDurable = wire.NewError(wire.Unsupported,
		"an in-memory node cannot provide the requested durability")
	errClusterDurability = wire.NewError(wire.Unsupported,
		"in a cluster, a write cannot request more durability than the fsync setting provides")
	errSequence = wire.NewError(wire.InvalidArgument,
		"the sequence numbers of a session start at 1 and must be above the acknowledged ones")
	errPredecessor = wire.NewError(wire.InvalidArgument,
		"only a COMMAND with keys and a session can have a predecessor, which must be an earlier write")
	errPredecessorMissing = wire.NewError(wire.Busy, command.PredecessorMissing)
	errSessionAhead       = wire.NewError(wire.SessionExpired,
		"the session's start time is in the future: use the time in the server's hello")
)

// resetPlan is the first step of Admit.
func (c *conn) resetPlan() {
	c.plan = plan{}
	c.plan.Slot, c.plan.Slots = request.NoSlot, c.engine.Slots.Load()
}

// mayUseShortcut reports whether a request is a RESP command with one key that has nothing to wait for.
func (c *conn) mayUseShortcut(r *request.Request) bool {
	return !r.Native && !r.AtLeader && c.pending == 0 && r.Commands[0].Spec.OneKey()
}

// checkCommands checks the rights and the sizes of all commands. grows is set if a command may add data.
func (c *conn) checkCommands(r *request.Request) (grows bool, err error) {
	for i := range r.Commands {
		cmd := &r.Commands[i]
		if err := r.CheckAt(c.engine.ClusterVersion, cmd, c.engine.MaxValueBytes()); err != nil {
			return false, err
		}
		grows = grows || cmd.Spec.Flags&command.FlagDenyOOM != 0
	}
	return grows, nil
}

// memoryError returns the refusal of a request that adds data while the memory is full.
func (c *conn) memoryError(r *request.Request) error {
	err := c.engine.OutOfMemory()
	switch {
	case !r.Native || r.Form == request.AllOrNothing:
		return err
	case r.Form == request.Transaction:
		return request.Aborted(err)
	}
	// A proxy passes this text to its RESP client, which may look for the words of Redis.
	return wire.NewError(wire.MemoryLimit, err.Text)
}

// checkSession checks the idempotency key of a native request, and the form of its predecessor.
func (c *conn) checkSession(r *request.Request) error {
	key := &r.Session
	switch {
	case !r.Repeatable:
	case key.Seq == 0 || key.Acked >= key.Seq:
		return errSequence
	case key.CreatedAt() > r.Now+command.SessionLifetime.Milliseconds():
		return errSessionAhead // the partition would have to remember the session until then
	}
	if !r.NamesPredecessor {
		return nil
	}
	switch own, _ := r.Locate(c.plan.Slots); {
	case !r.Repeatable, own < 0 && !r.AsksForJob, len(r.Ops) > 0, !r.DeclaresWrite:
		return errPredecessor
	case key.After >= key.Seq, key.Seq-key.Acked > command.MaxUnacked:
		return errPredecessor
	case int(r.PredecessorPartition) >= c.plan.Slots.Len():
		return errPredecessorMissing // the client knows a split that this node does not know yet
	}
	return nil
}
