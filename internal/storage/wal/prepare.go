package wal

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file implements the goroutine that prepares segments (log files) ahead of the tail, which is
// the segment currently being appended to. Preparation has two steps.
//
// First, all of a segment's blocks are allocated before the segment is used, and an append is
// accepted only if it fits into allocated space. A full disk can thus prevent the creation of a
// segment, but cannot make an accepted append fail.
//
// Second, under policy Always, the blocks just ahead of the tail are overwritten with zeros. This
// makes fsync about twice as fast (see docs/design/log.md), because the file system has to journal
// the first write to an allocated block, but not an overwrite. Zeroing is only an optimization, and
// the tail is free to overtake it.

const (
	zeroChunkBytes = 256 << 10
	zeroAheadMin   = 1 << 20  // minimum to keep zeroed ahead of the tail; see zeroTarget
	zeroBatchMax   = 64 << 10 // zeroing stops when the average batch is larger than this
	spaceRetry     = 250 * time.Millisecond
)

// A zeroRange is a part of a segment that is being overwritten with zeros. A nil seg means that no
// zeroing is in progress.
type zeroRange struct {
	seg      *segment
	from, to int64
}

func (z zeroRange) overlaps(s *segment, from, to int64) bool {
	return z.seg == s && from < z.to && z.from < to
}

func (l *Log) wakePreparer() {
	timeutil.Signal(l.prepareWake)
}

// prepare is the main loop of the goroutine that prepares segments. While the disk is full, it
// retries at intervals of spaceRetry.
func (l *Log) prepare() {
	for {
		worked, err := l.prepareStep()
		if err != nil {
			l.fail(err)
		}
		if worked && !l.stopping() {
			continue
		}
		var retry <-chan time.Time
		if l.outOfSpace() {
			retry = time.After(spaceRetry)
		}
		select {
		case <-l.prepareWake:
		case <-retry:
		case <-l.stop:
			return
		case <-l.failed:
			return
		}
	}
}

// stopping reports whether the log has been closed or has failed.
func (l *Log) stopping() bool {
	select {
	case <-l.stop:
		return true
	case <-l.failed:
		return true
	default:
		return false
	}
}

func (l *Log) outOfSpace() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.noSpace
}

// prepareStep adds a segment if one is needed, and otherwise writes zeros. It reports whether there
// may be more work to do.
func (l *Log) prepareStep() (worked bool, err error) {
	l.mu.Lock()
	need := l.needsSegment()
	number := l.segments[len(l.segments)-1].number + 1
	size := max(l.o.SegmentBytes, alignUp(l.wantBytes, headerBytes))
	l.mu.Unlock()
	if need {
		return l.addSegment(number, size)
	}
	return l.zeroAhead()
}

// needsSegment reports whether another segment should be prepared. That is the case when an append
// has run out of space, or when the unused space has dropped below a target. The target starts at
// half a segment and grows with the number of bytes written since Open, so that a busy node
// prepares further ahead. l.mu must be held.
func (l *Log) needsSegment() bool {
	if l.closing {
		return false
	}
	limit := l.o.aheadBytes
	target := max(l.o.SegmentBytes/2, min(l.bytesSinceOpen, limit-l.o.SegmentBytes))
	switch {
	case l.wantMore, l.wantBytes > l.o.SegmentBytes: // no prepared segment is large enough
		return true
	case l.diskIsTight:
		return l.mustHaveSegment()
	// An append was rejected for lack of space, so raise the target to its maximum.
	case l.wantBytes > 0:
		target = limit
	}
	return l.bytesAhead() < target
}

// bytesAhead returns the number of prepared bytes that are still unused. l.mu must be held.
func (l *Log) bytesAhead() int64 {
	spares := int64(len(l.segments) - 1 - l.tailIndex)
	return l.tail().capacity - l.tailEnd + spares*l.o.SegmentBytes
}

// mustHaveSegment reports whether another segment is required now, rather than merely as a
// precaution. l.mu must be held.
func (l *Log) mustHaveSegment() bool { return l.wantBytes > 0 || l.bytesAhead() < l.o.SegmentBytes/2 }

// addSegment creates a segment of the given size and adds it to the log. Running out of disk space
// or file descriptors is not an error: addSegment records the condition, and a later call tries
// again.
func (l *Log) addSegment(number uint64, size int64) (worked bool, err error) {
	var s *segment
	if err = l.checkSpare(size); err == nil {
		s, err = createSegment(l.o.FS, l.o.Dir, number, size, l.o.Clock())
	}
	if err == nil {
		l.bypassCache(s.f)
	}
	full := syserr.Is(err, syserr.NoSpace) || syserr.Is(err, syserr.OutOfDescriptors)
	if err != nil && !full {
		return false, fmt.Errorf("prepare log: %w", err)
	}
	l.mu.Lock()
	// If the segment was only a precaution, stop preparing ahead without reporting a full disk.
	if full && !l.mustHaveSegment() {
		l.diskIsTight = true
		l.mu.Unlock()
		return false, nil
	}
	changed := l.noSpace != full
	l.noSpace = full
	if !full {
		l.wantBytes = 0
		l.wantMore = false
		l.diskIsTight = false
		l.segments = append(l.segments, s)
	}
	l.mu.Unlock()
	switch {
	case changed && full:
		l.o.Logger.Warn("no space for another log segment: unless a snapshot frees space, writes will be "+
			"rejected when the current segment is full",
			"segmentBytes", size, "error", err)
		if l.o.OnNoSpace != nil {
			l.o.OnNoSpace()
		}
	case changed:
		l.o.Logger.Info("disk space is available for the log again")
	}
	return !full, nil
}

