package raftgroup

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// ErrGap is matched by the error of a group whose snapshot and log do not fit together: a part is missing
// or in the wrong place.
var ErrGap = errors.New("the snapshot and the log do not fit together")

// ErrStateLost is matched by the error of a replica whose hard state is lost. The replica does not know its
// vote, so it must not take part in elections again. It must not become a single node's group either.
var ErrStateLost = errors.New("a replica's term and vote are lost")

// BaseSnapshot describes the snapshot from which a group's recovery starts.
type BaseSnapshot struct {
	Index, Term uint64 // 0: no snapshot
	// Raft is set if the group used Raft when the snapshot was taken. Then every entry waits until a hard
	// state shows that it is committed. The log may no longer contain the first hard state, because the
	// snapshot covers that part of the log.
	Raft bool
	// Alone is set if no other replica has ever relied on this one. Then it may have no hard state: the
	// snapshot with which a cluster begins is older than the first hard state, and a repair may cut the log.
	Alone  bool
	Source string // path of the snapshot, for error messages; "": none
	// MustReach is an index that the group had certainly reached: an earlier part of the log was deleted up
	// to there, or a damaged snapshot had that index. If recovery ends below it, writes are missing.
	MustReach uint64
}

// Recovery restores one group from its snapshot and the records of the log, in log order. It holds entries
// back until they are known to be committed.
//
//	for each record of the group:
//	    apply, err := r.Add(&rec)         // apply: apply this record now
//	    for e := r.Next(); e != nil; …    // earlier entries that are committed now
//	err := r.Finish()
//
// Missing records are reported only by Finish. A later record may show that the replica was removed; then
// its snapshots and a part of its log were deleted on purpose. After a gap, Recovery returns no more
// entries.
//
// In the group of a standalone node, every entry in the log is committed. In a Raft group, an
// entry may be overwritten until a hard state shows that it is committed. The entries that are left at the
// end are the uncommitted tail, with which Raft continues.
type Recovery struct {
	group uint32
	base  BaseSnapshot

	raft bool      // there was a hard state
	hard HardState // the newest one
	gone uint64    // highest id of a removed replica

	// termAtBase is the term of the newest record with the snapshot's index; 0: no such record. If
	// it differs from the snapshot's term, the snapshot came from the leader, and the log belongs
	// to a different history. Then diverged is set, and the log's entries after the snapshot are ignored.
	termAtBase uint64
	diverged   bool

	forked  bool // base comes from a RecordFork
	anyTerm bool // the term of the snapshot's last entry is unknown: see Damage

	returned uint64 // entries up to this index were returned, or are in the snapshot
	last     uint64 // index of the newest entry
	seen     uint64 // highest index since the base, for MustReach
	gap      error  // error of the first record that does not fit; matches ErrGap
	// lateStart is the gap of a Raft log that begins after the snapshot's index. It ends if a later record
	// replaces those entries: the log may be truncated in the middle of replaced entries.
	lateStart error
	// tail has the entries from returned+1 to last.
	tail []Entry
	// onDisk has the terms of the last consecutive entries of the log, including those that the snapshot covers.
	onDisk Terms
}

// Entry is one entry of a group's log.
type Entry struct {
	Type        uint8 // RecordEntry, RecordConf or RecordEmpty
	Term, Index uint64
	Payload     []byte
}

// NewRecovery returns the Recovery of a group.
func NewRecovery(group uint32, base BaseSnapshot) *Recovery {
	return &Recovery{
		group:    group,
		base:     base,
		raft:     base.Raft,
		returned: base.Index,
		last:     base.Index,
		seen:     base.Index,
	}
}

