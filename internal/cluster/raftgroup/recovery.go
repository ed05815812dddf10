package raftgroup

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// ErrGap is wrapped by the errors that report an inconsistency between a group's snapshot and its
// log, such as missing or misplaced records.
var ErrGap = errors.New("the snapshot and the log are inconsistent")

// ErrStateLost is wrapped by the error for a replica whose hard state is missing. Such a replica no
// longer knows how it voted, so it must never take part in an election again. It must not continue
// as a standalone group either.
var ErrStateLost = errors.New("a replica's term and vote are lost")

// BaseSnapshot describes the snapshot from which a group's recovery starts.
type BaseSnapshot struct {
	Index, Term uint64 // zero if there is no snapshot
	// Raft is set if the group was using Raft when the snapshot was taken, in which case each entry
	// is held back until a hard state shows that it is committed. The log alone cannot establish
	// this, because the group's first hard state may have been truncated after the snapshot.
	Raft bool
	// Alone is set if no other replica has ever relied on this replica. The hard state may then
	// legitimately be missing, because a cluster's initial snapshot predates the first hard state,
	// and because a repair may truncate the log.
	Alone  bool
	Source string // snapshot path for error messages; empty if there is none
	// MustReach is an index that the group is known to have reached, either because the log was
	// truncated up to that index or because a corrupt snapshot had that index. If recovery ends
	// below MustReach, writes have been lost.
	MustReach uint64
}

// Recovery rebuilds one group's state at startup from its snapshot and its log records, which must
// be added in log order.
//
//	for each record of the group:
//	    apply, err := r.Add(&rec)         // if apply is true, apply this record now
//	    for e := r.Next(); e != nil; …    // apply earlier entries that are now committed
//	err := r.Finish()
//
// On a standalone node, every entry in the log is committed and can be applied immediately. In a
// Raft group, an entry may still be overwritten, so Recovery holds it back until a hard state shows
// that it is committed. The entries that remain at the end form the uncommitted tail, which is
// passed to Raft.
//
// After a gap in the log, Recovery stops returning entries, but only Finish reports the error. The
// gap may turn out to be harmless, because a later record can show that the replica was removed,
// and that its snapshots and part of its log were deleted on purpose.
type Recovery struct {
	group uint32
	base  BaseSnapshot

	raft bool      // whether the group is known to use Raft
	hard HardState // the latest hard state
	gone uint64    // highest ID of a removed replica

	// termAtBase is the term of the latest record at the snapshot's index, or zero if there is no
	// such record. If it differs from the snapshot's term, the snapshot came from the leader and
	// the log belongs to a different history. In that case diverged is set, and the entries after
	// the snapshot are ignored.
	termAtBase uint64
	diverged   bool

	forked  bool // whether base comes from a RecordFork
	anyTerm bool // set if the snapshot's term is unknown; see CorruptionCheck

	returned uint64 // last index that was returned or is covered by the snapshot
	last     uint64 // index of the last entry
	seen     uint64 // highest index seen, to compare with MustReach
	gap      error  // first inconsistency found; wraps ErrGap
	// lateStart is a tentative gap error for a Raft log that starts after the snapshot's index. It
	// is cleared if a later record overwrites those entries, because the log may have been
	// truncated in the middle of a run of overwritten entries.
	lateStart error
	// tail holds the entries from returned+1 through last.
	tail []Entry
	// onDisk holds the terms of the last contiguous run of entries in the log, including entries
	// covered by the snapshot.
	onDisk Terms
}

// Entry is an entry in a group's Raft log.
type Entry struct {
	Type        uint8 // RecordEntry, RecordConf or RecordEmpty
	Term, Index uint64
	Payload     []byte
}

// NewRecovery returns a Recovery that restores group, starting from base.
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

// Add processes the group's next record. If apply is true, rec is an entry that the caller must
// apply now, and no earlier entries are waiting in Next. Add copies the payload if it needs to
// retain the record.
//
// Add returns an error only for records that this version cannot decode. Gaps are reported by
// Finish.
func (r *Recovery) Add(rec *wal.Record) (apply bool, err error) {
	switch {
	case rec.Type == RecordGone:
		err = r.remove(rec)
	// After a gap, every record except a RecordGone is ignored.
	case r.gap != nil:
	case IsEntry(rec.Type):
		apply, err = r.addEntry(rec)
	case rec.Type == RecordState:
		err = r.addHardState(rec)
	case rec.Type == RecordFork:
		err = r.fork(rec)
	case rec.Type == RecordReset:
		err = r.reset(rec)
	case rec.Type == RecordStandalone:
		r.raft = false
		r.hard = HardState{}
	default:
		err = unknownTypeError(rec)
	}
	if errors.Is(err, ErrGap) {
		r.gap = err
		err = nil
	}
	return apply, err
}

func unknownTypeError(rec *wal.Record) error {
	return fmt.Errorf(
		"group %d, index %d: log record of unknown type %d; if it was written by a newer version, start that version",
		rec.Group, rec.Index, rec.Type)
}

