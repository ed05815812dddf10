package client

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// tokens holds, for each partition, the highest log index that the client has seen in a reply.
// Reads with SessionReads must not return older data.
//
// An index is valid only in its partition. So when the slots change, because a partition was split,
// all tokens become invalid. The next SessionReads read of each partition is made linearizable, and
// its reply brings a new token.
type tokens struct {
	slots *ring.Table // the table with which calls are assigned to partitions
	// invalid counts how often the tokens have become invalid: once if they replace the tokens of
	// an older table, once for each reply to a call that was routed by that table, and once for each
	// reply about several partitions.
	invalid atomic.Uint64
	parts   []token
}

type token struct {
	index atomic.Uint64
	valid atomic.Uint64 // the value of tokens.invalid when the read that renewed this token was sent
}

// newTokens returns the tokens for a table of slots. changed: the client has used another one before.
func newTokens(slots *ring.Table, changed bool) *tokens {
	t := &tokens{slots: slots, parts: make([]token, slots.Len())}
	if changed {
		t.invalid.Store(1)
	}
	return t
}

// record records an index from the reply to a call.
func (t *tokens) record(cl *call, index uint64) {
	if cl.partition < 0 || cl.partition >= len(t.parts) {
		return
	}
	if cl.slots != nil && cl.slots != t.slots {
		t.invalid.Add(1)
		return
	}
	raise(&t.parts[cl.partition].index, index)
}

func raise(a *atomic.Uint64, to uint64) {
	for old := a.Load(); to > old && !a.CompareAndSwap(old, to); {
		old = a.Load()
	}
}

// prepare makes a read linearizable if it uses SessionReads and there is no valid token for its partition.
func (t *tokens) prepare(cl *call) {
	if cl.partition < 0 || cl.partition >= len(t.parts) {
		return
	}
	if invalid := t.invalid.Load(); t.parts[cl.partition].valid.Load() < invalid {
		cl.req.Consistency = wire.Linearizable
		cl.tokenGeneration = invalid
		cl.req.Flags |= wire.FlagReceipt // the reply has the log index
	}
}

// renewed records that the reply to a call of prepare has brought a token.
func (t *tokens) renewed(cl *call) {
	if cl.slots == t.slots {
		raise(&t.parts[cl.partition].valid, cl.tokenGeneration)
	}
}

// of returns the index that a session read of the partition must include.
func (t *tokens) of(partition int) uint64 {
	if partition < 0 || partition >= len(t.parts) {
		return 0
	}
	return t.parts[partition].index.Load()
}
