package wal

import (
	"fmt"
	"os"
	"slices"
)

// This file reads records back from an open log, for example to send them to a replica that has
// fallen behind. Locate finds a starting point in the segments' sparse in-memory indexes, whose
// entries are called seek points, and Scan reads forward from there. A group is one of the record
// streams that share the log, typically a partition's Raft group.

// A Position is the location of a batch in the log. The high bits hold the segment number and the
// low offsetBits bits hold the offset. Later batches have higher Positions, and zero precedes all
// batches. A Position is unrelated to the sequence numbers that Append returns.
type Position uint64

const offsetBits = 33 // a segment is at most 4 GiB

func positionOf(segment uint64, offset int64) Position {
	return Position(segment<<offsetBits | uint64(offset))
}

func (p Position) segment() uint64 { return uint64(p >> offsetBits) }

// allSegments returns a copy of the list of segments.
func (l *Log) allSegments() []*segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.segments)
}

// Locate returns a position at or shortly before the newest record with the given group and index,
// for use with Scan. It returns false if that record has been truncated. Locate does not perform
// I/O.
func (l *Log) Locate(group uint32, index uint64) (Position, bool) {
	segments := l.allSegments()
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	// A record replaces all earlier records of its group that have the same or a higher index.
	// Since the requested record is the newest with its index, every seek point with the same or a
	// lower index lies at or before it, and the last such point is the closest.
	for _, s := range slices.Backward(segments) {
		// Skip the segment if it has no records of this group, or only records with higher indexes.
		if lowest := s.indexes.lowest.get(group); lowest == 0 || lowest > index {
			continue
		}
		for _, p := range slices.Backward(s.indexes.seekPoints) {
			if p.group == group && p.index <= index {
				return positionOf(s.number, p.offset), true
			}
		}
	}
	return 0, false
}

// Scan reads the log starting at from, a position returned by Locate, and calls visit with each
// record and the position of its batch. It stops when visit returns false or when it reaches the
// end of the written data. Records that were later replaced are visited too. visit may retain a
// payload of at least [OwnedBytes] bytes, but must copy smaller payloads.
//
// Scan verifies each batch's checksum before visiting its records. The returned error matches
// [ErrCorrupt] if verification fails, and os.ErrNotExist if the segment has been truncated in the
// meantime. Scan does not hold a lock while it reads, so it never delays an append.
func (l *Log) Scan(from Position, visit func(Position, Record) bool) error {
	var r reader
	// Remove the segment number from the position, which leaves the offset.
	offset := int64(from - positionOf(from.segment(), 0))
	for number := from.segment(); ; number++ {
		segments := l.allSegments()
		if number < segments[0].number {
			return fmt.Errorf("read log segment %d: %w", number, os.ErrNotExist)
		}
		i := number - segments[0].number
		if i >= uint64(len(segments)) {
			return nil
		}
		if more, err := l.scanSegment(&r, segments[i], offset, visit); !more || err != nil {
			return err
		}
		offset = headerBytes
	}
}

// OwnedBytes is the payload size at or above which Scan transfers ownership of its buffer to the
// caller, so that large records need not be copied.
const OwnedBytes = readerWindow

// scanSegment scans a single segment, starting at offset. It reports whether the scan should
// continue with the next segment.
func (l *Log) scanSegment(r *reader, s *segment, offset int64, visit func(Position, Record) bool) (more bool, _ error) {
	l.mu.Lock()
	// Continue with the next segment only if this one is complete. Otherwise the scan could skip
	// batches that are written to this segment in the meantime.
	complete := s.lastSeq != 0 && s.lastSeq < l.writtenSeq
	l.mu.Unlock()
	l.indexMu.Lock()
	end := s.indexes.end
	l.indexMu.Unlock()

	f, err := l.o.FS.Open(s.name)
	if err != nil {
		return false, fmt.Errorf("open log segment: %w", err)
	}
	defer f.Close()
	r.reset(f, end)
	for offset < end {
		batch, c, err := r.batchAt(s.identity, offset)
		if err != nil {
			return false, fmt.Errorf("read log segment %s at offset %d: %w", s.name, offset, err)
		}
		if batch == nil {
			return false, fmt.Errorf("%w: invalid batch in %s at offset %d", ErrCorrupt, s.name, offset)
		}
		for records := batch[:c.bytes]; len(records) > 0; {
			record, size := decodeRecord(records)
			if !visit(positionOf(s.number, offset), record) {
				return false, nil
			}
			records = records[size:]
		}
		offset += int64(len(batch))
		// The visitor may have retained a large payload, so give up this buffer and allocate a new
		// one.
		if len(batch) >= OwnedBytes {
			r.buf = nil
			r.reset(f, end)
		}
	}
	return complete, nil
}
