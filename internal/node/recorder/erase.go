package recorder

import (
	"errors"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// Erase deletes each file that may have a value which was deleted up to a log time, even if undo
// needs it. The node has first written new snapshots, and retired the others. r may be nil.
func (r *Recorder) Erase(upTo int64) (err error) {
	if r == nil {
		return nil
	}
	defer r.findSpans()
	r.trimming.Lock()
	defer r.trimming.Unlock()
	cleanFrom := map[int]uint64{}
	for _, t := range r.all() {
		index, failed := t.erase(upTo)
		cleanFrom[t.partition] = index
		err = errors.Join(err, failed)
	}
	for _, b := range r.baseSnapshots() {
		// An old base snapshot is harmless only if nothing has changed from there up to that time.
		harmless := b.Time > upTo || b.Index >= cleanFrom[b.Partition]
		if b.retired && (!harmless || b.oldestCopy <= upTo) {
			err = errors.Join(err, r.removeBase(b))
		}
	}
	// This also syncs the directory.
	lost := func(h changelog.RetentionHold) bool { return h.Time <= upTo }
	return errors.Join(err, r.setHolds(slices.DeleteFunc(r.Holds(), lost)))
}

// erase deletes the files that begin with a record up to a log time, or cannot be read. The other files
// show that nothing has changed from the index cleanFrom up to that time.
func (t *Track) erase(upTo int64) (cleanFrom uint64, err error) {
	t.io.Lock()
	defer t.io.Unlock()
	cleanFrom = math.MaxUint64
	var from, last uint64 // of the kept files since the last gap
	for _, f := range slices.Clone(t.files) {
		page := changelog.Page{After: f.name.After, Last: f.name.After}
		_ = t.readFile(f, &page, nil) // the page has the records before an error
		isEmpty := len(page.Records) == 0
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
