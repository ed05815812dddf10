package raftgroup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// These tests feed hand-written and generated logs to a Recovery, and check which entries it
// returns and which gaps it reports. An entry is written as "index@term". In the tables,
// stateRec(replica, term, commit) is a hard state and entryRecs(term, indexes...) is a sequence of
// entries. ResetRecord(group, index, term) records that a snapshot from the leader was installed,
// and GoneRecord(group, replica) records that a replica was removed.

// entryList lists the entries that a Recovery returned, in order, each formatted as "index@term".
type entryList []string

// feed passes recs to r as a node does at startup, and collects the entries to apply.
func (k *entryList) feed(r *Recovery, recs ...wal.Record) error {
	for i := range recs {
		rec := &recs[i]
		if r.Invalidates(rec) {
			*k = nil
		}
		apply, err := r.Add(rec)
		if err != nil {
			return err
		}
		if apply {
			*k = append(*k, fmt.Sprintf("%d@%d", rec.Index, rec.Term))
		}
		for e := r.Next(); e != nil; e = r.Next() {
			*k = append(*k, fmt.Sprintf("%d@%d", e.Index, e.Term))
		}
	}
	return nil
}

func (k entryList) String() string { return strings.Join(k, " ") }

// entryRecs returns an entry record in the given term for each index.
func entryRecs(term uint64, indexes ...uint64) (recs []wal.Record) {
	for _, i := range indexes {
		recs = append(recs, wal.Record{Group: 1, Type: RecordEntry, Term: term, Index: i, Payload: fmt.Appendf(nil, "%d@%d", i, term)})
	}
	return recs
}

func stateRec(replica, term, commit uint64) wal.Record {
	return StateRecord(1, HardState{Replica: replica, Term: term, Commit: commit})
}

