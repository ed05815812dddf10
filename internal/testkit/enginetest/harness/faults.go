package harness

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file contains fakes with which engine tests provoke conditions that are otherwise hard to
// time: a write-ahead log that is busy, a clock under the test's control, and a disk whose syncs
// hang.

// BusyLog is a dataset.Submitter that rejects writes with wal.ErrBusy, as a node does when its log
// queue is full. It accepts the first After writes, rejects the next Rejections writes, and accepts
// all later ones.
type BusyLog struct {
	dataset.Submitter
	After      atomic.Int32 // number of writes to accept first
	Rejections atomic.Int32 // number of writes to reject after that
}

// InjectBusyLog inserts a BusyLog between the engine and the node. It must be called before the
// first connection is opened.
func (h *Harness) InjectBusyLog() *BusyLog {
	log := &BusyLog{Submitter: h.Engine.Submitter}
	h.Engine.Submitter = log
	return log
}

// SubmitPart implements dataset.Submitter.
func (l *BusyLog) SubmitPart(now int64, part *partition.Part) (uint64, error) {
	// Count down After first. Because && short-circuits, Rejections starts counting down only when
	// After is used up.
	if l.After.Add(-1) < 0 && l.Rejections.Add(-1) >= 0 {
		return 0, wal.ErrBusy
	}
	return l.Submitter.SubmitPart(now, part)
}

// SubmitRun implements dataset.Submitter. It leaves every write to SubmitPart.
func (*BusyLog) SubmitRun(int64, *partition.Run) (executed int, pos uint64) { return 0, 0 }

// Clock is a fake clock that moves only when the test advances it.
type Clock struct {
	mu  sync.Mutex
	now time.Time
}

// StartUnix is the Unix time at which a Clock starts.
const StartUnix = 1_700_000_000

// NewClock returns a Clock set to StartUnix.
func NewClock() *Clock { return &Clock{now: time.Unix(StartUnix, 0)} }

// Now returns the current time.
func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// Advance moves the clock forward.
func (c *Clock) Advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

// StallingDisk is an in-memory disk whose syncs can be blocked; see Stall.
type StallingDisk struct {
	mem     *vfs.Mem
	mu      sync.Mutex
	stalled chan struct{} // nil unless stalled; closed on release
}

// NewStallingDisk returns an empty StallingDisk.
func NewStallingDisk() *StallingDisk { return &StallingDisk{mem: vfs.NewMem()} }

// FS returns the disk's file system.
func (d *StallingDisk) FS() vfs.FS {
	return vfs.Inject(d.mem, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			d.mu.Lock()
			stalled := d.stalled
			d.mu.Unlock()
			if stalled != nil {
				<-stalled
			}
		}
		return nil
	})
}

// Stall blocks every sync until release is called.
func (d *StallingDisk) Stall() (release func()) {
	stalled := make(chan struct{})
	d.mu.Lock()
	d.stalled = stalled
	d.mu.Unlock()
	return sync.OnceFunc(func() {
		d.mu.Lock()
		d.stalled = nil
		d.mu.Unlock()
		close(stalled)
	})
}
