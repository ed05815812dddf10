package recorder

import (
	"errors"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// Erase permanently removes deleted values from the change log, which normally retains them for
// undo. The change log consists of record files, which describe writes, and base snapshots, from
// which a restore starts. A base snapshot is retired once the node no longer needs it for recovery
// and has moved it to the change log.
//
// Erase deletes every record file and retired base snapshot that may contain a value that was
// deleted at or before upTo, a log entry timestamp, even if undo still needs the file. Before
// calling it, the node must have written new snapshots and retired the old ones. r may be nil.
func (r *Recorder) Erase(upTo int64) (err error) {
	if r == nil {
		return nil
	}
	defer r.findSpans()
	r.trimming.Lock()
	defer r.trimming.Unlock()
	cleanFrom := map[int]uint64{}
	for _, t := range r.allTracks() {
		index, eraseErr := t.erase(upTo)
		cleanFrom[t.partition] = index
		err = errors.Join(err, eraseErr)
	}
	for _, b := range r.baseSnapshots() {
		// An older base snapshot is safe to keep only if nothing changed between the snapshot and
		// upTo.
		clean := b.Time > upTo || b.Index >= cleanFrom[b.Partition]
		// Even a clean snapshot may hold a copy of a deleted value, in a reply that is stored for
		// client retries or in a change that is stored for watching clients. oldestCopy is the time
		// of the oldest of these.
		if b.retired && (!clean || b.oldestCopy <= upTo) {
			err = errors.Join(err, r.removeBase(b))
		}
	}
	// Discard the retention holds (see holds.go) for times that can no longer be restored. Saving
	// the remaining holds also syncs the directory, which makes the deletions durable.
	unrestorable := func(h changelog.RetentionHold) bool { return h.Time <= upTo }
	return errors.Join(err, r.setHolds(slices.DeleteFunc(r.Holds(), unrestorable)))
}

// erase deletes the partition's record files that are unreadable or whose first record is not later
// than upTo. It returns an index, cleanFrom, for which the remaining files prove that nothing
// changed between that index and upTo. If there is no such index, it returns math.MaxUint64.
//
// For example, suppose that two files cover the indexes (0, 10] and (10, 20], and that upTo falls
// between writes 10 and 11. The first file is deleted. The second shows that the first write after
// index 10 came after upTo, so cleanFrom is 10, and a snapshot at index 10 may be kept.
func (t *Track) erase(upTo int64) (cleanFrom uint64, err error) {
	t.io.Lock()
	defer t.io.Unlock()
	cleanFrom = math.MaxUint64
	var from, last uint64 // index range of the files kept since the last gap
	for _, f := range slices.Clone(t.files) {
		page := changelog.Page{After: f.name.After, Last: f.name.After}
		_ = t.readFile(f, &page, nil) // on error, page holds the records read so far
		isEmpty := len(page.Records) == 0
		// A file without records is readable if the read reached its end, because entries that
		// change nothing produce no records.
		unreadable := isEmpty && page.Last < f.last
		if unreadable || (!isEmpty && page.Records[0].Time <= upTo) {
			err = errors.Join(err, t.remove(f))
			cleanFrom = math.MaxUint64
			continue
		}
		if f.name.After != last {
			from = f.name.After
		}
		last = f.last
		if !isEmpty {
			cleanFrom = min(cleanFrom, from)
		}
	}
	return cleanFrom, err
}
