//go:build faketime

package world

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// replicaChecker sees every entry that any replica applies. It reports at once when two replicas differ.
type replicaChecker struct {
	w        *World
	entries  map[logPlace]*seenEntry
	tables   []*store.Table                       // in the order in which they were first seen
	byGroup  map[uint32][]*store.Table            // the same for each group
	replicas map[*store.Table]*statemachine.Group // the replica that uses a table
	owners   map[*store.Table]seeded.Machine      // its process
	open     map[*statemachine.Group]*hashingSink // the entry that a replica is applying
	batches  batches
	splitAt  time.Time // when a replica has last applied a split
	// besideBatch has the writes that were applied between the PREPARE and the FINISH of a batch. A batch's writes
	// get the index of its FINISH as their version, although its client may have had the reply before.
	besideBatch []string
	// duration returns how long a replica needs for an entry; nil: no time. See long_entries.go.
	duration func(entry []byte) time.Duration
}

type seenEntry struct {
	term, entry uint64 // hash of the entry
	results     uint64 // hash of the results; 0: not known yet
	early       bool   // a single node applies an entry before it is durable, so a crash can undo it
}

func newReplicaChecker(w *World) *replicaChecker {
	return &replicaChecker{
		w:        w,
		entries:  map[logPlace]*seenEntry{},
		byGroup:  map[uint32][]*store.Table{},
		replicas: map[*store.Table]*statemachine.Group{},
		owners:   map[*store.Table]seeded.Machine{},
		open:     map[*statemachine.Group]*hashingSink{},
		batches:  batches{w: w, byID: map[txn.ID]*batch{}, early: map[txn.ID][]int{}},
	}
}

// ignores reports whether the calling goroutine applies another log than the one that the replicaChecker knows.
func (v *replicaChecker) ignores() bool { return v.w.rewound || v.w.workloads.standby.runsHere() }

// Applies implements statemachine.Observer.
func (v *replicaChecker) Applies(
	g *statemachine.Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink,
) command.Sink {
	if v.ignores() {
		return sink
	}
	if v.duration != nil && len(g.Configuration().Voters) > 1 {
		time.Sleep(v.duration(entry))
	}
	if v.replicas[t] == nil {
		v.tables, v.owners[t] = append(v.tables, t), seeded.Current()
		v.byGroup[g.ID()] = append(v.byGroup[g.ID()], t)
	}
	v.replicas[t] = g
	e := v.note(g, index, term, hashOf(entry))
	o := &hashingSink{entry: e, inner: sink, hash: fnvOffset, halfway: func() { v.checkHidden(t, index, entry) }}
	if command.HasSessions(entry) && command.Count(entry) == 1 { // no workload exhausts the reply budget
		o.dropped = func() { v.checkUnknownOutcome(g, index) }
	}
	if command.IsShared(entry) {
		v.w.countEvent("shared entry")
	}
	if g.ID() == 1 && sink != nil {
		v.batches.coordinator = v.w.running()
	}
	v.open[g] = o
	v.reachSplitSteps(g, entry)
	m := messageOf(entry)
	if m == nil {
		if g.Locks() != nil {
			v.besideBatch = append(v.besideBatch, string(entry))
		}
		return o
	}
	if e.early {
		o.applied = func() { v.batches.appliedEarly(g, m) }
		return o
	}
	// Only the leader has an answer to a coordinator's message. All replicas must agree on the pending batch.
	before := g.Locks()
	o.applied = func() {
		if l := g.Locks(); l != nil {
			o.hash = hashNumbers(o.hash, l.ID.Epoch, l.ID.Counter)
		}
		v.batches.applied(g, m, before)
	}
	return sink
}

// checkUnknownOutcome reports a retry whose reply is lost. After a split, a retry with one
// operation can be a part of a batch whose first attempt had more. The session cannot tell which of
// its results belongs to that part, so an unknown outcome is correct.
func (v *replicaChecker) checkUnknownOutcome(g *statemachine.Group, index uint64) {
	for _, t := range v.tables {
		if len(v.replicas[t].Splits()) > 0 {
			return
		}
	}
	v.w.fail("group %d has not stored the reply that a retry at index %d needs", g.ID(), index)
}

// note compares an entry with what other replicas have applied at its index.
func (v *replicaChecker) note(g *statemachine.Group, index, term, hash uint64) *seenEntry {
	place := logPlace{g.ID(), index}
	e := v.entries[place]
	if e == nil || e.early {
		conf := g.Configuration()
		e = &seenEntry{term: term, entry: hash, early: conf == nil || len(conf.Voters)+len(conf.Learners) < 2}
		v.entries[place] = e
	}
	if e.entry != hash || e.term != term {
		v.w.fail("two replicas of group %d have applied different entries at index %d, in terms %d and %d",
			g.ID(), index, e.term, term)
	}
	return e
}

