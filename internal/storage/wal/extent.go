package wal

import (
	"errors"
	"fmt"
	"slices"
)

// An Extent identifies the part of a log that recovery needs. The log's owner stores it outside the
// log and passes it to the next Open, because the segments alone show neither which of them are
// redundant nor whether one is missing at either end. With the zero Extent, every segment that
// exists is needed, and none is known to be missing.
type Extent struct {
	// First is the number of the oldest needed segment (see [Log.FirstNeeded]). Older segments only
	// serve lagging replicas and the fallback to an older snapshot, so they may be corrupt.
	First uint64
	// Outdated means that the log may have been truncated beyond First.
	Outdated bool
	// Batch is the number of a batch that is known to be durable (see [Log.Durable]).
	Batch uint64
}

// Durable returns the number of the newest durable batch that is not the final sync mark, and the
// segment that contains it. Both are zero if there is no such batch.
func (l *Log) Durable() (segment, batch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch = l.syncedSeq
	if l.endsInMark {
		batch = min(batch, l.writtenSeq-1)
	}
	for _, s := range l.segments {
		if s.firstSeq != 0 && s.firstSeq <= batch {
			segment = s.number
		}
	}
	return segment, batch
}

// skipRedundant verifies the segments before segment first, and returns the numbers of the segments
// to replay. If it finds corruption, the log is treated as if it had been truncated just after the
// corrupt segment. This must be decided before the replay begins, because the records on both sides
// of a gap do not fit together.
func (w *walk) skipRedundant(numbers []uint64, first uint64) []uint64 {
	end := slices.Index(numbers, first)
	var next *diskSegment
	for i := end; i >= 0 && end > 0; i-- {
		probe := &walk{fs: w.fs, dir: w.dir, r: w.r, next: 1}
		s, err := probe.readSegment(numbers[i], false, func(Record) error { return nil })
		w.r = probe.r // reuse the buffer
		isReadable := err == nil && s.batches > 0
		switch {
		case errors.Is(err, ErrVersion), i == end && !isReadable:
			return numbers // the replay reports the problem
		case i == end, isReadable && s.lastSeq+1 == next.firstSeq:
			next = s
			continue
		}
		w.skipped = numbers[:i+1]
		w.redundant = &CorruptError{File: segmentName(w.dir, next.number-1)}
		switch corruption, isHeader := errors.AsType[*CorruptError](err); {
		case numbers[i] != next.number-1:
			w.redundant.Reason = "the segment is missing"
		case isHeader:
			w.redundant = corruption
		case err != nil:
			w.redundant.Reason = err.Error()
		default:
			w.redundant.Offset = s.end
			w.redundant.Reason = "a batch is invalid"
		}
		return numbers[i+1:]
	}
	return numbers
}

// isUnused reports whether a segment with a corrupt header was only prepared and never written to.
// A header that consists of zeros does not qualify, because the whole file may have been wiped.
func (w *walk) isUnused(number uint64) bool {
	f, err := w.fs.Open(segmentName(w.dir, number))
	if err != nil {
		return false
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size <= headerBytes {
		return false
	}
	w.r.reset(f, size)
	all, err := w.r.remainderFrom(identity{}, 0)
	return err == nil && all.dirtyTo > 0 && all.dirtyTo <= headerBytes
}

// checkExtent records as corruption that the log starts too late or ends too early.
func (w *walk) checkExtent(e Extent) {
	if w.corruption != nil {
		return
	}
	if w.next <= e.Batch {
		w.corruption = &CorruptError{File: w.dir, Reason: fmt.Sprintf(
			"the end of the log is missing: it ends before batch %d, but batch %d was durable", w.next, e.Batch)}
	} else if e.First > 0 && !e.Outdated && len(w.kept) > 0 && w.kept[0].number > e.First {
		w.corruption = &CorruptError{File: segmentName(w.dir, e.First), Reason: "the segment is missing"}
	}
}