// Add processes the group's next record. If apply is true, the record is an entry that the caller must
// apply now; Next returns nothing before it. Recovery copies the payload if it keeps the record.
//
// The error is for records that this version cannot read.
func (r *Recovery) Add(rec *wal.Record) (apply bool, err error) {
	switch {
	case rec.Type == RecordGone:
		err = r.remove(rec)
	case r.gap != nil:
	case IsEntry(rec.Type):
		apply, err = r.entry(rec)
	case rec.Type == RecordState:
		err = r.state(rec)
	case rec.Type == RecordFork:
		err = r.fork(rec)
	case rec.Type == RecordReset:
		err = r.reset(rec)
	case rec.Type == RecordStandalone:
		r.raft = false
		r.hard = HardState{}
	default:
		err = unknown(rec)
	}
	if errors.Is(err, ErrGap) {
		r.gap = err
		err = nil
	}
	return apply, err
}

func unknown(rec *wal.Record) error {
	return fmt.Errorf(
		"group %d, index %d: log record of unknown type %d: written by a newer version? Start that version",
		rec.Group, rec.Index, rec.Type)
}

func (r *Recovery) entry(rec *wal.Record) (apply bool, err error) {
	if rec.Index == 0 {
		return false, r.gapError("an entry without an index")
	}
	if rec.Index == r.base.Index+1 && r.base.Index > r.onDisk.last {
		r.onDisk.reset(r.base.Index, r.base.Term)
	}
	r.onDisk.add(rec.Index, rec.Term)
	switch {
	case rec.Index <= r.base.Index && r.returned == r.base.Index:
		// The snapshot includes the effect of this entry.
		r.covered(rec)
		return false, nil
	case r.otherHistory(rec):
		return false, nil
	case rec.Index > r.last+1:
		return false, r.missingBefore(rec.Index)
	case rec.Index <= r.returned, !r.raft && rec.Index <= r.last:
		return false, r.gapError("the log goes from index %d to %d: a part of it is there twice or in the wrong place",
			r.last, rec.Index)
	}
	r.seen = max(r.seen, rec.Index)
	r.lateStart = nil
	if !r.raft {
		r.last = rec.Index
		r.returned = rec.Index
		return true, nil
	}
	r.tail = append(r.tail[:rec.Index-r.returned-1], Entry{
		rec.Type, rec.Term, rec.Index, append([]byte(nil), rec.Payload...),
	})
	r.last = rec.Index
	return false, nil
}

// missingBefore handles an entry whose predecessor is missing.
func (r *Recovery) missingBefore(index uint64) error {
	if r.lateStart != nil {
		return nil
	}
	err := r.gapError("%s reaches index %d and the log goes on at %d: the records between them are missing; %s",
		r.source(), r.last, index, advice)
	if r.raft && r.last == r.base.Index {
		r.lateStart = err
		return nil
	}
	return err
}

// covered handles an entry that the snapshot includes. Such an entry overwrote all entries after it when it
// was written.
func (r *Recovery) covered(rec *wal.Record) {
	r.dropTail()
	if rec.Index == r.base.Index {
		r.termAtBase = rec.Term
	}
}

// dropTail forgets the entries that were held back, and any conflict or gap between them and the snapshot.
func (r *Recovery) dropTail() {
	r.tail = r.tail[:0]
	r.last = r.returned
	r.termAtBase = 0
	r.diverged = false
	r.lateStart = nil
}

// otherHistory reports whether an entry after the snapshot's index belongs to a different history than the
// snapshot. This happens if the node stopped between two steps: a snapshot from the leader was already in
// place, but the log had no RecordReset yet. Such entries can never be committed. If the log lacks the
// entry before this one, its term must decide.
func (r *Recovery) otherHistory(rec *wal.Record) bool {
	if !r.raft || r.base.Index == 0 || r.returned != r.base.Index || r.anyTerm {
		return false
	}
	if rec.Index == r.base.Index+1 {
		r.diverged = r.differsAtBase() || rec.Term < r.base.Term
	}
	return r.diverged
}

