package raftgroup

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// LogReader reads the write-ahead log. It is implemented by *wal.Log, which documents the methods.
type LogReader interface {
	Locate(group uint32, index uint64) (wal.Position, bool)
	Scan(from wal.Position, visit func(wal.Position, wal.Record) bool) error
}

// LogRead is a request to read entries from the on-disk log for followers that are catching up (see
// catchup.go). The caller invokes Run on any goroutine and then passes the LogRead to
// Host.LogWasRead. A host has at most one LogRead outstanding.
//
// The records of all groups are interleaved in one log. A node that was offline is missing the same
// region of that log in every group, so one sequential scan can serve all of its replicas.
type LogRead struct {
	ranges []*entryRange
	// bytes is the memory used by the entries read so far. It exceeds maxBytes by at most one
	// entry.
	bytes, maxBytes int64
}

// entryRange is the part of a LogRead for one follower.
type entryRange struct {
	catchUp *catchUp // used only by the host

	group     uint32
	terms     Terms  // the range ends at terms.last
	next      uint64 // index of the next entry to read
	bytesLeft int64
	start     wal.Position

	entries []*raftpb.Entry
	err     error // why entries is empty; nil if the read should just be retried
}

// maxScanBytes limits how far a scan continues past the start of its most recent range. Without the
// limit, searching gigabytes of log for a rarely written group would delay the entries of all other
// groups.
const maxScanBytes = 16 << 20

var errEntryMissing = errors.New("the log ends before this entry")

// Run reads the entries from log. It blocks on disk I/O.
func (q *LogRead) Run(log LogReader) {
	var waiting []*entryRange
	for _, e := range q.ranges {
		if start, ok := log.Locate(e.group, e.next); ok {
			e.start = start
			waiting = append(waiting, e)
		} else {
			e.err = fs.ErrNotExist
		}
	}
	slices.SortStableFunc(waiting, func(a, b *entryRange) int { return cmp.Compare(a.start, b.start) })
	for len(waiting) > 0 && q.bytes < q.maxBytes {
		waiting = q.scan(log, waiting)
	}
}

// scan reads the log from the start of the first range, and also fills any other range whose start
// it passes. It returns the ranges that it did not reach. Only the first range is guaranteed to
// receive either entries or an error.
func (q *LogRead) scan(log LogReader, ranges []*entryRange) (waiting []*entryRange) {
	first := ranges[0]
	waiting = ranges[1:]
	active := map[uint32][]*entryRange{first.group: {first}}
	scanned := 0
	err := log.Scan(first.start, func(at wal.Position, rec wal.Record) bool {
		for len(waiting) > 0 && waiting[0].start <= at {
			active[waiting[0].group] = append(active[waiting[0].group], waiting[0])
			waiting = waiting[1:]
			scanned = 0
		}
		scanned += len(rec.Payload) + recordOverhead
		if readers := active[rec.Group]; readers != nil && IsEntry(rec.Type) {
			for _, e := range readers {
				q.bytes += e.offer(&rec)
			}
			if !slices.ContainsFunc(readers, (*entryRange).wantsMore) {
				delete(active, rec.Group)
			}
		}
		farEnough := scanned > maxScanBytes && len(first.entries) > 0
		return len(active) > 0 && q.bytes < q.maxBytes && !farEnough
	})
	if len(first.entries) == 0 && q.bytes < q.maxBytes {
		first.err = cmp.Or(err, errEntryMissing)
	}
	return waiting
}

// wantsMore reports whether the range has both entries left to read and bytes left in its budget.
func (e *entryRange) wantsMore() bool { return e.bytesLeft > 0 && e.next <= e.terms.last }

// offer adds rec to the range if it is the next entry, and returns the memory that the entry uses.
// The log also contains entries that a later leader has overwritten, which offer recognizes by
// their term and skips.
func (e *entryRange) offer(rec *wal.Record) (size int64) {
	if !e.wantsMore() || rec.Index != e.next || rec.Term != e.terms.at(e.next) {
		return 0
	}
	entry := &Entry{rec.Type, rec.Term, rec.Index, rec.Payload}
	// Small payloads point into the scan's buffer, which is reused. Large ones belong to the
	// caller.
	if len(rec.Payload) < wal.OwnedBytes {
		entry.Payload = bytes.Clone(rec.Payload)
	}
	e.entries = append(e.entries, entry.pb())
	e.next++
	size = int64(len(rec.Payload)) + entryOverhead
	e.bytesLeft -= size
	return size
}

// startRead runs a LogRead on its own goroutine, so that a slow or hung disk does not stop the loop.
func (l *Loop) startRead(q *LogRead) {
	l.readBytes.Store(q.maxBytes)
	l.reader.Go(func() {
		q.Run(l.env.Log)
		l.readBytes.Store(q.bytes)
		l.Do(func() {
			l.readBytes.Store(0)
			l.host.LogWasRead(q)
		})
	})
}

// ReadBytes returns the memory to reserve for the entries that are being read from disk. It is safe for concurrent use.
func (l *Loop) ReadBytes() int64 { return l.readBytes.Load() }
