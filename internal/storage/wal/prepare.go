package wal

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// One goroutine prepares segments in two steps:
//
//  1. All blocks of a segment are allocated before the segment is used. An append is accepted only if there
//     is allocated space. So a full disk can prevent a new segment, but an accepted append cannot fail.
//  2. Under policy Always, blocks some way ahead of the tail are overwritten with zeros. This makes fsync
//     about twice as fast (docs/decisions/0002): the first write to a reserved block must be recorded in the
//     file system's journal, and an overwrite need not. It affects only the speed: the tail may overtake the
//     zeros.

const (
	zeroChunkBytes = 256 << 10
	zeroAheadMin   = 1 << 20  // of zeros kept ahead of the tail; grows with what has been written since Open
	zeroBatchMax   = 64 << 10 // average size of batches above which no zeros are written
	spaceRetry     = 250 * time.Millisecond
)

// zeroRange is a part of a segment that is being overwritten with zeros. seg is nil if there is none.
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

// prepare is the goroutine that keeps segments ready.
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
		if l.lacksSpace() {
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

func (l *Log) lacksSpace() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.noSpace
}

// prepareStep takes the most urgent preparation step and reports whether there may be more to do.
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

// needsSegment reports whether another segment should be prepared. This is so when an append found no space,
// or when the remaining space is less than half a segment (on a busy node: less than the bytes written since
// Open). Requires mu.
func (l *Log) needsSegment() bool {
	if l.closing {
		return false
	}
	most := l.o.aheadBytes
	want := max(l.o.SegmentBytes/2, min(l.sinceOpen, most-l.o.SegmentBytes))
	switch {
	case l.wantMore, l.wantBytes > l.o.SegmentBytes: // no prepared segment is large enough
		return true
	case l.diskIsTight:
		return l.mustHaveSegment()
	case l.wantBytes > 0:
		want = most
	}
	return l.ahead() < want
}

// ahead returns the number of prepared bytes that are still unused. Requires mu.
func (l *Log) ahead() int64 {
	spares := int64(len(l.segments) - 1 - l.tailAt)
	return l.tail().capacity - l.tailEnd + spares*l.o.SegmentBytes
}

// mustHaveSegment reports whether another segment is needed now, not only as a precaution. Requires mu.
func (l *Log) mustHaveSegment() bool { return l.wantBytes > 0 || l.ahead() < l.o.SegmentBytes/2 }

// addSegment prepares a segment of size bytes. A full disk is not an error: addSegment records it, and a later
// call tries again.
func (l *Log) addSegment(number uint64, size int64) (worked bool, err error) {
	var s *segment
	if err = l.spare(size); err == nil {
		s, err = createSegment(l.o.FS, l.o.Dir, number, size, l.o.Clock())
	}
	if err == nil {
		l.bypassCache(s.f)
	}
	full := isNoSpace(err) || vfs.OutOfDescriptors(err)
	if err != nil && !full {
		return false, fmt.Errorf("prepare log: %w", err)
	}
	l.mu.Lock()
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
		l.o.Logger.Warn("no space for another log segment: unless a snapshot frees space, "+
			"writes will be refused when the current one is full",
			"segmentBytes", size, "error", err)
		if l.o.OnNoSpace != nil {
			l.o.OnNoSpace()
		}
	case changed:
		l.o.Logger.Info("there is space for the log again")
	}
	return !full, nil
}

// bypassCache chooses direct I/O for a segment's file under policy Always (docs/decisions/0043).
// Each write is synced immediately then, so the page cache would only cost CPU time and memory. Under
// the other policies, a write must not wait for the disk.
func (l *Log) bypassCache(f vfs.File) {
	if l.o.Policy == Always {
		f.BypassCache()
	}
}

// spare returns an error if a new segment of size bytes would not leave enough of the disk free.
func (l *Log) spare(size int64) error {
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
		// if the free space is unknown, creating the segment will show whether there is enough
		return nil
	}
	return fmt.Errorf("%d bytes are free, %d of which are kept for snapshots: %w", free, spare, syscall.ENOSPC)
}

func isNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// zerosHelp reports whether zeros make the log faster. They save one commit of the file system's
// journal for each sync, and cost a second write of each byte. For large batches that is a loss.
// Requires mu.
func (l *Log) zerosHelp() bool { return l.o.Policy == Always && l.batchBytes <= zeroBatchMax }

// wantsZeros reports whether there are too few zeros ahead of the tail. Requires mu.
func (l *Log) wantsZeros() bool {
	if !l.zerosHelp() {
		return false
	}
	next, ahead := l.nextZeros()
	return next.seg != nil && ahead*2 < l.zeroTarget()
}

// zeroTarget returns how many zeros to keep ahead of the tail: as many bytes as have been written since
// Open, so that a node with few writes prepares little. Requires mu.
func (l *Log) zeroTarget() int64 {
	return max(zeroAheadMin, min(l.sinceOpen, l.o.SegmentBytes))
}

// nextZeros returns the range to overwrite with zeros next, if any, and how many zeros there are ahead of
// the tail. Requires mu.
func (l *Log) nextZeros() (next zeroRange, ahead int64) {
	from := l.tailEnd
	for _, s := range l.segments[l.tailAt:] {
		start := max(s.zeroed, alignUp(from, headerBytes))
		ahead += max(0, min(start, s.capacity)-from)
		if start < s.capacity {
			return zeroRange{seg: s, from: start, to: min(start+zeroChunkBytes, s.capacity)}, ahead
		}
		from = headerBytes
	}
	return zeroRange{}, ahead
}

// zeroAhead overwrites the next range with zeros if there are too few ahead of the tail.
func (l *Log) zeroAhead() (worked bool, err error) {
	l.mu.Lock()
	next, ahead := l.nextZeros()
	wanted := l.zerosHelp() && !l.closing && next.seg != nil && ahead < l.zeroTarget()
	l.mu.Unlock()
	if !wanted {
		return false, nil
	}
	// This uses its own file descriptor. The operating system reports a failed write-back once per
	// descriptor. With a shared descriptor, this sync could receive the report that the writer needs to
	// see, and the writer would acknowledge lost data.
	f, err := l.o.FS.OpenReadWrite(next.seg.name)
	if vfs.OutOfDescriptors(err) {
		return false, nil // the log works without zeros, and the next append asks for them again
	}
	if err != nil {
		return false, fmt.Errorf("write zeros ahead in the log: %w", err)
	}
	l.bypassCache(f)
	l.mu.Lock()
	now, _ := l.nextZeros() // the tail may have moved: zeros must not overwrite records
	if now.seg != next.seg {
		l.mu.Unlock()
		return true, f.Close()
	}
	next = now
	l.zeroing = next
	l.mu.Unlock()
	err = writeZeros(f, next.from, next.to, l.zeros)
	l.mu.Lock()
	next.seg.zeroed = next.to
	// The zeros are written: no writer needs to wait, but the sync is still to come.
	l.zeroing = zeroRange{seg: next.seg}
	l.zeroed.Broadcast()
	l.mu.Unlock()
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	l.mu.Lock()
	l.zeroing = zeroRange{}
	l.mu.Unlock()
	if err != nil {
		return false, fmt.Errorf("write zeros ahead in the log: %w", err)
	}
	return true, nil
}