func join(parts ...[]wal.Record) (all []wal.Record) {
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

func one(r wal.Record) []wal.Record { return []wal.Record{r} }

func TestRecovery_StandaloneSnapshotAndLogMustBeContiguous(t *testing.T) {
	for name, c := range map[string]struct {
		// snapshot is the snapshot's index, and mustReach is an index that the group is known to
		// have reached. log lists the indexes on disk, and applied is how many of them must be
		// returned.
		snapshot, mustReach uint64
		log                 []uint64
		applied             int
		gap                 string // substring of the expected error; empty if none
	}{
		"no snapshot and no log":               {},
		"log only":                             {log: []uint64{1, 2, 3}, applied: 3},
		"snapshot only":                        {snapshot: 5},
		"log starts where the snapshot ends":   {snapshot: 5, log: []uint64{6, 7}, applied: 2},
		"log overlaps the snapshot":            {snapshot: 5, log: []uint64{3, 4, 5, 6}, applied: 1},
		"log ends before the snapshot":         {snapshot: 5, log: []uint64{3, 4}},
		"gap covered by the snapshot":          {snapshot: 5, log: []uint64{1, 2, 6, 7}, applied: 2},
		"log begins too late":                  {log: []uint64{2}, gap: "0 and the log continues at 2"},
		"log begins too late for the snapshot": {snapshot: 5, log: []uint64{7}, gap: "continues at 7"},
		"a record is missing":                  {snapshot: 5, log: []uint64{6, 8, 9}, applied: 1, gap: "at 8"},
		"a record is duplicated":               {snapshot: 5, log: []uint64{6, 6, 7}, applied: 1, gap: "duplicated"},
		"covered duplicate":                    {snapshot: 5, log: []uint64{4, 4, 6}, applied: 1},
		"the index decreases":                  {snapshot: 5, log: []uint64{6, 7, 5}, applied: 2, gap: "duplicated"},
		"index zero":                           {log: []uint64{0}, gap: "has no index"},
		"old snapshot, complete log":           {snapshot: 5, mustReach: 8, log: []uint64{6, 7, 8}, applied: 3},
		"old snapshot, log ends early": {snapshot: 5, mustReach: 8, log: []uint64{6, 7},
			applied: 2, gap: "reach index 7, but the group had reached at least 8"},
		"old snapshot, no log":             {snapshot: 5, mustReach: 8, gap: "at least 8"},
		"truncated log with no snapshot":   {mustReach: 9, gap: "at least 9"},
		"log truncated up to the snapshot": {snapshot: 9, mustReach: 9, log: []uint64{10}, applied: 1},
	} {
		t.Run(name, func(t *testing.T) {
			base := BaseSnapshot{Index: c.snapshot, Term: 1, MustReach: c.mustReach}
			if c.snapshot > 0 {
				base.Source = "the snapshot"
			}
			r := NewRecovery(1, base)
			var got entryList
			if err := got.feed(r, entryRecs(1, c.log...)...); err != nil {
				t.Fatal(err)
			}
			err := r.Finish()
			if len(got) != c.applied {
				t.Errorf("applied entries = %s, want %d entries", got, c.applied)
			}
			if _, raft := r.Raft(); raft {
				t.Error("Raft() reports a hard state for a standalone group")
			}
			if c.gap == "" {
				if want := c.snapshot + uint64(c.applied); err != nil || r.Applied() != want || r.Last() != want {
					t.Errorf("Applied() = %d, Last() = %d, want both %d; Finish() = %v, want nil",
						r.Applied(), r.Last(), want, err)
				}
			} else if !errors.Is(err, ErrGap) || !strings.Contains(err.Error(), c.gap) || !strings.Contains(err.Error(), "group 1") {
				t.Errorf("Finish() = %v, want ErrGap for group 1 containing %q", err, c.gap)
			}
		})
	}
}

func TestRecovery_EntriesOfARaftGroupWaitUntilTheyAreCommitted(t *testing.T) {
	for name, c := range map[string]struct {
		base BaseSnapshot
		recs []wal.Record
		// applied lists the entries that must be returned as committed, and tail lists those that
		// must remain uncommitted. gap is a substring of the expected error. diverged is true if
		// the log belongs to a different history than the snapshot.
		applied  string
		tail     string
		hard     HardState
		gap      string
		diverged bool
	}{
		"nothing is committed": {
			recs: join(one(stateRec(1, 1, 0)), entryRecs(1, 1, 2)), tail: "1@1 2@1",
			hard: HardState{Replica: 1, Term: 1},
		},
		"some entries are committed": {
			recs:    join(one(stateRec(1, 1, 0)), entryRecs(1, 1, 2, 3), one(stateRec(1, 1, 2)), entryRecs(1, 4)),
			applied: "1@1 2@1", tail: "3@1 4@1", hard: HardState{Replica: 1, Term: 1, Commit: 2},
		},
		"uncommitted entries are overwritten": {
			recs: join(one(stateRec(2, 1, 0)), entryRecs(1, 1, 2, 3, 4), one(stateRec(2, 1, 2)),
				entryRecs(3, 3), one(stateRec(2, 3, 3))),
			applied: "1@1 2@1 3@3", hard: HardState{Replica: 2, Term: 3, Commit: 3},
		},
		"committed entries cannot be overwritten": {
			recs:    join(one(stateRec(2, 1, 0)), entryRecs(1, 1, 2, 3), one(stateRec(2, 1, 2)), entryRecs(3, 2)),
			applied: "1@1 2@1", gap: "from index 3 to 2",
		},
		"standalone group becomes a Raft group": {
			recs:    join(entryRecs(1, 1, 2, 3), one(stateRec(1, 1, 3)), entryRecs(1, 4, 5), one(stateRec(1, 1, 4))),
			applied: "1@1 2@1 3@1 4@1", tail: "5@1", hard: HardState{Replica: 1, Term: 1, Commit: 4},
		},
		"first hard state was truncated": {
			base:    BaseSnapshot{Index: 9, Term: 1, Raft: true},
			recs:    join(entryRecs(1, 8, 9, 10, 11), entryRecs(2, 11), one(stateRec(1, 2, 10))),
			applied: "10@1", tail: "11@2", hard: HardState{Replica: 1, Term: 2, Commit: 10},
		},
		"log starts among entries that a new leader replaced": {
			base:    BaseSnapshot{Index: 9, Term: 2, Raft: true},
			recs:    join(entryRecs(1, 12, 13), entryRecs(2, 8, 9, 10), one(stateRec(1, 2, 10))),
			applied: "10@2", hard: HardState{Replica: 1, Term: 2, Commit: 10},
		},
		"log starts among entries that a snapshot replaced": {
			base: BaseSnapshot{Index: 9, Term: 2, Raft: true},
			recs: join(entryRecs(1, 12, 13), one(ResetRecord(1, 9, 2)), one(stateRec(1, 2, 9))),
			hard: HardState{Replica: 1, Term: 2, Commit: 9},
		},
		"both the log and its replacement start too late": {
			base: BaseSnapshot{Index: 9, Term: 1, Raft: true},
			recs: join(entryRecs(1, 12, 13), entryRecs(2, 11), one(stateRec(1, 2, 9))),
			gap:  "reaches index 9 and the log continues at 12",
		},
		"received snapshot replaces the log": {
			base: BaseSnapshot{Index: 50, Term: 4, Raft: true},
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1, 2, 3), one(ResetRecord(1, 50, 4)),
				one(stateRec(3, 4, 50)), entryRecs(4, 51, 52)),
			tail: "51@4 52@4", hard: HardState{Replica: 3, Term: 4, Commit: 50},
		},
		"received snapshot overlaps the log": {
			base: BaseSnapshot{Index: 2, Term: 4, Raft: true},
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1, 2, 3, 4), one(ResetRecord(1, 2, 4)),
				one(stateRec(3, 4, 2)), entryRecs(4, 3)),
			tail: "3@4", hard: HardState{Replica: 3, Term: 4, Commit: 2},
		},
		"received snapshot discards later entries": {
			base: BaseSnapshot{Index: 2, Term: 1, Raft: true},
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1, 2, 3, 4), one(ResetRecord(1, 2, 1)),
				one(stateRec(3, 4, 2))),
			hard: HardState{Replica: 3, Term: 4, Commit: 2},
		},
		"crash before a received snapshot was recorded": {
			base: BaseSnapshot{Index: 50, Term: 4, Raft: true},
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1, 2, 3), one(stateRec(3, 4, 2))),
			hard: HardState{Replica: 3, Term: 4, Commit: 2},
		},
		"received snapshot is missing": {
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1), one(ResetRecord(1, 50, 4)), entryRecs(4, 51)),
			gap:  "a snapshot at index 50 was installed and is now missing",
		},
		"received snapshot is missing and has no later entries": {
			base: BaseSnapshot{Index: 1, Term: 1, Raft: true},
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1, 2), one(stateRec(3, 4, 2)),
				one(ResetRecord(1, 50, 4))),
			applied: "2@1", gap: "a snapshot at index 50 was installed and is now missing",
		},
		"crash before a received snapshot was recorded leaves a diverged log": {
			base: BaseSnapshot{Index: 3, Term: 4, Raft: true},
			recs: join(one(stateRec(3, 1, 0)), entryRecs(1, 1, 2, 3, 4, 5), one(stateRec(3, 4, 0))),
			hard: HardState{Replica: 3, Term: 4}, diverged: true,
		},
		"diverged log without a record at the snapshot's index": {
			base: BaseSnapshot{Index: 3, Term: 4, Raft: true},
			recs: join(entryRecs(1, 4, 5), one(stateRec(3, 4, 0))),
			hard: HardState{Replica: 3, Term: 4}, diverged: true,
		},
		"diverged log with a higher term": {
			base: BaseSnapshot{Index: 3, Term: 4, Raft: true},
			recs: join(entryRecs(1, 1, 2, 3), entryRecs(5, 4, 5), one(stateRec(3, 5, 0))),
			hard: HardState{Replica: 3, Term: 5}, diverged: true,
		},
		"diverged log that ends at the snapshot": {
			base: BaseSnapshot{Index: 3, Term: 4, Raft: true},
			recs: join(entryRecs(1, 1, 2, 3), one(stateRec(3, 4, 0))),
			hard: HardState{Replica: 3, Term: 4}, diverged: true,
		},
		"diverged log was reset by an earlier startup": {
			base: BaseSnapshot{Index: 3, Term: 4, Raft: true},
			recs: join(entryRecs(1, 1, 2, 3, 4), one(stateRec(3, 4, 0)), one(ResetRecord(1, 3, 4)),
				entryRecs(4, 4), one(stateRec(3, 4, 4))),
			applied: "4@4", hard: HardState{Replica: 3, Term: 4, Commit: 4},
		},
		"diverged log was overwritten by the leader": {
			base:    BaseSnapshot{Index: 3, Term: 4, Raft: true},
			recs:    join(entryRecs(1, 1, 2, 3, 4), entryRecs(4, 2, 3, 4), one(stateRec(3, 4, 4))),
			applied: "4@4", hard: HardState{Replica: 3, Term: 4, Commit: 4},
		},
		"committed entry is missing": {
			recs:    join(one(stateRec(1, 1, 0)), entryRecs(1, 1, 2), one(stateRec(1, 1, 3))),
			applied: "1@1 2@1", gap: "had committed index 3",
		},
		"term decreases": {
			recs: join(one(stateRec(1, 5, 0)), one(stateRec(1, 4, 0))), gap: "the term decreases from 5 to 4",
		},
		"entry is missing": {
			recs: join(one(stateRec(1, 1, 0)), entryRecs(1, 1, 3)), gap: "the log continues at 3",
		},
		"replica was removed": {
			recs: join(one(stateRec(5, 1, 0)), entryRecs(1, 1, 2), one(stateRec(5, 1, 2)), one(GoneRecord(1, 5))),
		},
		"removed replica has a successor": {
			recs: join(one(stateRec(5, 1, 0)), entryRecs(1, 1, 2), one(stateRec(5, 1, 2)), one(GoneRecord(1, 5)),
				one(stateRec(6, 2, 0)), entryRecs(2, 1), one(stateRec(6, 2, 1))),
			applied: "1@2", hard: HardState{Replica: 6, Term: 2, Commit: 1},
		},
		"removed replica reappears": {
			recs: join(one(stateRec(5, 1, 0)), one(GoneRecord(1, 5)), one(stateRec(5, 2, 0))), gap: "already removed",
		},
		"successor starts from a snapshot": {
			// MustReach was left behind by the removed replica.
			base: BaseSnapshot{Index: 70, Term: 6, Raft: true, MustReach: 900},
			recs: join(one(stateRec(5, 1, 0)), entryRecs(1, 1, 2), one(stateRec(5, 1, 2)), one(GoneRecord(1, 5)),
				one(stateRec(6, 6, 0)), one(ResetRecord(1, 70, 6)), entryRecs(6, 71), one(stateRec(6, 6, 71))),
			applied: "71@6", hard: HardState{Replica: 6, Term: 6, Commit: 71},
		},
		"only the tail of a removed replica's log remains": {
			recs: join(entryRecs(1, 150, 151), one(stateRec(5, 1, 150)), one(GoneRecord(1, 5)),
				one(stateRec(6, 2, 0)), entryRecs(2, 1), one(stateRec(6, 2, 1))),

			applied: "1@2", hard: HardState{Replica: 6, Term: 2, Commit: 1},
		},
		"only the tail of a live replica's log remains": {
			recs: join(entryRecs(1, 150, 151), one(stateRec(5, 1, 150))), gap: "the log continues at 150",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewRecovery(1, c.base)
			var got entryList
			if err := got.feed(r, c.recs...); err != nil {
				t.Fatal(err)
			}
			err := r.Finish()
			if got.String() != c.applied {
				t.Errorf("applied %q, want %q", got, c.applied)
			}
			if c.gap != "" {
				if !errors.Is(err, ErrGap) || !strings.Contains(err.Error(), c.gap) {
					t.Errorf("Finish() = %v, want ErrGap containing %q", err, c.gap)
				}
				return
			}
			var tail entryList
			for _, e := range r.Tail() {
				tail = append(tail, string(e.Payload))
			}
			hard, raft := r.Raft()
			if err != nil || tail.String() != c.tail || hard != c.hard || raft != (c.hard.Replica != 0) {
				t.Errorf("tail = %q, hard state = %+v (found: %v), error = %v; want %q, %+v, nil",
					tail, hard, raft, err, c.tail, c.hard)
			}
			if r.Diverged() != c.diverged {
				t.Errorf("Diverged() = %v, want %v", r.Diverged(), c.diverged)
			}
		})
	}
}

