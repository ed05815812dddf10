package nodeclient

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file routes commands whose keys span several partitions, such as an MSET of unrelated keys.
// Each partition is a separate Raft group. Any node can execute such a command if it only reads. If
// it writes, it must be executed by the coordinator, which is the leader of partition 0 and applies
// the write to all the partitions atomically.
//
// If the client knows a command's keys, it marks the first attempt as spanning partitions, with the
// flag wire.CommandAcross. Otherwise, a node replies with NEEDS_COORDINATOR, and the client retries
// with the flag set. The retry keeps the write's idempotency key (its session and sequence number),
// so the write is still applied only once.

// across reports whether the call is marked as spanning partitions, and therefore goes to the
// coordinator.
func (cl *Call) across() bool {
	return cl.Req.Op.HasCommands() && cl.Req.OpFlags&wire.CommandAcross != 0
}

// destination returns the partition to whose replicas the call should be sent.
func (cl *Call) destination() int {
	if cl.across() {
		return 0
	}
	return cl.Partition
}

// needsCoordinator reports whether the last reply was NEEDS_COORDINATOR and the call can be
// redirected to the coordinator. That excludes a call that was already sent there, and a call that
// only waits for an element to become available (wire.CommandAwait).
func (cl *Call) needsCoordinator() bool {
	return cl.repliedWith(wire.NeedsCoordinator) &&
		cl.Req.Op.HasCommands() && cl.Req.OpFlags&(wire.CommandAcross|wire.CommandAwait) == 0
}

// redirectToCoordinator directs the next attempt of cl to the coordinator. If the call runs a
// script, it also records that the script spans partitions, so that later calls can skip the
// redirect.
func (c *Client) redirectToCoordinator(cl *Call) {
	cl.Req.OpFlags |= wire.CommandAcross
	cl.hint = nil
	if cl.script != nil {
		c.crossPartitionScripts.Add(cl.script, time.Now().UnixMilli())
	}
}

// RouteScript records that cl runs the named script, and directs the call to the coordinator if the
// script is known to span partitions.
func (c *Client) RouteScript(cl *Call, name []byte) {
	cl.script = name
	if c.routes.Load() != nil && c.crossPartitionScripts.Has(name, time.Now().UnixMilli()) {
		cl.Req.OpFlags |= wire.CommandAcross
	}
}

// RouteByKeys adjusts the routing of cl if its keys, which must include the database prefix, span
// several partitions. A write is directed to the coordinator, and a read at the SessionReads level
// is upgraded to Linearizable. RouteByKeys must be called after the call's options have been
// applied.
func (c *Client) RouteByKeys(cl *Call, keys []string) {
	r := c.routes.Load()
	if r == nil || len(keys) < 2 {
		return
	}
	first := r.slots.Of(ViewOf(keys[0]))
	cl.spansPartitions = slices.ContainsFunc(keys[1:], func(key string) bool {
		return r.slots.Of(ViewOf(key)) != first
	})
	switch {
	case !cl.spansPartitions:
	case cl.Req.Writes():
		cl.Req.OpFlags |= wire.CommandAcross
	case cl.isSessionRead():
		// A session read tells the replica which log index it must have applied. A request has room
		// for only one index, which is not enough for several partitions.
		cl.Req.Consistency = wire.Linearizable
	}
}
