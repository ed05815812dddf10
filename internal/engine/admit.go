package engine

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file contains the admission checks shared by standaloneConn.admit and clusterConn.admit.
// Admission is the first step of every request: it validates the request and plans how to execute
// it.
//
// Admit rejects a request for reasons that depend on the request itself: its user, arguments,
// options and keys. Limits of the node or of a partition are enforced by the admit function of
// package partition, which every write goes through. The engine checks leadership and memory in
// advance only to avoid encoding a request that is bound to fail, and to follow the Redis rule that
// only some commands are rejected when memory is full.

// These errors are shared by all connections and must not be modified.
var (
	errNotDurable = wire.NewError(wire.Unsupported,
		"an in-memory node cannot provide the requested durability")
	errClusterDurability = wire.NewError(wire.Unsupported,
		"in a cluster, a write cannot request stronger durability than the fsync setting provides")
	errSequence = wire.NewError(wire.InvalidArgument,
		"a session's sequence numbers start at 1 and must be greater than the last acknowledged number")
	errPredecessor = wire.NewError(wire.InvalidArgument,
		"only a COMMAND with keys and a session can have a predecessor, which must be an earlier write")
	errPredecessorMissing = wire.NewError(wire.Busy, command.PredecessorMissing)
	errSessionAhead       = wire.NewError(wire.SessionExpired,
		"the session's start time is in the future; use the time from the server's hello")
)

// resetPlan discards the previous request's plan, which records where and how a request will run,
// and loads the current mapping from hash slots to partitions. It is the first step of Admit.
func (c *conn) resetPlan() {
	c.plan = plan{}
	c.plan.Slot, c.plan.Slots = request.NoSlot, c.engine.Slots.Load()
}

// mayUseFastPath reports whether r is a single-key RESP command that has no pending requests ahead
// of it and is not required to run on the leader.
func (c *conn) mayUseFastPath(r *request.Request) bool {
	return !r.Native && !r.AtLeader && c.pending == 0 && r.Commands[0].Spec.OneKey()
}

// checkCommands checks the permissions and argument sizes of every command in r. grows reports
// whether any of the commands may add data.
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

// memoryError returns the error for a request that would add data while the node is at its memory
// limit, and counts the rejection.
func (c *conn) memoryError(r *request.Request) error {
	// The front end admits a rejected EXEC again once the earlier replies have been sent.
	if r.Form == request.Transaction && r.Ordered() && c.pending > 0 {
		return request.ErrNotYet
	}
	// A proxy resends a rejected bundle, or a rejected write in a stream, as single writes. They are
	// counted then.
	if !r.Bundled && !r.NamesPredecessor {
		c.engine.Limiter.Rejected.Add(1)
	}
	err := c.engine.OutOfMemory()
	switch {
	case !r.Native || r.Form == request.AllOrNothing:
		return err
	case r.Form == request.Transaction:
		return request.Aborted(err)
	}
	// A proxy forwards this text to its RESP client, which may match on the wording that Redis
	// uses.
	return wire.NewError(wire.MemoryLimit, err.Text)
}

// checkSession validates the idempotency key of a request in the native (binary) protocol. The key
// lets a partition recognize a retried write. It consists of a session ID and the write's sequence
// number, Seq, and is accompanied by Acked, the last number whose reply the client has
// acknowledged.
//
// The request may also name a predecessor, After, which is an earlier write that must be applied
// first. checkSession verifies that the reference is well-formed, but not that the predecessor has
// been applied.
func (c *conn) checkSession(r *request.Request) error {
	key := &r.Session
	switch {
	case !r.Retryable:
	case key.Seq == 0 || key.Acked >= key.Seq:
		return errSequence
	case key.CreatedAt() > r.Now+command.SessionLifetime.Milliseconds():
		// The partition would have to retain the session until that future time.
		return errSessionAhead
	}
	if !r.NamesPredecessor {
		return nil
	}
	// Only a retryable write command may name a predecessor. It must also have a key, unless it
	// asks to run as a job, that is, on copies of its keys like a script.
	switch firstPartition, _ := r.Locate(c.plan.Slots); {
	// firstPartition is negative if the request has no keys.
	case !r.Retryable, firstPartition < 0 && !r.AsksForJob, len(r.Ops) > 0, !r.DeclaresWrite:
		return errPredecessor
	// A log entry encodes After and Acked as 32-bit distances below Seq.
	case key.After >= key.Seq, key.Seq-key.Acked > command.MaxUnacked:
		return errPredecessor
	case int(r.PredecessorPartition) >= c.plan.Slots.Len():
		// The client has learned of a partition split before this node has.
		return errPredecessorMissing
	}
	return nil
}