func (r *Recovery) state(rec *wal.Record) error {
	h, err := decodeHardState(rec)
	if err != nil {
		return err
	}
	if h.Replica <= r.gone {
		return r.gapError("a hard state of replica %d, which was removed before", h.Replica)
	}
	if r.raft && h.Term < r.hard.Term {
		return r.gapError("the term goes from %d back to %d", r.hard.Term, h.Term)
	}
	r.raft = true
	r.hard = h
	return nil
}

// NeedsParent reports whether the group begins with rec, a RecordFork. Then the caller must give the
// replica the parent's state at the split before it calls Add, or call SetMissingParent.
func (r *Recovery) NeedsParent(rec *wal.Record) bool {
	return rec.Type == RecordFork && r.Gap() == nil && r.last == 0 && r.hard.Replica == 0
}

// SetMissingParent records that the parent's snapshot and log do not lead to the split. That is a gap.
func (r *Recovery) SetMissingParent(o Origin) {
	r.gap = r.gapError("it has no snapshot, and the log of group %d does not lead to its split at index %d; %s",
		o.Parent, o.Index, advice)
}

// fork lets a group without a snapshot begin at the split that has made it.
func (r *Recovery) fork(rec *wal.Record) error {
	o, err := DecodeOrigin(rec)
	if err != nil || !r.NeedsParent(rec) {
		return err
	}
	r.base.Index = o.Index
	r.base.Term = o.Term
	r.base.Source = fmt.Sprintf("the split of group %d", o.Parent)
	r.returned = o.Index
	r.last = o.Index
	r.seen = o.Index
	r.hard = HardState{Replica: o.Replica, Term: o.Term, Commit: o.Index}
	r.raft = true
	r.forked = true
	return nil
}

// reset drops the entries that were recorded before a snapshot was installed. The snapshot was in place
// before this record was written, so it or a later one must exist.
func (r *Recovery) reset(rec *wal.Record) error {
	index, err := decodeNumber(rec)
	if err != nil {
		return err
	}
	if index > r.base.Index {
		return r.gapError("%s reaches index %d, but a snapshot at index %d was installed: it is missing; %s",
			r.source(), r.base.Index, index, advice)
	}
	r.dropTail()
	r.onDisk.reset(index, rec.Term)
	return nil
}

// remove drops the state of a removed replica. The records that follow belong to a later replica.
func (r *Recovery) remove(rec *wal.Record) error {
	id, err := decodeNumber(rec)
	if err != nil {
		return err
	}
	gone := max(r.gone, id)
	base := r.base
	anyTerm := r.anyTerm
	if r.Invalidates(rec) {
		base = BaseSnapshot{}
	}
	base.MustReach = base.Index // a higher value may belong to the removed replica
	*r = *NewRecovery(r.group, base)
	r.gone = gone
	r.anyTerm = anyTerm
	r.raft = true // only Raft groups remove replicas
	return nil
}

// Invalidates reports whether rec makes everything that was applied so far invalid, because the replica was
// removed. A snapshot after which no entry was applied belongs to a later replica, so it stays valid.
func (r *Recovery) Invalidates(rec *wal.Record) bool {
	onlySnapshot := r.base.Index != 0 && !r.forked && r.returned <= r.base.Index
	return rec.Type == RecordGone && !onlySnapshot
}

// Next returns the next entry that was held back and is now committed, or nil.
func (r *Recovery) Next() *Entry {
	if !r.raft || r.returned >= min(r.hard.Commit, r.last) {
		return nil
	}
	e := &r.tail[0]
	r.tail = r.tail[1:]
	r.returned = e.Index
	return e
}

