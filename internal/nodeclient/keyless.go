package nodeclient

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file routes keyless calls, which are scripts that declare no keys.
//
// The partition of such a script is unknown until the script accesses its first key, so the client
// initially sends it to the leader of partition 0. If another node leads the key's partition, the
// reply is NOT_LEADER with that node's address. The client follows this redirect like any other,
// keeping the session and sequence number so that the key's partition can recognize a retry.
// However, the redirect does not say which partition it refers to, so it must not be used to update
// the routes.

// keyless reports whether the call is a COMMAND whose partition is unknown.
func (cl *Call) keyless() bool {
	return cl.Req.Op.HasCommands() && cl.destination() == AnyPartition
}

// markRetry flags a keyless write as a retry if an earlier attempt may have been executed. Without
// the flag, a script that derives its first key from TIME could run a second time, in a different
// partition.
func (cl *Call) markRetry() {
	hasKey := cl.Tag != nil || (cl.Raw && cl.Partition != AnyPartition)
	if cl.Try.MayHaveExecuted && cl.Req.Op.HasCommands() && cl.Req.Writes() && !hasKey {
		cl.Req.OpFlags |= wire.CommandRetry
	}
}

// routeKeyless returns the node for the next attempt of a keyless call, or nil if none is
// available.
func (r *Routes) routeKeyless(cl *Call) *Node {
	if cl.hint != nil && cl.hint.health() != retry.Down {
		return cl.hint
	}
	return r.parts[0].Pick(false, &cl.rotation, rand.Uint64, (*Node).health)
}

// replaced reports whether other nodes have taken over all the partitions of a silent node, meaning
// one that has stopped replying. A keyless call moves away from a silent node only in that case.
// Otherwise, a script that is merely slow could be redirected back to the same node and start over.
func (r *Routes) replaced(silent *Node) bool {
	for p := range r.parts {
		if r.parts[p].Leader() == silent {
			return false
		}
	}
	return r.parts[0].Elsewhere(false, silent, (*Node).health)
}
