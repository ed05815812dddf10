package statemachine

import (
	"hash/maphash"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Most of the cost of a short write is that of its Raft entry, on every replica. So the leader packs the
// writes that are queued together into one shared entry (docs/decisions/0092). Each write stays a whole
// entry inside it, a member. It has its own idempotency key, checks and limits, and is refused alone.
//
// All members give their keys the same version, which is the entry's index. Two rules keep that harmless:
//
//   - Members use the same key only if they belong to one pipeline. So no client gets a version that
//     another client's write has, too.
//   - The keys of all members are locked until the last one is applied. So no reader sees a version
//     whose value still changes.

const (
	// maxMembers limits a shared entry, because readers of its keys wait until all of it is applied.
	maxMembers = 256
	// maxSlowMembers limits those with command.HasLimits. Each may work up to its limit, and no member is
	// answered before the last one is applied.
	maxSlowMembers = 32
	// memberOverhead is the most that a shared entry needs for a member, beside its bytes.
	memberOverhead = command.HeaderBytes/2 + 3
)

// keySeed is for the hashes of keys. A collision only ends a shared entry early.
var keySeed = maphash.MakeSeed()

// share returns the proposals for the log, in the order of the queue. The queue does not change.
func (k *EntryPacker) share(queue []raftgroup.Proposal) (shared []raftgroup.Proposal) {
	if len(queue) == 1 {
		return queue
	}
	for len(queue) > 0 {
		n := max(k.countMembers(queue), 1)
		shared = append(shared, k.combine(queue[:n]))
		queue = queue[n:]
	}
	return shared
}

// countMembers returns how many proposals at the start of the queue may share an entry.
func (k *EntryPacker) countMembers(queue []raftgroup.Proposal) int {
	queue = queue[:min(len(queue), maxMembers)]
	// A pipeline is a stream, or a chain of writes that name their predecessors.
	pipelineOfKey := map[uint64]any{}
	pipelineOfWrite := map[sessionWrite]any{}
	size := 0
	slow := 0
	for n, p := range queue {
		w, ok := p.Waiter.(StreamWaiter)
		if !ok || p.Early != nil {
			return n
		}
		// A shared entry has one timestamp.
		if command.StepsBack(p.Entry) || command.Timestamp(p.Entry) != command.Timestamp(queue[0].Entry) {
			return n
		}
		sharesEntry, sharesVersion := w.MayShare()
		size += memberOverhead + len(p.Entry)
		if command.HasLimits(p.Entry) {
			slow++
		}
		if !sharesEntry || slow > maxSlowMembers || size > k.c.SharedBytes {
			return n
		}
		// Find the write's pipeline. If it has none or may not share a version, it counts as a pipeline by itself.
		pipeline := w.Stream()
		id, numbered := command.EntrySession(p.Entry)
		if id.After != 0 {
			pipeline = pipelineOfWrite[sessionWrite{id.ID, id.After}]
		}
		if pipeline == nil || !sharesVersion {
			pipeline = w
		}
		if numbered {
			pipelineOfWrite[sessionWrite{id.ID, id.Seq}] = pipeline
		}
		// The write may not use a key of another pipeline.
		usedByOther := func(key []byte) bool {
			hash := maphash.Bytes(keySeed, key)
			user := pipelineOfKey[hash]
			pipelineOfKey[hash] = pipeline
			return user != nil && user != pipeline
		}
		if k.applier.Uses(p.Entry, usedByOther) {
			return n
		}
	}
	return len(queue)
}

// combine returns one proposal for all members.
func (k *EntryPacker) combine(members []raftgroup.Proposal) raftgroup.Proposal {
	if len(members) == 1 {
		return members[0]
	}
	w := &sharedWaiter{refusal: k.c.Refusal, members: make([]sharingWaiter, len(members))}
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

// sharedWaiter passes the outcome of a shared entry to the waiters of its members.
type sharedWaiter struct {
	refusal func(reason error) error
	members []sharingWaiter
	current int // the member that is being applied
}

type sharingWaiter struct {
	WriteWaiter
	refusal error // see Refused
}

// Result implements WriteWaiter.
func (w *sharedWaiter) Result(i int, r *command.Result) { w.members[w.current].Result(i, r) }

// Done implements WriteWaiter.
func (w *sharedWaiter) Done() {
	for _, member := range w.members {
		if member.refusal != nil {
			member.Failed(w.refusal(member.refusal))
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

// applyMembers is applyWrite for a shared entry. w is the waiter behind sink, or nil.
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

	g.saveWatched(t, entry) // a watch gets one change for each version of a key
	for member := range command.Members(entry) {
		err := g.applyWrite(t, index, term, member, sink)
		if err != nil && !Refused(err) {
			return err
		}
		if w != nil {
			w.members[w.current].refusal = err
			w.current++
		}
	}
	g.recordChanges(t, index, entry)
	return nil
}