// addEntry handles an entry record. In a standalone group, it reports that the entry can be applied
// now. In a Raft group, it adds the entry to the tail, overwriting any entries at or after its
// index.
func (r *Recovery) addEntry(rec *wal.Record) (apply bool, err error) {
	if rec.Index == 0 {
		return false, r.gapError("an entry has no index")
	}
	// The log continues directly after the snapshot, so the snapshot supplies the term of the
	// preceding entry.
	if rec.Index == r.base.Index+1 && r.base.Index > r.onDisk.last {
		r.onDisk.reset(r.base.Index, r.base.Term)
	}
	r.onDisk.add(rec.Index, rec.Term)
	switch {
	case rec.Index <= r.base.Index && r.returned == r.base.Index:
		// The snapshot includes the effect of this entry.
		r.addCovered(rec)
		return false, nil
	case r.otherHistory(rec):
		return false, nil
	case rec.Index > r.last+1:
		return false, r.missingBefore(rec.Index)
	case rec.Index <= r.returned, !r.raft && rec.Index <= r.last:
		return false, r.gapError("the log goes from index %d to %d: part of it is duplicated or out of order",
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

// missingBefore handles an entry whose predecessor is missing. It returns a gap error, unless the
// gap may yet prove harmless (see lateStart).
func (r *Recovery) missingBefore(index uint64) error {
	if r.lateStart != nil {
		return nil
	}
	err := r.gapError("%s reaches index %d and the log continues at %d: the records in between are missing; %s",
		r.source(), r.last, index, advice)
	if r.raft && r.last == r.base.Index {
		r.lateStart = err
		return nil
	}
	return err
}

// addCovered handles an entry that is covered by the snapshot. When the entry was written, it
// overwrote all entries with a higher index, so the tail is discarded.
func (r *Recovery) addCovered(rec *wal.Record) {
	r.dropTail()
	if rec.Index == r.base.Index {
		r.termAtBase = rec.Term
	}
}

// dropTail discards the held-back entries, along with any conflict or gap between them and the
// snapshot.
func (r *Recovery) dropTail() {
	r.tail = r.tail[:0]
	r.last = r.returned
	r.termAtBase = 0
	r.diverged = false
	r.lateStart = nil
}

// otherHistory reports whether rec, an entry after the snapshot's index, belongs to a different
// history than the snapshot. This happens if the node stopped after putting a snapshot from the
// leader in place, but before writing the RecordReset. Such entries can never be committed. If the
// log does not contain the preceding entry, the decision is based on rec's own term.
func (r *Recovery) otherHistory(rec *wal.Record) bool {
	if !r.raft || r.base.Index == 0 || r.returned != r.base.Index || r.anyTerm {
		return false
	}
	if rec.Index == r.base.Index+1 {
		r.diverged = r.differsAtBase() || rec.Term < r.base.Term
	}
	return r.diverged
}

// addHardState handles a RecordState, which also shows that the group uses Raft.
func (r *Recovery) addHardState(rec *wal.Record) error {
	h, err := decodeHardState(rec)
	if err != nil {
		return err
	}
	if h.Replica <= r.gone {
		return r.gapError("found a hard state for replica %d, which was already removed", h.Replica)
	}
	if r.raft && h.Term < r.hard.Term {
		return r.gapError("the term decreases from %d to %d", r.hard.Term, h.Term)
	}
	r.raft = true
	r.hard = h
	return nil
}

// NeedsParent reports whether rec is a RecordFork from which the group's recovery must start. If
// so, the caller must either initialize the replica with the parent's state as of the split before
// calling Add, or call SetMissingParent.
func (r *Recovery) NeedsParent(rec *wal.Record) bool {
	return rec.Type == RecordFork && r.Gap() == nil && r.last == 0 && r.hard.Replica == 0
}

// SetMissingParent records a gap because the parent's snapshot and log cannot reproduce its state
// as of the split.
func (r *Recovery) SetMissingParent(o Origin) {
	r.gap = r.gapError("it has no snapshot, and the log of group %d cannot be replayed up to its split "+
		"at index %d; %s",
		o.Parent, o.Index, advice)
}

// fork handles a RecordFork. If the group has no snapshot, the split that created it becomes the
// base for recovery.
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

// reset handles a RecordReset by discarding the entries that were logged before the snapshot was
// installed. The snapshot file was in place before the record was written, so that snapshot or a
// later one must exist.
func (r *Recovery) reset(rec *wal.Record) error {
	index, err := decodeNumber(rec)
	if err != nil {
		return err
	}
	if index > r.base.Index {
		return r.gapError("%s reaches index %d, but a snapshot at index %d was installed and is now missing; %s",
			r.source(), r.base.Index, index, advice)
	}
	r.dropTail()
	r.onDisk.reset(index, rec.Term)
	return nil
}

// remove handles a RecordGone by discarding the removed replica's state. Any later records belong
// to a new replica of the same group.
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
	base.MustReach = base.Index // a higher index may refer to the removed replica
	*r = *NewRecovery(r.group, base)
	r.gone = gone
	r.anyTerm = anyTerm
	r.raft = true // only Raft groups remove replicas
	return nil
}

// Invalidates reports whether rec marks the removal of the replica and thereby invalidates
// everything applied so far. If no entry has been applied on top of the snapshot, the snapshot
// belongs to a later replica and remains valid.
func (r *Recovery) Invalidates(rec *wal.Record) bool {
	onlySnapshot := r.base.Index != 0 && !r.forked && r.returned <= r.base.Index
	return rec.Type == RecordGone && !onlySnapshot
}

// Next returns the next held-back entry that is now known to be committed, or nil if there is none.
func (r *Recovery) Next() *Entry {
	if !r.raft || r.returned >= min(r.hard.Commit, r.last) {
		return nil
	}
	e := &r.tail[0]
	r.tail = r.tail[1:]
	r.returned = e.Index
	return e
}

// Finish checks that the recovered state is complete. Call it after adding the last record. Any
// error wraps ErrGap or ErrStateLost.
func (r *Recovery) Finish() error {
	if err := r.Gap(); err != nil {
		return err
	}
	// Unless the snapshot belongs to a removed replica, there must be a hard state. Every snapshot
	// is newer than the replica's first hard state, and the log retains a hard state for as long as
	// the replica exists.
	if r.base.Raft && !r.base.Alone && r.hard.Replica == 0 && r.gone == 0 {
		return StateLost(r.group,
			fmt.Sprintf(
				"%s belongs to a group with several replicas, but the log does not contain this "+
					"replica's term and vote",
				r.source()))
	}
	if r.seen < r.base.MustReach {
		return r.gapError(
			"%s and the log reach index %d, but the group had reached at least %d: the newest writes are missing; %s",
			r.source(), r.seen, r.base.MustReach, advice)
	}
	if r.base.Alone {
		// A repair may have discarded the entries beyond MustReach.
		r.hard.Commit = min(r.hard.Commit, r.last)
	}
	if r.raft && r.hard.Replica != 0 && r.hard.Commit > max(r.last, r.base.Index) {
		return r.gapError(
			"%s and the log reach index %d, but this replica had committed index %d: the newest writes "+
				"are missing; %s",
			r.source(), r.last, r.hard.Commit, advice)
	}
	return nil
}

// Group returns the ID of the group being recovered.
func (r *Recovery) Group() uint32 { return r.group }

// Gap returns the first inconsistency found so far, or nil. Finish returns the same error.
func (r *Recovery) Gap() error { return cmp.Or(r.lateStart, r.gap) }

// SetMissingFile records a gap because the entry that Add just returned cannot be applied: its data
// is stored in a file that cannot be read.
func (r *Recovery) SetMissingFile(err error) {
	r.gap = r.gapError("index %d needs a file: %v; %s", r.last, err, advice)
}

// Raft returns the replica's hard state and reports whether one was found.
func (r *Recovery) Raft() (HardState, bool) { return r.hard, r.raft && r.hard.Replica != 0 }

// RaftConfig returns a RaftConfig in which the fields that come from the log are filled in.
func (r *Recovery) RaftConfig() RaftConfig {
	return RaftConfig{Hard: r.hard, Entries: r.tail, Diverged: r.Diverged(), OnDisk: r.onDisk}
}

// NeedsCommits reports whether the group uses Raft, so that its entries are held back until a hard
// state commits them. Unlike the Raft method, it can return true even if the log contains no hard
// state.
func (r *Recovery) NeedsCommits() bool { return r.raft }

// Diverged reports whether the log belongs to a different history than the snapshot. If so, the
// caller must write a RecordReset before any other record.
func (r *Recovery) Diverged() bool {
	return r.diverged || (r.raft && r.differsAtBase())
}

// differsAtBase reports whether the log and the snapshot disagree about the term at the snapshot's
// index.
func (r *Recovery) differsAtBase() bool { return r.termAtBase != 0 && r.termAtBase != r.base.Term }

// Gone returns the highest ID of a removed replica, or 0 if no replica was removed.
func (r *Recovery) Gone() uint64 { return r.gone }

// Last returns the index of the last entry.
func (r *Recovery) Last() uint64 { return r.last }

// Applied returns the index of the last entry returned for application, or the snapshot's index if
// there was none.
func (r *Recovery) Applied() uint64 { return r.returned }

// Tail returns the entries that are not known to be committed.
func (r *Recovery) Tail() []Entry { return r.tail }

// advice ends the error messages about missing data.
const advice = "run 'vega-server check' on the data directory to see what is corrupt, or restore a copy of " +
	"the missing files"

// StateLost returns an error that wraps ErrStateLost, for a group whose replica has lost its hard
// state. why describes the evidence.
func StateLost(group uint32, why string) error {
	return fmt.Errorf(
		"group %d: %w: %s: part of the log is missing; restore it from a copy that includes the node's "+
			"last write, or start the node with a new, empty data directory and --join, so that it joins "+
			"under a new identity and copies its data from the others",
		group, ErrStateLost, why)
}

func (r *Recovery) source() string { return cmp.Or(r.base.Source, "no snapshot") }

func (r *Recovery) gapError(format string, args ...any) error {
	return fmt.Errorf("%w: group %d: %s", ErrGap, r.group, fmt.Sprintf(format, args...))
}
