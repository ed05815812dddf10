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

// BusyLog refuses writes, as a node with a full queue does.
type BusyLog struct {
	dataset.Submitter
	After    atomic.Int32 // the number of writes that it accepts first
	Refusals atomic.Int32 // the number of writes that it then refuses
}

// InjectBusyLog puts a BusyLog between the engine and the node. Call it before the first connection.
func (h *Harness) InjectBusyLog() *BusyLog {
	log := &BusyLog{Submitter: h.Engine.Submitter}
	h.Engine.Submitter = log
	return log
}

// Submit implements dataset.Submitter.
func (l *BusyLog) Submit(p *partition.Partition, now int64, entry []byte, sink partition.Waiter) (uint64, error) {
	if l.After.Add(-1) < 0 && l.Refusals.Add(-1) >= 0 {
		return 0, wal.ErrBusy
	}
	return l.Submitter.Submit(p, now, entry, sink)
}

// Clock is a clock that tests move by hand.
type Clock struct {
	mu  sync.Mutex
	now time.Time
}

// StartUnix is the Unix time at which a Clock starts.
const StartUnix = 1_700_000_000

// NewClock returns a Clock at StartUnix.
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

// StallingDisk is a disk whose syncs wait for release, once stalled.
type StallingDisk struct {
	mem     *vfs.Mem
	mu      sync.Mutex
	stalled chan struct{} // nil: running
}

// NewStallingDisk returns an empty disk in memory.
func NewStallingDisk() *StallingDisk { return &StallingDisk{mem: vfs.NewMem()} }

// FS returns the file system on the disk.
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

// Stall holds every sync until release is called.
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
