package nodeclient

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// tokens implements SessionReads, the consistency level at which any replica may serve a read, but
// the client never sees data older than what it has already written or read. For each partition, it
// stores a token: the highest Raft log index that the client has seen in a reply. A session read
// sends the token along, and the replica must not return older data. For example, after a write at
// index 42, a follower that has applied only index 40 cannot serve the read yet.
//
// A log index is meaningful only within its partition, so all tokens become invalid when a split
// changes the slot table, which maps keys to partitions. The next session read of each partition is
// then upgraded to a linearizable read. That read reflects all earlier writes, so the index in its
// reply is a safe new token.
type tokens struct {
	slots *ring.Table // slot table that the tokens refer to
	// generation is incremented to invalidate all tokens. This happens when they replace the tokens
	// of an older slot table, for each reply to a call that was routed with an older table, and for
	// each reply that covers several partitions. A token is valid if it was renewed in the current
	// generation.
	generation atomic.Uint64
	parts      []token
}

// A token holds the highest log index that the client has seen in one partition.
type token struct {
	index      atomic.Uint64
	generation atomic.Uint64 // tokens.generation when the read that renewed the token was sent
}

// newTokens returns the tokens for a slot table. If changed is true, the client has used a
// different table before, so the new tokens start out invalid.
func newTokens(slots *ring.Table, changed bool) *tokens {
	t := &tokens{slots: slots, parts: make([]token, slots.Len())}
	if changed {
		t.generation.Store(1)
	}
	return t
}

// record raises the token of the call's partition to index. If the call was routed with a different
// slot table, it invalidates all tokens instead.
func (t *tokens) record(cl *Call, index uint64) {
	if cl.Partition < 0 || cl.Partition >= len(t.parts) {
		return
	}
	if cl.slots != nil && cl.slots != t.slots {
		t.generation.Add(1)
		return
	}
	storeMax(&t.parts[cl.Partition].index, index)
}

// storeMax atomically sets a to the given value if that is greater than its current value.
func storeMax(a *atomic.Uint64, to uint64) {
	for old := a.Load(); to > old && !a.CompareAndSwap(old, to); {
		old = a.Load()
	}
}

// prepare upgrades a session read to a linearizable read if its partition has no valid token.
func (t *tokens) prepare(cl *Call) {
	if cl.Partition < 0 || cl.Partition >= len(t.parts) {
		return
	}
	if gen := t.generation.Load(); t.parts[cl.Partition].generation.Load() < gen {
		cl.Req.Consistency = wire.Linearizable
		cl.tokenGeneration = gen
		cl.Req.Flags |= wire.FlagReceipt // request the log index in the reply
	}
}

// renewed marks a token as valid again after a read that was upgraded by prepare has returned a log
// index.
func (t *tokens) renewed(cl *Call) {
	if cl.slots == t.slots {
		storeMax(&t.parts[cl.Partition].generation, cl.tokenGeneration)
	}
}

// of returns the log index that a session read of the given partition must reflect.
func (t *tokens) of(partition int) uint64 {
	if partition < 0 || partition >= len(t.parts) {
		return 0
	}
	return t.parts[partition].index.Load()
}