// Finish is called after the last record. The error matches ErrGap or ErrStateLost.
func (r *Recovery) Finish() error {
	if err := r.Gap(); err != nil {
		return err
	}
	// The snapshot may belong to a removed replica. Any other snapshot is newer than the replica's first
	// hard state, and the log keeps a hard state as long as the replica exists.
	if r.base.Raft && !r.base.Alone && r.hard.Replica == 0 && r.gone == 0 {
		return StateLost(r.group,
			fmt.Sprintf(
				"%s belongs to a group with several replicas, but the log has no term and vote of the replica here",
				r.source()))
	}
	if r.seen < r.base.MustReach {
		return r.gapError(
			"%s and the log reach index %d, but the group had reached at least %d: the newest writes are missing; %s",
			r.source(), r.seen, r.base.MustReach, advice)
	}
	if r.base.Alone {
		r.hard.Commit = min(r.hard.Commit, r.last) // a repair has given up the entries beyond MustReach
	}
	if r.raft && r.hard.Replica != 0 && r.hard.Commit > max(r.last, r.base.Index) {
		return r.gapError(
			"%s and the log reach index %d, but index %d was committed here: the newest writes are missing; %s",
			r.source(), r.last, r.hard.Commit, advice)
	}
	return nil
}

// Group is the group's number.
func (r *Recovery) Group() uint32 { return r.group }

// Gap returns the error of the first record that does not fit, or nil. Finish returns the same error.
func (r *Recovery) Gap() error { return cmp.Or(r.lateStart, r.gap) }

// SetMissingFile records that the entry which Add has just returned cannot be applied, because its data is
// in a file that cannot be read. That is a gap.
func (r *Recovery) SetMissingFile(err error) {
	r.gap = r.gapError("index %d needs a file: %v; %s", r.last, err, advice)
}

// Raft returns the hard state of the group's replica, and whether there is one.
func (r *Recovery) Raft() (HardState, bool) { return r.hard, r.raft && r.hard.Replica != 0 }

// RaftConfig returns the part of the replica's initial state that comes from the log.
func (r *Recovery) RaftConfig() RaftConfig {
	return RaftConfig{Hard: r.hard, Entries: r.tail, Diverged: r.Diverged(), OnDisk: r.onDisk}
}

// NeedsCommits reports whether the group uses Raft, so that its entries wait for a hard state that commits them.
// Unlike the result of Raft, it is also true if the log has no hard state.
func (r *Recovery) NeedsCommits() bool { return r.raft }

// Diverged reports whether the log belongs to a different history than the snapshot. Then the caller must
// write a RecordReset before any other record.
func (r *Recovery) Diverged() bool {
	return r.diverged || (r.raft && r.differsAtBase())
}

// differsAtBase reports whether the log has another term than the snapshot at the snapshot's index.
func (r *Recovery) differsAtBase() bool { return r.termAtBase != 0 && r.termAtBase != r.base.Term }

// Gone returns the highest id of a removed replica; 0: none.
func (r *Recovery) Gone() uint64 { return r.gone }

// Last returns the index of the newest entry.
func (r *Recovery) Last() uint64 { return r.last }

// Applied returns the index up to which entries were returned, or the snapshot's index.
func (r *Recovery) Applied() uint64 { return r.returned }

// Tail returns the entries that are not known to be committed.
func (r *Recovery) Tail() []Entry { return r.tail }

const advice = "run 'vega-server check' on the data directory to see what is damaged, " +
	"or restore a copy of the missing files"

// StateLost returns the error of a group whose replica has lost its hard state. why describes the
// evidence. The error matches ErrStateLost.
func StateLost(group uint32, why string) error {
	return fmt.Errorf(
		"group %d: %w: %s: a part of the log is gone; "+
			"restore it from a copy that is no older than the node's last moment, "+
			"or start the node with a new, empty data directory and --join: "+
			"it gets a new identity, and its data from the others",
		group, ErrStateLost, why)
}

func (r *Recovery) source() string { return cmp.Or(r.base.Source, "no snapshot") }

func (r *Recovery) gapError(format string, args ...any) error {
	return fmt.Errorf("%w: group %d: %s", ErrGap, r.group, fmt.Sprintf(format, args...))
}
