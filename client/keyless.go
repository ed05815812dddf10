package client

import (
	"bytes"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/database"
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
func (cl *call) keyless() bool {
	return cl.req.Op == wire.OpCommand && cl.destination() == AnyPartition
}

// markRetry flags a keyless write as a retry if an earlier attempt may have been executed. Without
// the flag, a script that derives its first key from TIME could run a second time, in a different
// partition.
func (cl *call) markRetry() {
	hasKey := cl.tag != nil || (cl.raw && cl.partition != AnyPartition)
	if cl.try.MayHaveExecuted && cl.req.Op == wire.OpCommand && cl.req.Writes() && !hasKey {
		cl.req.OpFlags |= wire.CommandRetry
	}
}

// routeKeyless returns the node for the next attempt of a keyless call, or nil if none is
// available.
func (r *routes) routeKeyless(cl *call) *node {
	if cl.hint != nil && cl.hint.health() != retry.Down {
		return cl.hint
	}
	return r.parts[0].Pick(false, &cl.rotation, rand.Uint64, (*node).health)
}

// replaced reports whether other nodes have taken over all the partitions of a silent node, meaning
// one that has stopped replying. A keyless call moves away from a silent node only in that case.
// Otherwise, a script that is merely slow could be redirected back to the same node and start over.
func (r *routes) replaced(silent *node) bool {
	for p := range r.parts {
		if r.parts[p].Leader() == silent {
			return false
		}
	}
	return r.parts[0].Elsewhere(false, silent, (*node).health)
}

// scriptCommands lists the commands whose arguments are a script, the number of keys, and the keys.
// It must not be modified.
var scriptCommands = []string{"eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro"}

// routingKey returns the key by which DoRaw routes a command, or nil if the command declares no
// keys.
func routingKey(args [][]byte) []byte {
	if len(args) > 0 && len(args[0]) > 3 && bytes.EqualFold(args[0][:3], viewOf("ft.")) {
		return database.IndexKey(0) // search commands name an index instead of a key
	}
	if len(args) < 2 {
		return nil
	}
	for _, name := range scriptCommands {
		if !bytes.EqualFold(args[0], viewOf(name)) {
			continue
		}
		// The arguments are "EVAL script numkeys key...", so the first key, if any, is at index 3.
		if len(args) < 4 || string(args[2]) == "0" {
			return nil
		}
		return args[3]
	}
	return args[1]
}
