package statemachine

import (
	"hash/maphash"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Most of the cost of a small write is the per-entry overhead of Raft, which every replica pays.
// The leader therefore packs writes that are queued together into a single shared entry (see
// docs/design/replication.md). Each write is embedded as a complete entry, called a member, which
// has its own idempotency key, checks and limits, and can be rejected without affecting the others.
//
// A key's version is the index of the entry that wrote it, so all members produce the same version.
// Two rules make that safe:
//
//   - Two members may use the same key only if they belong to the same pipeline, so writes from
//     different clients never give a key the same version.
//   - The keys of all members stay locked until the last member has been applied, so no reader sees
//     a version whose value is still changing.

const (
	// maxMembers limits the number of members in a shared entry, because readers of its keys have
	// to wait until the whole entry has been applied.
	maxMembers = 256
	// maxSlowMembers limits the number of members for which command.HasLimits is true. Each of them
	// may run until it reaches its limit, and no member receives a reply until the last one has
	// been applied.
	maxSlowMembers = 32
	// memberOverhead is an upper bound on the bytes that a shared entry needs for each member, in
	// addition to the member itself.
	memberOverhead = command.HeaderBytes/2 + 3
)

// keySeed seeds the key hashes in countMembers. A hash collision is harmless, since it only makes a
// shared entry shorter.
var keySeed = maphash.MakeSeed()

// share combines consecutive proposals into shared entries where possible, preserving their order.
// It does not modify queue.
func (k *EntryPacker) share(queue []raftgroup.Proposal) (shared []raftgroup.Proposal) {
	if len(queue) == 1 {
		return queue
	}
	for len(queue) > 0 {
		// A proposal that cannot be shared counts as 0, and becomes an entry of its own.
		n := max(k.countMembers(queue), 1)
		shared = append(shared, k.combine(queue[:n]))
		queue = queue[n:]
	}
	return shared
}

// countMembers returns the number of proposals at the front of the queue that can share an entry.
func (k *EntryPacker) countMembers(queue []raftgroup.Proposal) int {
	queue = queue[:min(len(queue), maxMembers)]
	pipelineOfKey, pipelineOfWrite := k.pipelineOfKey, k.pipelineOfWrite
	defer clear(pipelineOfKey)
	defer clear(pipelineOfWrite)
	size := 0
	slow := 0
	for n, p := range queue {
		w, ok := p.Waiter.(StreamWaiter)
		// Only a StreamWaiter can tell whether its write may be shared. A write that may be
		// acknowledged early needs a proposal of its own, because the combined proposal has no
		// Early callback.
		if !ok || p.Early != nil {
			return n
		}
		// All members must have the same timestamp.
		if command.StepsBack(p.Entry) || command.Timestamp(p.Entry) != command.Timestamp(queue[0].Entry) {
			return n
		}
		sharesEntry, sharesVersion := w.MayShare()
		size += memberOverhead + len(p.Entry)
		if command.HasLimits(p.Entry) {
			slow++
		}
		if !sharesEntry || slow > maxSlowMembers || size > k.config.SharedBytes {
			return n
		}
		// Find the write's pipeline. A write that has no pipeline, or that must not share a
		// version, forms a pipeline of its own.
		pipeline := w.Stream()
		id, hasSession := command.EntrySession(p.Entry)
		if id.After != 0 {
			pipeline = pipelineOfWrite[sessionWrite{id.ID, id.After}]
		}
		if pipeline == nil || !sharesVersion {
			pipeline = w
		}
		if hasSession {
			pipelineOfWrite[sessionWrite{id.ID, id.Seq}] = pipeline
		}
		// Stop at a write that uses a key that another pipeline has already used.
		usedByOther := func(key []byte) bool {
			hash := maphash.Bytes(keySeed, key)
			owner := pipelineOfKey[hash]
			pipelineOfKey[hash] = pipeline
			return owner != nil && owner != pipeline
		}
		if k.applier.Uses(p.Entry, usedByOther) {
			return n
		}
	}
	return len(queue)
}

// combine merges the members into a single proposal.
func (k *EntryPacker) combine(members []raftgroup.Proposal) raftgroup.Proposal {
	if len(members) == 1 {
		return members[0]
	}
	w := &sharedWaiter{clientError: k.config.ClientError, members: make([]memberWaiter, len(members))}
	size := 0
	for _, p := range members {
		size += memberOverhead + len(p.Entry)
	}
	entry := command.BeginShared(make([]byte, 0, size), members[0].Entry)
	for i, p := range members {
		entry = command.AppendBytes(entry, p.Entry)
		w.members[i].WriteWaiter = p.Waiter.(WriteWaiter)
	}
	return raftgroup.Proposal{Entry: entry, Waiter: w}
}

// sharedWaiter forwards the outcome of a shared entry to the waiters of its members.
type sharedWaiter struct {
	clientError func(reason error) error
	members     []memberWaiter
	current     int // index of the member being applied
}

type memberWaiter struct {
	WriteWaiter
	rejection error // why the member was rejected, or nil; see IsRejected
}

// Result implements WriteWaiter.
func (w *sharedWaiter) Result(i int, r *command.Result) { w.members[w.current].Result(i, r) }

// Done implements WriteWaiter.
func (w *sharedWaiter) Done() {
	for _, member := range w.members {
		if member.rejection != nil {
			member.Failed(w.clientError(member.rejection))
		} else {
			member.Done()
		}
	}
}

// Failed implements WriteWaiter.
func (w *sharedWaiter) Failed(err error) {
	for _, member := range w.members {
		member.Failed(err)
	}
}

// applyMembers applies each member of a shared entry with applyWrite. w is the waiter that sink
// forwards to, or nil if there is none.
func (g *Group) applyMembers(
	t *store.Table, index, term uint64, entry []byte, sink command.Sink, w *sharedWaiter,
) (err error) {
	g.locked, err = g.applier.LockMembers(t, entry)
	if err != nil {
		return err
	}
	defer g.Unlock(t)
	g.inShared = true
	defer func() { g.inShared = false }()

	// Compare the watched keys around the whole entry, so that a watch sees one change per key
	// version.
	g.saveWatched(t, entry)
	for member := range command.Members(entry) {
		err := g.applyWrite(t, index, term, member, sink)
		if err != nil && !IsRejected(err) {
			return err
		}
		if w != nil {
			w.members[w.current].rejection = err
			w.current++
		}
	}
	g.applier.StoreOpen()
	g.recordChanges(t, index, entry)
	return nil
}
