package wal

import (
	"fmt"
	"os"
	"slices"
)

// Position is the location of a batch in the log: the segment number, followed by offsetBits bits of offset. A later
// batch has a higher Position, and zero comes before all batches. It is unrelated to the results of Append.
type Position uint64

const offsetBits = 33 // a segment has at most 4 GiB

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

// Locate returns a position from which Scan soon reaches the newest record of a group with this index. It returns
// false if that record has been truncated. It does no I/O.
func (l *Log) Locate(group uint32, index uint64) (Position, bool) {
	segments := l.allSegments()
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	// Any later record with the same or a lower index would replace the wanted one. So every seek point with such an
	// index precedes it, and the last one is the closest.
	for _, s := range slices.Backward(segments) {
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

// Scan reads the log from a result of Locate on, and calls visit with each record and the position of its batch. It
// stops when visit returns false, or at the end of what has been written. Records that were replaced later are visited
// too. visit may keep a payload of at least [OwnedBytes], and must copy a smaller one.
//
// Scan verifies the checksum of each batch first. The error matches [ErrCorrupt] if that fails, and os.ErrNotExist if
// the segment has been truncated in the meantime. Scan holds no lock while it reads, so it never delays an append.
func (l *Log) Scan(from Position, visit func(Position, Record) bool) error {
	var r reader
	offset := int64(from - positionOf(from.segment(), 0))
	for number := from.segment(); ; number++ {
		segments := l.allSegments()
		if number < segments[0].number {
			return fmt.Errorf("read log segment %d: %w", number, os.ErrNotExist)
		}
		at := number - segments[0].number
		if at >= uint64(len(segments)) {
			return nil
		}
		if more, err := l.scanSegment(&r, segments[at], offset, visit); !more || err != nil {
			return err
		}
		offset = headerBytes
	}
}

// OwnedBytes is the payload size from which Scan gives up its buffer, so that a large record need not be copied.
const OwnedBytes = readerWindow

// scanSegment is Scan within one segment. more is false if the scan must not continue with the next segment.
func (l *Log) scanSegment(r *reader, s *segment, offset int64, visit func(Position, Record) bool) (more bool, _ error) {
	l.mu.Lock()
	complete := s.lastSeq != 0 && s.lastSeq < l.writtenSeq // otherwise the scan could skip its next batches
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
		if len(batch) >= OwnedBytes {
			r.buf = nil
			r.reset(f, end)
		}
	}
	return complete, nil
}
