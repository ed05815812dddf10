package client

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The coordinator, which is the leader of partition 0, executes the writes whose keys are in several
// partitions. Any node executes such a read. If the client knows the keys, it sets wire.CommandAcross
// immediately. Otherwise a node answers NEEDS_COORDINATOR, and the client repeats the call with that flag and
// with the same session and sequence number.

// across reports whether the call goes to the coordinator.
func (cl *call) across() bool {
	return cl.req.Op == wire.OpCommand && cl.req.OpFlags&wire.CommandAcross != 0
}

// destination returns the partition whose nodes get the call.
func (cl *call) destination() int {
	if cl.across() {
		return 0
	}
	return cl.partition
}

// needsCoordinator reports whether the last reply asks for the coordinator, and the call can go there.
func (cl *call) needsCoordinator() bool {
	return cl.repliedWith(wire.NeedsCoordinator) &&
		cl.req.Op == wire.OpCommand && cl.req.OpFlags&(wire.CommandAcross|wire.CommandAwait) == 0
}

// redirectToCoordinator prepares the attempt after needsCoordinator.
func (c *Client) redirectToCoordinator(cl *call) {
	cl.req.OpFlags |= wire.CommandAcross
	cl.hint = nil
	if cl.script != nil {
		c.crossPartitionScripts.Add(cl.script, time.Now().UnixMilli())
	}
}

// noteScript records that a call runs a script, which may be known to need the coordinator.
func (c *Client) noteScript(cl *call, name []byte) {
	cl.script = name
	if c.routes.Load() != nil && c.crossPartitionScripts.Has(name, time.Now().UnixMilli()) {
		cl.req.OpFlags |= wire.CommandAcross
	}
}

// noteKeys routes a call by its stored keys. Call it after the options are applied.
func (c *Client) noteKeys(cl *call, keys []string) {
	r := c.routes.Load()
	if r == nil || len(keys) < 2 {
		return
	}
	first := r.slots.Of(viewOf(keys[0]))
	cl.spans = slices.ContainsFunc(keys[1:], func(key string) bool { return r.slots.Of(viewOf(key)) != first })
	switch {
	case !cl.spans:
	case cl.req.Writes():
		cl.req.OpFlags |= wire.CommandAcross
	case cl.readsSession():
		cl.req.Consistency = wire.Linearizable // a request has room for the token of one partition
	}
}
