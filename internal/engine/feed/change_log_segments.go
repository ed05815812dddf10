package feed

import (
	"io"
	"sort"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A HISTORY request can ask for changes as Redis commands rather than as ops, the change log's
// internal operations. This file performs that conversion for a record that is too large to load.
//
// A node that is full does not have enough memory to hold all of the commands, so the record is
// divided into segments, and the node converts only one segment at a time across all clients. Each
// segment is converted twice: once to compute the size of the reply, and again to send the
// commands.

const (
	segmentBytes = 256 << 10 // bytes of ops per segment; a single op may exceed it
	// restoreCopies estimates the memory needed to build a RESTORE command, as a multiple of the
	// value's size; see redo.Dump.
	restoreCopies = 5
	argBytes      = 24 // size of a decoded argument's slice header
)

// An opsCursor is a position between two ops of a record.
type opsCursor struct {
	offset int64
	time   int64 // when the next op was executed, in Unix milliseconds
}

// A segment is a sequence of complete ops that are converted together.
type segment struct {
	from       opsCursor
	start, end uint64 // byte range of its commands within the record's commands
}

// segmentsOf divides the on-disk ops of a large record into segments.
func (h *changeLogReader) segmentsOf(r *changelog.Record) (all []segment, err error) {
	var size uint64
	for at := (opsCursor{time: r.Time}); at.offset < r.Unread.Size(); {
		h.convertSem <- struct{}{}
		commands, next, err := h.convert(r.Unread, at)
		<-h.convertSem
		if err != nil {
			return nil, err
		}
		all = append(all, segment{at, size, size + uint64(len(commands))})
		size += uint64(len(commands))
		at = next
	}
	return all, nil
}

// commandsAt is the equivalent of pieceAt for a page that has segments. A piece never spans two
// segments.
func (h *changeLogReader) commandsAt(page *encodedPage, offset uint64) ([]byte, error) {
	if offset < uint64(len(page.head)) {
		return page.head[offset:], nil
	}
	offset -= uint64(len(page.head))
	i := sort.Search(len(page.segments), func(i int) bool { return page.segments[i].end > offset })
	if i == len(page.segments) {
		return nil, nil
	}
	s := page.segments[i]
	key := h.pageKey()
	key.segment = i + 1
	isLastPiece := s.end-offset <= changeLogPieceBytes

	h.convertSem <- struct{}{}
	defer func() { <-h.convertSem }()
	converted := h.cache.find(key)
	if converted == nil {
		commands, _, err := h.convert(page.tail, s.from)
		if err != nil {
			return nil, err
		}
		// The conversion must produce the same size as it did in segmentsOf.
		if uint64(len(commands)) != s.end-s.start {
			return nil, changelog.ErrCorrupt
		}
		converted = &encodedPage{head: commands}
		if !isLastPiece {
			h.cacheSegment(key, converted)
		}
	}
	if isLastPiece {
		h.cache.remove(key)
	}
	return converted.pieceAt(offset-s.start, h.fileBuffer)
}

// cacheSegment caches a segment's commands for the pieces that follow, if there is enough memory.
func (h *changeLogReader) cacheSegment(key pageKey, converted *encodedPage) {
	memory := h.lease.Account().Lease()
	converted.release = memory.Close
	if !h.lease.TryGrow(len(converted.head)) {
		return
	}
	h.lease.Transfer(&memory, len(converted.head))
	if !h.cache.add(key, converted) {
		memory.Close()
	}
}

// convert returns the commands of the segment that starts at the given cursor, and the start of the
// next segment. The caller must hold h.convertSem.
func (h *changeLogReader) convert(ops *io.SectionReader, at opsCursor) (commands []byte, next opsCursor, err error) {
	before := h.lease.Used()
	defer func() { h.lease.Shrink(h.lease.Used() - before) }()
	window, err := h.readWindow(ops, at.offset)
	if err != nil {
		return nil, at, err
	}
	next = at
	length := 0
	needed := 0
	var e command.Effect
	// Find where the segment ends, and estimate the memory needed to convert it.
	for length < min(len(window), segmentBytes) {
		rest, err := e.Decode(window[length:])
		if err != nil {
			// The op extends past the window or is invalid. The next segment will read it in full,
			// or report the error.
			break
		}
		length = len(window) - len(rest)
		switch {
		case e.Name == "time":
			next.time = e.At
		case e.Name == "store" && e.Kind != store.KindString:
			needed += restoreCopies * len(e.Value)
		}
	}
	next.offset += int64(length)
	if !h.lease.Grow(needed + length + argBytes*cap(e.Args)) {
		return nil, at, h.lease.Err()
	}
	page := changelog.Page{Records: []changelog.Record{{Time: at.time, Ops: window[:length]}}}
	err = redo.AsCommands(h.data.Commands, &page)
	return page.Records[0].Ops, next, err
}

// readWindow reads bytes starting at offset, and makes sure that they contain at least one complete
// op. Ops have no length prefix, so it doubles the window until the first op can be decoded. The
// window remains charged to the lease.
func (h *changeLogReader) readWindow(ops *io.SectionReader, offset int64) ([]byte, error) {
	left := ops.Size() - offset
	var e command.Effect
	for size := min(segmentBytes, left); ; size = min(2*size, left) {
		if !h.lease.Grow(int(size)) {
			return nil, h.lease.Err()
		}
		window := make([]byte, size)
		if n, _ := ops.ReadAt(window, offset); n < len(window) {
			return nil, h.gap() // another replica may still have the file
		}
		if _, err := e.Decode(window); err == nil || size == left {
			return window, err
		}
		h.lease.Shrink(int(size))
	}
}
