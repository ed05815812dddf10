package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file checks whether an archive can be restored. Gaps uses only the listings to find periods
// that no base snapshot and contiguous run of records covers, while Verify also downloads every
// object and checks its content.

// A span is a range of log indexes (After, Last] for which the archive has every record of a
// partition. It can restore any time from Since, the time of its oldest base snapshot, to until.
// Both are in Unix milliseconds. Since is changelog.NoBaseSnapshot if the range has no snapshot to
// start from.
type span struct {
	changelog.Span
	until int64
}

// spans merges the record objects and base snapshots of one partition (its track) into contiguous
// ranges, oldest first.
//
// For example, the objects (10, 20], (20, 30] and (40, 50] form the spans (10, 30] and (40, 50].
// With base snapshots at 10 and 45, Gaps reports the period between index 30 and the second
// snapshot as impossible to restore.
func (t *track) spans(partition int) (joined []span) {
	var all []span
	for _, o := range t.objects {
		s := span{changelog.Span{Partition: partition, After: o.after, Last: o.last, Since: changelog.NoBaseSnapshot}, o.complete}
		if o.beginsPartition() {
			// Since is the earliest time that a span can restore. Records from the very start of a
			// partition need no base snapshot, so they can restore any time.
			s.Since = 0
		}
		all = append(all, s)
	}
	for _, b := range t.bases {
		all = append(all, span{changelog.Span{Partition: partition, After: b.Index, Last: b.Index, Since: b.At}, b.Time})
	}
	slices.SortStableFunc(all, func(a, b span) int { return cmp.Compare(a.After, b.After) })
	for _, s := range all {
		if len(joined) == 0 || s.After > joined[len(joined)-1].Last {
			joined = append(joined, s)
			continue
		}
		last := &joined[len(joined)-1]
		last.Last = max(last.Last, s.Last)
		last.until = max(last.until, s.until)
		if last.Since == changelog.NoBaseSnapshot {
			last.Since = s.Since
		}
	}
	return joined
}

// FormatTime formats a time given in Unix milliseconds in the form that undo --to accepts.
func FormatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// Gaps returns one error for each period after a partition's first base snapshot that cannot be
// restored.
func (r *Reader) Gaps() (gaps []error) {
	for partition, t := range r.tracks {
		var prev *span  // the last span that has a base snapshot
		noBase := false // the current span has no base snapshot
		for _, s := range t.spans(partition) {
			noBase = s.Since == changelog.NoBaseSnapshot
			if noBase {
				continue
			}
			if prev != nil {
				gaps = append(gaps, fmt.Errorf("partition %d has a gap after index %d: no state from %s to %s can be restored",
					partition, prev.Last, FormatTime(prev.until), FormatTime(s.Since)))
			}
			prev = &s
		}
		switch {
		case prev == nil && (noBase || t.lost):
			gaps = append(gaps, fmt.Errorf("partition %d has no base snapshot", partition))
		case prev != nil && (noBase || prev.Last < t.end):
			gaps = append(gaps, fmt.Errorf("partition %d has a gap after index %d: no state from %s onward "+
				"can be restored",
				partition, prev.Last, FormatTime(prev.until)))
		}
	}
	return gaps
}

// Size returns the number of record objects and base snapshots, and their total size in bytes.
func (r *Reader) Size() (objects int, bytes int64) {
	for _, t := range r.tracks {
		objects += len(t.objects) + len(t.bases)
		for _, o := range t.objects {
			bytes += o.bytes
		}
		for _, b := range t.bases {
			bytes += b.Bytes
		}
	}
	return objects, bytes
}

// Verify reads every object in the timeline. It returns one problem for each gap and for each
// object that is corrupt, missing or in cold storage. Any other failure aborts the verification and
// is returned as err. The progress callback may be nil.
//
// An object in cold storage that precedes its partition's newest base snapshot is no problem, because
// the latest state does not depend on it. It is counted in r.Cold.
func (r *Reader) Verify(ctx context.Context, progress func(backup.Progress)) (problems []error, err error) {
	problems = slices.Concat(r.problems, r.Gaps())
	done := backup.Progress{Of: len(r.tracks)}
	var mu sync.Mutex // guards problems, done and r.Cold
	account := func(bytes int64, superseded bool, err error) error {
		mu.Lock()
		defer mu.Unlock()
		done.Bytes += bytes
		if progress != nil {
			progress(done)
		}
		if superseded && errors.Is(err, backup.ErrCold) {
			r.Cold++
		} else if isLost(err) {
			problems = append(problems, err)
		}
		return ignoreLost(err)
	}
	for partition, t := range r.tracks {
		err := forEach(ctx, len(t.objects), func(i int) error {
			page, err := r.getPage(partition, t.objects[i])
			superseded := len(t.bases) > 0 && t.objects[i].last <= t.bases[len(t.bases)-1].Index
			return account(t.objects[i].bytes, superseded, cmp.Or(err, r.checkChildren(&page, t.complete)))
		})
		for i := 0; i < len(t.bases) && err == nil; i++ {
			err = cmp.Or(account(t.bases[i].Bytes, i < len(t.bases)-1, r.verifyBase(ctx, &t.bases[i])), ctx.Err())
		}
		if err != nil {
			return nil, err
		}
		done.Partitions++
	}
	_, err = r.Functions(ctx)
	_, setupErr := r.Setup()
	err = errors.Join(account(0, false, err), account(0, false, setupErr))
	return problems, err
}

// checkChildren returns an error if page records a split whose child partition has no objects, even
// though it should have been archived by the time asOf, in Unix milliseconds.
func (r *Reader) checkChildren(page *changelog.Page, asOf int64) error {
	for _, record := range page.Records {
		overdue := asOf-record.Time > failureGrace.Milliseconds()
		// Split.At is the first hash slot that moved to the new partition Split.Into. It is zero if
		// the record is not a split.
		if child := record.Split.Into; record.Split.At != 0 && overdue && r.isMissing(child) {
			return fmt.Errorf("partition %d was created by a split, but all of its objects are missing: %w",
				child, backup.ErrCorrupt)
		}
	}
	return nil
}

// verifyBase checks the checksums of a base snapshot's data file, and that its header matches b.
func (r *Reader) verifyBase(ctx context.Context, b *Base) error {
	f, err := r.OpenBase(ctx, b.BaseSnapshot)
	if err != nil {
		return err
	}
	info, err := snapshot.VerifyFile(f)
	if errors.Is(err, snapshot.ErrCorrupt) {
		return fmt.Errorf("%s is %w: %w", f.Name(), backup.ErrCorrupt, err)
	}
	// Partition p is Raft group p+1, because group 0 is the meta group.
	if err == nil && (int(info.Group) != b.Partition+1 || info.Index != b.Index) {
		return fmt.Errorf("%s is %w: its partition or index does not match its name", f.Name(), backup.ErrCorrupt)
	}
	return err
}