func TestRecovery_MalformedRecordsAreNotReportedAsGaps(t *testing.T) {
	for name, rec := range map[string]wal.Record{
		"unknown type": {Group: 1, Type: 77},
		"hard state":   {Group: 1, Type: RecordState, Payload: make([]byte, 23)},
		"reset":        {Group: 1, Type: RecordReset, Payload: make([]byte, 9)},
		"gone":         {Group: 1, Type: RecordGone},
	} {
		if _, err := NewRecovery(1, BaseSnapshot{}).Add(&rec); err == nil || errors.Is(err, ErrGap) || !strings.Contains(err.Error(), "group 1") {
			t.Errorf("%s: Add() = %v, want an error that names group 1 and is not ErrGap", name, err)
		}
	}
}

// Whichever snapshot a standalone group recovers from, and whichever records have been truncated,
// recovery must either restore every acknowledged index exactly once or return an error.
func TestRecovery_StandaloneGroupNeverLosesEntriesSilently(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		last := rapid.Uint64Range(1, 30).Draw(t, "last")
		published := rapid.Uint64Range(0, last).Draw(t, "newest published")
		used := rapid.Uint64Range(0, published).Draw(t, "used")
		lowWatermark := rapid.Uint64Range(0, published).Draw(t, "floor")
		restored := used
		r := NewRecovery(1, BaseSnapshot{Index: used, Term: 1, MustReach: max(published, lowWatermark)})
		for i := uint64(1); i <= last; i++ {
			// Truncation removes whole segments, so any record up to the low watermark may be
			// missing.
			if i <= lowWatermark && rapid.Bool().Draw(t, "truncated") {
				continue
			}
			rec := entryRecs(1, i)[0]
			apply, err := r.Add(&rec)
			if err != nil {
				t.Fatal(err)
			}
			if apply {
				if i != restored+1 {
					t.Fatalf("index %d was applied after %d, want consecutive indexes", i, restored)
				}
				restored = i
			}
		}
		err := r.Finish()
		if err == nil && restored != last {
			t.Fatalf("restored %d of %d entries without an error", restored, last)
		}
		if used >= lowWatermark && err != nil {
			t.Fatalf("Finish() = %v although no records are missing, want nil", err)
		}
	})
}

