//go:build simulated

package world

import (
	"errors"
	"io"
	"math/rand/v2"
	"strconv"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const dataDir = "data"

// unlimited is a size in bytes that no simulated disk ever reaches.
const unlimited = 1 << 40

// disk simulates a machine's disk and page cache. It wraps an in-memory file system, and injects
// delays, errors and power failures into its operations.
type disk struct {
	w     *World
	rng   *rand.Rand
	mem   *vfs.Mem
	open  map[io.Closer]bool // the running process's open files and locks
	boots int                // number of power failures so far

	slow       time.Duration // maximum additional latency of a sync
	lag        time.Duration // constant additional latency of a sync, which heal does not remove
	stallUntil time.Time     // syncs block until this time
	frozen     bool          // whether a stall blocks all modifications, not just syncs
	failKind   vfs.Kind      // the kind of operation that will fail with EIO
	failAt     int           // countdown to the operation that fails; 0 if disabled
	failed     bool          // whether an operation has failed, which allows the process to exit
	cutAt      int           // countdown to the modification that triggers cut; 0 if disabled
	cut        func()        // cuts the machine's power

	snapshotted map[int]bool // groups for which the running process has started a snapshot

	full          bool // whether fill has removed all free space
	noDescriptors bool // whether the process is out of file descriptors
	corrupted     bool // whether a file was corrupted, so that startup may fail
	decayed       bool // whether a redundant file was corrupted, which does not excuse a failed startup
	harmed        bool // whether the disk has ever rejected a write or corrupted a file
}

func newDisk(w *World, number int) *disk {
	d := &disk{w: w, mem: vfs.NewMem(), open: map[io.Closer]bool{}, rng: w.cfg.stream(streamDisk + uint64(number)<<32)}
	d.fill(false)
	return d
}

// These are the disk sizes used with featureRetention. tightDisk is too small for the complete
// change log of a run. Because it can also become too small for the data itself, it is used only in
// runs that include kindFull faults.
const (
	tightDisk = 768 << 10
	largeDisk = 16 << 20
)

// diskBytes returns the current capacity of each disk.
func (w *World) diskBytes() int64 {
	switch {
	case !w.cfg.uses(featureRetention):
		return unlimited
	case w.has(kindFull) && !w.faultsEnded:
		return tightDisk
	}
	return largeDisk
}

// mount returns the file system for a newly started process.
func (d *disk) mount() vfs.FS {
	d.failed = false
	d.noDescriptors = false
	d.snapshotted = map[int]bool{}
	return process{trackedFS{vfs.Inject(d.mem, d.before), d}, d}
}

// process is one process's view of a disk. An operation that Windows would reject fails the run,
// even if the node ignores the error.
type process struct {
	vfs.FS
	d *disk
}

func (p process) Create(name string) (vfs.File, error) { return p.checkOpen(p.FS.Create(name)) }

func (p process) Open(name string) (vfs.File, error) { return p.checkOpen(p.FS.Open(name)) }

func (p process) OpenReadWrite(name string) (vfs.File, error) {
	return p.checkOpen(p.FS.OpenReadWrite(name))
}

func (p process) Remove(name string) error { return p.checkPortable(p.FS.Remove(name)) }

func (p process) Rename(from, to string) error { return p.checkPortable(p.FS.Rename(from, to)) }

func (p process) checkOpen(f vfs.File, err error) (vfs.File, error) { return f, p.checkPortable(err) }

func (p process) checkPortable(err error) error {
	if errors.Is(err, vfs.ErrNotPortable) {
		p.d.w.fail("%v", err)
	}
	return err
}

// trackedFS lists the files and locks that a process opens in disk.open, so that they are closed
// when the process exits. The file system need not be the machine's own.
type trackedFS struct {
	vfs.FS
	d *disk
}

func (t trackedFS) Lock(name string) (io.Closer, error) {
	lock, err := t.FS.Lock(name)
	if err == nil {
		t.d.open[lock] = true
	}
	return lock, err
}

func (t trackedFS) Create(name string) (vfs.File, error) { return t.track(t.FS.Create(name)) }

func (t trackedFS) Open(name string) (vfs.File, error) { return t.track(t.FS.Open(name)) }

func (t trackedFS) OpenReadWrite(name string) (vfs.File, error) {
	return t.track(t.FS.OpenReadWrite(name))
}

func (t trackedFS) track(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	t.d.open[f] = true
	return trackedFile{f, t.d}, nil
}

// trackedFile is a file that is listed in disk.open until it is closed.
type trackedFile struct {
	vfs.File
	d *disk
}

func (f trackedFile) Close() error {
	delete(f.d.open, f.File)
	return f.File.Close()
}

// CacheID identifies the contents of the page cache. It changes with every power failure.
func (p process) CacheID(string) string { return strconv.Itoa(p.d.boots) }

func (d *disk) closeFiles() {
	for f := range d.open {
		f.Close()
	}
	clear(d.open)
}

// processExited is called when the process has exited. Data that the process wrote without syncing
// normally survives in the page cache.
func (d *disk) processExited() {
	d.closeFiles()
	if d.failed { // the kernel discards pages that it failed to write
		d.cutPower()
	}
}

// cutPower simulates a power failure, in which unsynced data may be lost.
func (d *disk) cutPower() {
	d.closeFiles()
	if d.w.mayDiscard(d) {
		d.mem = d.mem.CutPower(oldRand(d.rng.Int64()))
	}
	d.boots++
	d.cutAt = 0
}

// before is called before each file system operation, and injects the faults that are currently
// active.
func (d *disk) before(op vfs.Op) error {
	switch op.Kind {
	case vfs.OpCreate, vfs.OpOpen, vfs.OpList, vfs.OpSyncDir: // these operations need a file descriptor
		if d.noDescriptors {
			d.harmed = true
			return syscall.EMFILE
		}
	}
	if !op.Kind.Changes() {
		return nil
	}
	if d.frozen {
		d.awaitEndOfStall()
	}
	if op.Kind == vfs.OpCreate {
		d.delayFirstSnapshot(op.Name)
	}
	if d.cutAt > 0 {
		d.cutAt--
		if d.cutAt == 0 {
			d.cut()
		}
	}
	if d.failAt > 0 && op.Kind == d.failKind {
		d.failAt--
		if d.failAt == 0 {
			d.failed = true
			d.harmed = true
			d.w.countFault("disk error")
			return syscall.EIO
		}
	}
	if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
		d.sync()
	}
	return nil
}