// bypassCache enables direct I/O for a segment file under policy Always (see docs/design/log.md).
// That policy syncs every write immediately, so the page cache would only waste CPU time and
// memory. The other policies use the cache because their writes must not wait for the disk.
func (l *Log) bypassCache(f vfs.File) {
	if l.o.Policy == Always {
		f.BypassCache()
	}
}

// checkSpare returns an error if creating a segment of the given size would leave less than
// Options.SpareBytes free on the disk.
func (l *Log) checkSpare(size int64) error {
	if l.o.SpareBytes == nil {
		return nil
	}
	l.mu.Lock()
	appended := int64(l.recordBytes)
	l.mu.Unlock()
	spare := l.o.SpareBytes(appended)
	free, err := l.o.FS.Free(l.o.Dir)
	if err == nil && free < uint64(size+spare) && l.o.FreeDiskSpace != nil {
		l.o.FreeDiskSpace(size + spare - int64(free))
		free, err = l.o.FS.Free(l.o.Dir)
	}
	if err != nil || free >= uint64(size+spare) {
		// If the free space is unknown, go ahead. Creating the segment will fail if it does not
		// fit.
		return nil
	}
	return fmt.Errorf("%d bytes are free, but %d are reserved for snapshots: %w", free, spare, syscall.ENOSPC)
}

// zeroingHelps reports whether zeroing ahead makes the log faster. Zeroing saves one file system
// journal commit per sync, but causes every byte to be written twice, which is a net loss for large
// batches. l.mu must be held.
func (l *Log) zeroingHelps() bool { return l.o.Policy == Always && l.batchBytes <= zeroBatchMax }

// wantsZeros reports whether the zeroed space ahead of the tail has dropped below half of its
// target. l.mu must be held.
func (l *Log) wantsZeros() bool {
	if !l.zeroingHelps() {
		return false
	}
	next, ahead := l.nextZeros()
	return next.seg != nil && ahead*2 < l.zeroTarget()
}

// zeroTarget returns how many bytes to keep zeroed ahead of the tail. The target grows with the
// number of bytes written since Open, so that a mostly idle node does little extra writing. l.mu
// must be held.
func (l *Log) zeroTarget() int64 {
	return max(zeroAheadMin, min(l.bytesSinceOpen, l.o.SegmentBytes))
}

// nextZeros returns the next range to overwrite with zeros, if any, and the number of bytes already
// zeroed ahead of the tail. l.mu must be held.
func (l *Log) nextZeros() (next zeroRange, ahead int64) {
	from := l.tailEnd
	for _, s := range l.segments[l.tailIndex:] {
		// Start at the first 4 KiB block (the size of a header) that holds no records and has not
		// been zeroed yet.
		start := max(s.zeroed, alignUp(from, headerBytes))
		ahead += max(0, min(start, s.capacity)-from)
		if start < s.capacity {
			return zeroRange{seg: s, from: start, to: min(start+zeroChunkBytes, s.capacity)}, ahead
		}
		// Segments after the tail are empty, so their unused space begins right after the header.
		from = headerBytes
	}
	return zeroRange{}, ahead
}

// zeroAhead overwrites the next range with zeros, unless enough space ahead of the tail is already
// zeroed.
func (l *Log) zeroAhead() (worked bool, err error) {
	l.mu.Lock()
	next, ahead := l.nextZeros()
	needed := l.zeroingHelps() && !l.closing && next.seg != nil && ahead < l.zeroTarget()
	if needed {
		// Prevent the segment from being truncated for as long as it is open here.
		l.zeroing = zeroRange{seg: next.seg}
		defer l.endZeroing()
	}
	l.mu.Unlock()
	if !needed {
		return false, nil
	}
	// Open a separate file descriptor. The operating system reports a failed write-back only once
	// per descriptor. If the descriptor were shared, the sync below could consume an error that the
	// writer needs to see, and the writer would then acknowledge lost data.
	f, err := l.o.FS.OpenReadWrite(next.seg.name)
	if syserr.Is(err, syserr.OutOfDescriptors) || isNotExist(err) {
		// Zeroing is optional, and the next write wakes this goroutine to try again. If the file was
		// deleted, exiting would also destroy the data in memory, from which the owner can replace it.
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("write zeros ahead in the log: %w", err)
	}
	l.bypassCache(f)
	l.mu.Lock()
	// Recompute the range, because the tail may have moved while mu was released and zeros must
	// never overwrite records.
	current, _ := l.nextZeros()
	if current.seg != next.seg {
		l.mu.Unlock()
		return true, f.Close()
	}
	next = current
	l.zeroing = next
	l.mu.Unlock()
	err = writeZeros(f, next.from, next.to, l.zeros)
	l.mu.Lock()
	next.seg.zeroed = next.to
	// The zeros are written, so let writers proceed.
	l.zeroing = zeroRange{seg: next.seg}
	l.zeroed.Broadcast()
	l.mu.Unlock()
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return false, fmt.Errorf("write zeros ahead in the log: %w", err)
	}
	return true, nil
}

func (l *Log) endZeroing() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.zeroing = zeroRange{}
}
