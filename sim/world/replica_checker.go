//go:build simulated

package world

import (
	"cmp"
	"encoding/binary"
	"hash"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// replicaChecker observes every entry that any replica applies. It fails the run as soon as two
// replicas of a group apply different entries at the same index, or compute different results for
// the same entry.
type replicaChecker struct {
	w        *World
	entries  map[logPosition]*seenEntry
	applying map[*statemachine.Group]*hashingSink // the entry that each replica is currently applying
	txns     txnChecker
	// applied holds the index that a replica of each group applied most recently, and ignoredUpTo
	// holds a copy that startOver made.
	applied, ignoredUpTo map[uint32]uint64
	splitAt              time.Time       // when a replica last applied a split
	splitGroups          map[uint32]bool // the groups that have been split
	// duringBatch holds the writes that were applied between the PREPARE and the FINISH of a
	// cross-partition transaction batch. Their versions may appear to be out of order, because the
	// batch's writes use the index of its FINISH as their version, even though the batch's client
	// may have received its reply earlier.
	duringBatch []string
	// duration returns how long a replica takes to apply an entry. If it is nil, entries are
	// applied instantly. See long_entries.go.
	duration func(entry []byte) time.Duration
	// preemptions is nil unless runs are delayed.
	preemptions *rand.Rand
}

// seenEntry summarizes the entry that the first replica applied at an index, for comparison with
// the other replicas.
type seenEntry struct {
	term, entry uint64 // the entry's term and hash
	results     uint64 // hash of the results; 0 until known
	// early is true if the entry was applied by the only replica of a group. Such a replica applies
	// entries before they are durable, so a crash can undo them.
	early bool
}

func newReplicaChecker(w *World) *replicaChecker {
	return &replicaChecker{
		w:           w,
		entries:     map[logPosition]*seenEntry{},
		applied:     map[uint32]uint64{},
		splitGroups: map[uint32]bool{},
		applying:    map[*statemachine.Group]*hashingSink{},
		txns:        txnChecker{w: w, byID: map[txn.ID]*txnBatch{}, early: map[txn.ID][]int{}},
	}
}

// ignores reports whether the calling goroutine is applying an entry that the checker does not
// track, either because the logs were rolled back or because it belongs to the standby cluster.
func (v *replicaChecker) ignores(g *statemachine.Group, index uint64) bool {
	return v.w.rewound || index <= v.ignoredUpTo[g.ID()] || v.w.workloads.standby.runsHere()
}

// startOver makes the checker ignore the entries that have been committed so far, even if a
// restarted node applies them again. It is called after committed entries may have been lost.
func (v *replicaChecker) startOver() {
	clear(v.w.configHistories)
	clear(v.entries)
	v.txns = txnChecker{w: v.w, byID: map[txn.ID]*txnBatch{}, early: map[txn.ID][]int{}}
	v.ignoredUpTo = maps.Clone(v.applied)
}

// Applies implements statemachine.Observer. It is called before a replica applies an entry. It
// compares the entry with the other replicas' entries, and wraps sink to hash the results.
func (v *replicaChecker) Applies(
	g *statemachine.Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink,
) command.Sink {
	if v.ignores(g, index) {
		return sink
	}
	if v.duration != nil && len(g.Configuration().Voters) > 1 {
		time.Sleep(v.duration(entry))
	}
	e := v.recordEntry(g, index, term, hashOf(entry))
	o := &hashingSink{entry: e, inner: sink, hash: fnv.New64a(), halfway: func() { v.checkHidden(t, index, entry) }}
	if command.HasSessions(entry) && command.Count(entry) == 1 { // no workload exhausts the reply budget
		o.dropped = func() { v.checkUnknownOutcome(g, index) }
	}
	if command.IsShared(entry) {
		v.w.countEvent("shared entry")
	}
	// Group 1 is partition 0, whose leader coordinates transactions. A non-nil sink identifies the
	// leader.
	if g.ID() == 1 && sink != nil {
		v.txns.coordinator = v.w.currentMachine()
	}
	v.applying[g] = o
	v.reachSplitSteps(g, entry)
	m := messageOf(entry)
	if m == nil {
		if g.Locks() != nil {
			v.duringBatch = append(v.duringBatch, string(entry))
		}
		return o
	}
	if e.early {
		o.applied = func() { v.txns.appliedEarly(g, m) }
		return o
	}
	// Only the leader produces a response to a coordinator's message, so the results cannot be
	// compared. Instead, check that all replicas agree on which batch is pending.
	before := g.Locks()
	o.applied = func() {
		if l := g.Locks(); l != nil {
			o.add(l.ID.Epoch, l.ID.Counter)
		}
		v.txns.applied(g, m, before)
	}
	return sink
}

// checkUnknownOutcome is called when the session no longer has the reply to a retried request. It
// fails the run unless the group has been split or was created by a split.
//
// After a split, a retry with a single operation may be part of a client batch whose first attempt
// contained more operations. The session cannot tell which of its stored results belongs to that
// operation, so an unknown outcome is correct.
func (v *replicaChecker) checkUnknownOutcome(g *statemachine.Group, index uint64) {
	if !v.splitGroups[g.ID()] && int(g.ID()) <= v.w.cfg.Partitions {
		v.w.fail("group %d did not store the reply for the retry at index %d", g.ID(), index)
	}
}

// recordEntry records an entry that g is applying, and compares it with the entry that other
// replicas applied at the same index.
func (v *replicaChecker) recordEntry(g *statemachine.Group, index, term, hash uint64) *seenEntry {
	pos := logPosition{g.ID(), index}
	e := v.entries[pos]
	if e == nil || e.early {
		conf := g.Configuration()
		e = &seenEntry{term: term, entry: hash, early: conf == nil || len(conf.Voters)+len(conf.Learners) < 2}
		v.entries[pos] = e
	}
	if e.entry != hash || e.term != term {
		v.w.fail("two replicas of group %d applied different entries at index %d, in terms %d and %d",
			g.ID(), index, e.term, term)
	}
	return e
}

// Advances implements statemachine.Observer. It is called after a replica has applied an entry, and
// checks that the results hash to the same value on all replicas.
func (v *replicaChecker) Advances(g *statemachine.Group, index, _ uint64, conf *raftgroup.Configuration) {
	v.applied[g.ID()] = index
	if conf != nil && !v.ignores(g, index) {
		v.w.checkReconfiguration(g.ID(), conf)
	}
	o := v.applying[g]
	if o == nil {
		return
	}
	delete(v.applying, g)
	if o.applied != nil {
		o.applied()
	}
	// The first replica to finish the entry sets the hash that the others must match.
	o.entry.results = cmp.Or(o.entry.results, o.hash.Sum64())
	if o.entry.results != o.hash.Sum64() {
		v.w.fail("the entry at index %d of group %d produced different results on two replicas", index, g.ID())
	}
}

// Preempt implements statemachine.Observer. It delays some runs, so that those of other connections
// overtake them, as they do on a node with several event loops.
func (v *replicaChecker) Preempt() {
	if r := v.preemptions; r != nil && r.IntN(4) == 0 {
		time.Sleep(upTo(r, time.Millisecond>>r.IntN(6)))
	}
}

// hashingSink is a command.Sink that hashes the results of an entry and forwards them to inner.
type hashingSink struct {
	entry   *seenEntry
	inner   command.Sink
	hash    hash.Hash64
	halfway func() // called when the second result is produced
	dropped func() // called if a session no longer has the result; may be nil
	applied func() // called after the entry has been applied; may be nil
}

// Result implements command.Sink.
func (o *hashingSink) Result(i int, r *command.Result) {
	o.add(uint64(r.Status)<<8|uint64(r.Kind), uint64(r.Int), r.Version, hashOf(r.Bytes))
	if r.Status == wire.UnknownOutcome && o.dropped != nil {
		o.dropped()
	}
	if i == 1 {
		o.halfway()
	}
	if o.inner != nil {
		o.inner.Result(i, r)
	}
}

// add adds numbers to the hash.
func (o *hashingSink) add(numbers ...uint64) {
	_ = binary.Write(o.hash, binary.LittleEndian, numbers) // writes to a hash cannot fail
}

// valueOf returns the value of a string entry, or the DUMP encoding of an entry of any other type.
func valueOf(e *store.Entry) []byte {
	if e.Kind == store.KindString && e.Load() {
		return e.Value
	}
	return types.Table().Dump(e)
}

type logPosition struct {
	group uint32
	index uint64
}
