package raftgroup

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// logWriter appends the records of a Host to the log, in order, and tells the host when they are durable.
type logWriter struct {
	host  *Host
	o     *Options
	log   Log
	disk  DiskMonitor
	pause func(time.Duration) error // waits in the middle of an iteration; an error ends the iteration

	bytes    int64           // size of the records that were appended since the last batch
	unsynced []unsyncedBatch // oldest first
	stalled  bool

	// appended is the position of the last records, or a later one. reported is the position in the last call
	// of Loop.Durable, which alone uses it.
	appended atomic.Uint64
	reported uint64

	// The state for a full disk: see full_disk.go.
	backlog   []backlogged // oldest first
	freeBytes int64        // bytes that certainly fit into the log
	claimed   int64        // the part of freeBytes for the entries that were accepted in this iteration
	reserve   int64        // see LogReserve
	full      bool

	recs  []*wal.Record // reused memory
	sizes []int         // reused memory
}

// unsyncedBatch is a batch of records that the log contains up to pos, and that is not known to be durable.
type unsyncedBatch struct {
	pos, number uint64
	since       int64 // ms
	bytes       int64 // size of the records
}

const (
	// appendBytes is the approximate maximum size of the records in one append to the log.
	appendBytes = 1 << 20
	// recordOverhead is the approximate overhead of a record in the log.
	recordOverhead = 32
	// overheadPerMessage is the approximate size of the hard state and the commit record that
	// follow the entries of a message.
	overheadPerMessage = 96
	// stallTimeoutMs is how long records may wait for the disk before the node transfers its
	// leaderships. Otherwise a leader with a hanging disk would continue to send heartbeats, and
	// its groups would be blocked.
	stallTimeoutMs = 2000
	// slowDiskBytesPerMs is how much more time the disk has for large records.
	slowDiskBytesPerMs = 8 << 10
)

// StallTimeout is how long a disk may not answer before DiskMonitor.Stalled is called.
const StallTimeout = stallTimeoutMs * time.Millisecond

// NowMs returns the time of Options.Clock in ms. It is safe for concurrent use.
func (w *logWriter) NowMs() int64 { return w.o.Clock().Milliseconds() }

// write appends a batch of records. Records without space go to the backlog. again means that the host has
// more to do at once.
func (w *logWriter) write(recs []wal.Record, number uint64, sync bool) (again bool, err error) {
	if len(w.backlog) == 0 {
		done, pos, err := w.append(recs)
		if err == nil {
			return w.recorded(pos, number, sync)
		}
		if !errors.Is(err, wal.ErrNoSpace) {
			return false, err
		}
		recs = recs[done:]
	}
	w.backlog = append(w.backlog, backlogged{slices.Clone(recs), number, sync})
	return false, nil
}

// recorded adds a batch that the log contains up to pos.
func (w *logWriter) recorded(pos, number uint64, sync bool) (again bool, err error) {
	if w.o.Policy == wal.Always {
		w.log.Kick()
		w.unsynced = append(w.unsynced, unsyncedBatch{pos, number, w.NowMs(), w.bytes})
		w.bytes = 0
		return false, nil
	}
	if err := w.persist(pos, sync); err != nil {
		return false, err
	}
	w.host.Persisted(number)
	return true, nil
}

// Record appends the node's own records: all of them, or none with wal.ErrNoSpace. Call it only on the
// loop.
func (w *logWriter) Record(recs ...wal.Record) error {
	if len(w.backlog) > 0 { // they must not overtake it
		return wal.ErrNoSpace
	}
	_, _, err := w.append(recs)
	return err
}

// reportDurable reports newly durable records to the host. It returns whether there were any.
func (w *logWriter) reportDurable() bool {
	upTo := w.log.DurablePos()
	n := 0
	for n < len(w.unsynced) && w.unsynced[n].pos <= upTo {
		n++
	}
	if n > 0 {
		w.host.Persisted(w.unsynced[n-1].number)
		w.unsynced = append(w.unsynced[:0], w.unsynced[n:]...)
	}
	return n > 0
}

// checkStall detects that the disk hangs, and that it answers again.
func (w *logWriter) checkStall() {
	stalled := len(w.unsynced) > 0 &&
		w.NowMs()-w.unsynced[0].since > stallTimeoutMs+w.unsynced[0].bytes/slowDiskBytesPerMs
	if stalled != w.stalled {
		w.stalled = stalled
		w.disk.Stalled(stalled)
	}
}

// persist makes records as durable as the policy requires (the policy is not always). If sync is true, the
// records are synced with every policy: see Effects.
func (w *logWriter) persist(pos uint64, sync bool) error {
	if sync {
		return w.log.Sync(context.Background()) // returns at the latest when the log is closed
	}
	return w.log.Flush(pos)
}

// append appends records in order, and waits while the log is busy. done is the number of appended records.
// It is smaller than len(recs) if the log has no space.
func (w *logWriter) append(recs []wal.Record) (done int, pos uint64, err error) {
	limit := int(w.batchBytes())
	for done < len(recs) {
		w.recs = w.recs[:0]
		size := 0
		for i := range recs[done:] {
			size += len(recs[done+i].Payload) + recordOverhead
			if i > 0 && size > limit {
				break
			}
			w.recs = append(w.recs, &recs[done+i])
		}
		if pos, err = w.appendSome(); err != nil {
			return done, 0, err
		}
		w.bytes += int64(size)
		done += len(w.recs)
	}
	return done, pos, nil
}

// batchBytes returns the approximate maximum size of the records in one append. A batch must fit
// into one segment, and should be much smaller, because it may leave the end of the segment before
// it unused.
func (w *logWriter) batchBytes() int64 {
	if w.o.SegmentBytes > 0 {
		return min(appendBytes, w.o.SegmentBytes/16)
	}
	return appendBytes
}

func (w *logWriter) appendSome() (uint64, error) {
	var pause backoff.Pause
	for {
		w.appended.Store(math.MaxUint64) // the records may be durable before their position is known here
		pos, err := w.log.AppendReserved(w.recs...)
		w.appended.Store(w.log.AppendedPos())
		if !errors.Is(err, wal.ErrBusy) {
			return pos, err
		}
		if err := w.log.Flush(w.log.AppendedPos()); err != nil {
			return 0, err
		}
		if err := w.pause(pause.Next(busyPauses)); err != nil {
			return 0, err
		}
	}
}

// busyPauses are those between two attempts to append to a busy log. Read only.
var busyPauses = backoff.Bounds{First: time.Millisecond, Last: 250 * time.Millisecond}
