package client

import (
	"bytes"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// The partition of a script without declared keys is unknown until the script uses its first key. So
// the call goes to the leader of partition 0. If another node leads the key's partition, the reply is
// NOT_LEADER with that node's address. The client follows it like any redirect, with the same session
// and sequence number, so the key's partition recognizes a retry. But the redirect names no
// partition, and must not change the routes.

// keyless reports whether the call is a COMMAND whose node is unknown.
func (cl *call) keyless() bool {
	return cl.req.Op == wire.OpCommand && cl.destination() == AnyPartition
}

// markRetry tells the nodes if an earlier attempt of a write without keys may have been executed. A
// script that makes its first key from TIME could otherwise run again, in another partition.
func (cl *call) markRetry() {
	hasKey := cl.tag != nil || (cl.raw && cl.partition != AnyPartition)
	if cl.try.MayHaveExecuted && cl.req.Op == wire.OpCommand && cl.req.Writes() && !hasKey {
		cl.req.OpFlags |= wire.CommandRetry
	}
}

// routeKeyless returns the node for the next attempt of a keyless call, or nil.
func (r *routes) routeKeyless(cl *call) *node {
	if cl.hint != nil && cl.hint.health() != retry.Down {
		return cl.hint
	}
	return r.parts[0].Pick(false, &cl.rotation, rand.Uint64, (*node).health)
}

// replaced reports whether other nodes have taken over all partitions of a node. Only then a keyless
// call leaves a silent node: a slow script would otherwise be redirected to it, and start again.
func (r *routes) replaced(silent *node) bool {
	for p := range r.parts {
		if r.parts[p].Leader() == silent {
			return false
		}
	}
	return r.parts[0].Elsewhere(false, silent, (*node).health)
}

// scriptCommands have the arguments: script, number of keys, keys. Read only.
var scriptCommands = []string{"eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro"}

// routingKey returns the key by which DoRaw routes a command; nil: it declares none.
func routingKey(args [][]byte) []byte {
	if len(args) > 0 && len(args[0]) > 3 && bytes.EqualFold(args[0][:3], viewOf("ft.")) {
		return database.IndexKey(0) // the commands of search name an index instead of a key
	}
	if len(args) < 2 {
		return nil
	}
	for _, name := range scriptCommands {
		if !bytes.EqualFold(args[0], viewOf(name)) {
			continue
		}
		if len(args) < 4 || string(args[2]) == "0" {
			return nil
		}
		return args[3]
	}
	return args[1]
}
