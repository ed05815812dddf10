package pipeline

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// This file decides when a call goes to the coordinator.
//
// A call whose keys span partitions belongs to the partition of its first key, which stores the reply
// for retries, but it may be executed by a different node. With a and b in different partitions:
//
//	MSET a 1 b 2      runs on the coordinator
//	MGET a b          runs on this node or, for a router, on the leader of a
//	EVAL script 1 a   runs on the leader of a. If the script accesses b, the result is
//	                  NEEDS_COORDINATOR, and the next attempt goes to the coordinator
//
// All calls in a stream must go to the same node, so a pipeline has to wait for a commit whenever its
// destination changes. A series of transactions on random keys would wait at almost every step. If
// the destination changes often, the whole stream therefore takes a detour through the coordinator,
// including the calls that involve only one partition, and the coordinator commits them together. If
// such a call fails there, it is retried at its own leader.

// coordinatorState records why a call goes to the coordinator.
type coordinatorState struct {
	isNeeded bool // no other node can execute the call
	// isDetour is set if the latest attempt went to the coordinator although it did not have to.
	// detourFailed is set once such an attempt has failed.
	isDetour, detourFailed bool
}

// atCoordinator is the destination of calls that need the coordinator. It is not a valid partition
// number.
const atCoordinator = ring.Slots

// destination returns the partition whose leader can execute a call, or atCoordinator. A script that
// recently needed the coordinator is sent there directly, which avoids an attempt that would be
// rejected.
func (p *Pipeline) destination(c *Call) int {
	// A streamed read that spans partitions has to store its reply, which is a write.
	if c.coordinator.isNeeded || (c.SpansPartitions && c.stream.isEligible) {
		return atCoordinator
	}
	if c.isProgram() && c.contents.hasScript {
		for _, cmd := range c.Commands {
			if isScript(cmd) && p.shared.crossPartitionScripts.Has(cmd.Args[1], p.now.UnixMilli()) {
				return atCoordinator
			}
		}
	}
	return c.Partition
}

// chooseNode addresses the next attempt to the call's destination, or to the coordinator if detours
// is set.
func (p *Pipeline) chooseNode(c *Call, detours bool) {
	s := &c.coordinator
	s.isNeeded = p.destination(c) == atCoordinator
	s.isDetour = detours && !s.isNeeded
	c.ToCoordinator = s.isNeeded || detours
}

const (
	// A stream takes the detour if its destination changes at least minChanges times within the next
	// lookAhead calls.
	minChanges = 4
	lookAhead  = 64
	// maxDepthViaCoordinator is the maximum length of a stream that takes the detour. The decision is
	// then made again for the next stream, because the workload may have changed.
	maxDepthViaCoordinator = 256
)

// changesDestinationOften reports whether the stream that starts at c should take the detour.
func (p *Pipeline) changesDestinationOften(c *Call) bool {
	changes := 0
	for n := 0; c.scope == allPartitions && n < lookAhead && c.link.next.continuesStream(); n++ {
		if !p.hasStreamSuccessor(c) {
			changes++
		}
		c = c.link.next
	}
	return changes >= minChanges
}

// mayDetour reports whether the coordinator may execute a call that does not need it. The coordinator
// runs every call as a job, so a call that already has an idempotency key qualifies only if its
// earlier attempts were jobs too (see chooseJobOrDirect).
func (c *Call) mayDetour() bool {
	mayBeJob := c.attempts.key.session == nil || c.AsJob
	return c.scope == allPartitions && !c.coordinator.detourFailed && mayBeJob
}

// recordCoordinatorFailure learns from a failed attempt whether a call belongs at the coordinator.
func (p *Pipeline) recordCoordinatorFailure(c *Call) {
	status := c.Result.Status
	// BUSY usually means only that the predecessor was missing.
	if c.coordinator.isDetour && status != wire.Busy {
		c.coordinator.detourFailed = true
	}
	if status != wire.NeedsCoordinator {
		return
	}
	c.coordinator.isNeeded = true
	// A large read learns of a conflict only at its end, and the coordinator has to run it again.
	if c.ReadOnly && !c.ToCoordinator && !c.Blocks && c.scope != native {
		c.setDeadline(p.now.Add(p.env.Timeout()))
	}
	// In a transaction, there is no telling which of the scripts was responsible.
	if c.Form == forward.Single && c.contents.hasScript {
		p.shared.crossPartitionScripts.Add(c.Commands[0].Args[1], p.now.UnixMilli())
	}
}