// This test generates the records that a Raft replica would write, and then recovers from a random
// snapshot with a random amount of the log truncated. Recovery must return each committed entry
// once and in order, and restore the uncommitted tail unchanged.
func TestRecovery_RaftGroupRestoresTheRecordedState(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		h := HardState{Replica: 2, Term: 1}
		terms := []uint64{0} // term by index; the log is terms[1:]
		recs := []wal.Record{StateRecord(1, h)}
		type image struct {
			base BaseSnapshot
			from int // number of leading records that may be truncated
		}
		images := []image{{}}
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			last := uint64(len(terms) - 1)
			switch rapid.SampledFrom([]string{"append", "append", "lead", "commit", "snapshot", "install"}).Draw(t, "step") {
			// A new leader overwrites a random suffix of the uncommitted entries.
			case "lead":
				h.Term++
				h.Vote = rapid.Uint64Range(0, 3).Draw(t, "vote")
				last = rapid.Uint64Range(h.Commit, last).Draw(t, "kept")
				terms = terms[:last+1]
				fallthrough
			case "append":
				for range rapid.IntRange(1, 4).Draw(t, "entries") {
					last++
					terms = append(terms, h.Term)
					recs = append(recs, entryRecs(h.Term, last)...)
				}
				recs = append(recs, StateRecord(1, h))
			case "commit":
				h.Commit = rapid.Uint64Range(h.Commit, last).Draw(t, "commit")
				recs = append(recs, StateRecord(1, h))
			case "snapshot":
				// The hard state is rewritten before earlier segments are deleted.
				images = append(images, image{BaseSnapshot{Index: h.Commit, Term: terms[h.Commit], Raft: true, MustReach: h.Commit}, len(recs)})
				recs = append(recs, StateRecord(1, h))
			case "install":
				h.Term++
				h.Vote = 0
				at := rapid.Uint64Range(h.Commit+1, last+5).Draw(t, "installed")
				// The snapshot replaces the whole log, so only the term at its own index is known.
				terms = append(make([]uint64, at), h.Term)
				h.Commit = at
				recs = append(recs, ResetRecord(1, at, h.Term), StateRecord(1, h))
				images = []image{{BaseSnapshot{Index: at, Term: h.Term, Raft: true, MustReach: at}, len(recs) - 2}}
			}
		}
		used := rapid.SampledFrom(images).Draw(t, "used")
		// An entry that is still needed retains its segment, and therefore all later records.
		truncated := rapid.IntRange(0, used.from).Draw(t, "truncated records")
		for i, rec := range recs[:truncated] {
			if IsEntry(rec.Type) && rec.Index > used.base.Index {
				truncated = i
				break
			}
		}
		var got entryList
		r := NewRecovery(1, used.base)
		if err := got.feed(r, recs[truncated:]...); err != nil {
			t.Fatal(err)
		}
		if err := r.Finish(); err != nil {
			t.Fatal(err)
		}
		var want entryList
		for i := used.base.Index + 1; i <= h.Commit; i++ {
			want = append(want, fmt.Sprintf("%d@%d", i, terms[i]))
		}
		if got.String() != want.String() {
			t.Fatalf("recovered committed entries %q, want %q", got, want)
		}
		if hard, _ := r.Raft(); hard != h {
			t.Fatalf("hard state = %+v, want %+v", hard, h)
		}
		tail := r.Tail()
		if r.Last() != uint64(len(terms)-1) || uint64(len(tail)) != r.Last()-h.Commit {
			t.Fatalf("Last() = %d with a tail of %d entries, want last index %d with a tail after commit index %d",
				r.Last(), len(tail), len(terms)-1, h.Commit)
		}
		for _, e := range tail {
			if e.Term != terms[e.Index] || string(e.Payload) != fmt.Sprintf("%d@%d", e.Index, e.Term) {
				t.Fatalf("the tail has entry %d@%d with payload %q, want term %d",
					e.Index, e.Term, e.Payload, terms[e.Index])
			}
		}
	})
}