// sync sleeps for the simulated duration of an fsync.
func (d *disk) sync() {
	time.Sleep(100*time.Microsecond + d.lag + upTo(d.rng, 900*time.Microsecond+d.slow))
	d.awaitEndOfStall()
}

func (d *disk) awaitEndOfStall() {
	for left := time.Until(d.stallUntil); left > 0; left = time.Until(d.stallUntil) {
		time.Sleep(min(left, 10*time.Millisecond)) // poll, because a stall can be ended early
	}
}

// hang blocks all syncs until end is called. If frozen is true, it blocks all other modifications
// as well.
func (d *disk) hang(frozen bool) (end func()) {
	d.stallUntil = time.Now().Add(time.Hour)
	d.frozen = frozen
	return d.heal
}

// delay adds lag to every sync until end is called.
func (d *disk) delay(lag time.Duration) (end func()) {
	d.lag = lag
	return func() { d.lag = 0 }
}

// fill removes all free space from the disk if full is true, and restores its normal capacity
// otherwise.
func (d *disk) fill(full bool) {
	limit := d.w.diskBytes()
	if full {
		limit = d.mem.Used()
	}
	d.full = full
	d.harmed = d.harmed || full || limit == tightDisk
	d.mem.SetLimit(limit)
}

// heal removes all faults from the disk.
func (d *disk) heal() {
	d.slow = 0
	d.frozen = false
	d.stallUntil = time.Time{}
	d.failAt = 0
	d.cutAt = 0
	d.fill(false)
}