// Advances implements statemachine.Observer.
func (v *replicaChecker) Advances(g *statemachine.Group, index, _ uint64, conf *raftgroup.Configuration) {
	if conf != nil && !v.ignores() {
		v.w.reconfigures(g.ID(), conf)
	}
	o := v.open[g]
	if o == nil {
		return
	}
	delete(v.open, g)
	if o.applied != nil {
		o.applied()
	}
	if o.entry.results == 0 {
		o.entry.results = o.hash
	} else if o.entry.results != o.hash {
		v.w.fail("the entry at index %d of group %d has different results on two replicas", index, g.ID())
	}
}

// hashingSink is a sink that hashes the results of an entry.
type hashingSink struct {
	entry   *seenEntry
	inner   command.Sink
	hash    uint64
	halfway func() // called at the second result
	dropped func() // called if a session no longer has the result; may be nil
	applied func() // called after the entry; may be nil
}

// Result implements command.Sink.
func (o *hashingSink) Result(i int, r *command.Result) {
	o.hash = hashNumbers(o.hash, uint64(r.Status)<<8|uint64(r.Kind), uint64(r.Int), r.Version, hashOf(r.Bytes))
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

// newest returns the tables of a group's replicas that have applied the newest entry.
func (v *replicaChecker) newest(group uint32) (tables []*store.Table) {
	last := uint64(0)
	for _, t := range v.byGroup[group] {
		if at := v.replicas[t].State().Index; at >= last && v.alive(t) {
			if at > last {
				last, tables = at, nil
			}
			tables = append(tables, t)
		}
	}
	return tables
}

// alive reports whether the process of a table still runs. A crash of a single node can undo what
// the table shows.
func (v *replicaChecker) alive(t *store.Table) bool {
	return slices.ContainsFunc(v.w.machines, func(m *machine) bool {
		return m.running != nil && m.running.goroutines == v.owners[t]
	})
}

// compare waits until all replicas of each partition have applied everything, and checks that they
// hold the same data.
func (v *replicaChecker) compare() {
	ctx, cancel := v.w.liveness()
	defer cancel()
	for _, p := range v.w.placed.Partitions {
		group := uint32(p.Number) + 1
		tables := v.newest(group)
		for ; len(tables) < len(p.Replicas); tables = v.newest(group) {
			if ctx.Err() != nil {
				v.w.fail("group %d: not all replicas have applied the newest entry within %d ms",
					group, v.w.cfg.LivenessMs)
				return
			}
			// The replicaChecker does not see what a replica gets by a snapshot.
			_, _ = v.w.clients[0].client.Put(ctx, keyIn(&p), nil)
			time.Sleep(150 * time.Millisecond)
		}
		first := contents(tables[0], v.replicas[tables[0]])
		for _, t := range tables[1:] {
			if g := v.replicas[t]; contents(t, g) != first {
				v.w.fail("two replicas of group %d have different data at index %d", group, g.State().Index)
			}
		}
	}
}

// contents returns a hash of the entries in a table that have neither expired nor gone to another partition.
func contents(t *store.Table, g *statemachine.Group) uint64 {
	now, moved := g.State().Timestamp, g.Moved()
	var sum uint64 // it does not depend on the order of the keys
	for cursor := uint64(0); ; {
		cursor = t.Scan(cursor, 256, func(e *store.Entry) {
			if command.Expired(e.ExpireAt, now) || moved(e.Key) { // may be deleted at any time
				return
			}
			value := valueOf(e)
			sum += hashNumbers(hashOf(e.Key), hashOf(value), e.Version, uint64(e.ExpireAt))
		})
		if cursor == 0 {
			return sum
		}
	}
}

const fnvOffset = 14695981039346656037

func hashNumbers(hash uint64, numbers ...uint64) uint64 {
	for _, n := range numbers {
		for range 8 {
			hash = (hash ^ n&0xff) * 1099511628211
			n >>= 8
		}
	}
	return hash
}

// valueOf returns a string as it is, and another type in the format of DUMP.
func valueOf(e *store.Entry) []byte {
	if e.Kind == store.KindString {
		return e.Value
	}
	return types.Table().Dump(e)
}

type logPlace struct {
	group uint32
	index uint64
}