// FuzzRecovery feeds arbitrary records to a Recovery. It must not panic, and must return entries
// with consecutive indexes and no duplicates.
func FuzzRecovery(f *testing.F) {
	f.Add([]byte{1, 1, 1, 1, 1, 2, 4, 1, 1, 1, 2, 3, 4, 2, 1}, uint8(0), false)
	f.Add([]byte{4, 1, 0, 1, 1, 1, 5, 1, 9, 6, 1, 2, 4, 3, 0}, uint8(3), true)
	f.Fuzz(func(t *testing.T, b []byte, base uint8, raft bool) {
		r := NewRecovery(1, BaseSnapshot{Index: uint64(base), Term: 1, Raft: raft})
		applied := uint64(base)
		// Every three bytes describe one record: its type, its term or replica ID, and its index.
		for ; len(b) >= 3; b = b[3:] {
			rec := wal.Record{Group: 1, Type: b[0] % 8, Term: uint64(b[1]), Index: uint64(b[2])}
			switch rec.Type {
			case RecordState:
				rec = stateRec(uint64(b[1]), uint64(b[2]%16), uint64(b[2]))
			case RecordReset:
				rec = ResetRecord(1, uint64(b[2]), uint64(b[1]))
			case RecordGone:
				rec = GoneRecord(1, uint64(b[1]))
			}
			invalidates := r.Invalidates(&rec)
			apply, err := r.Add(&rec)
			if err != nil {
				continue
			}
			if invalidates {
				applied = 0
			}
			if rec.Type == RecordGone {
				applied = r.Applied()
			}
			if apply {
				if applied++; rec.Index != applied {
					t.Fatalf("Add() returned index %d after %d, want consecutive indexes", rec.Index, applied-1)
				}
			}
			for e := r.Next(); e != nil; e = r.Next() {
				if applied++; e.Index != applied {
					t.Fatalf("Next() returned index %d after %d, want consecutive indexes", e.Index, applied-1)
				}
			}
			if r.Applied() != applied || r.Last() < applied || uint64(len(r.Tail())) != r.Last()-applied {
				t.Fatalf("after returning index %d: Applied() = %d, Last() = %d, tail length = %d; want "+
					"them to be consistent", applied, r.Applied(), r.Last(), len(r.Tail()))
			}
		}
		_ = r.Finish()
	})
}
