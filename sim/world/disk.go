//go:build faketime

package world

import (
	"io"
	"math/rand/v2"
	"strconv"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const dataDir = "data"

// unlimited is more than a simulated disk ever holds.
const unlimited = 1 << 40

// disk is the disk of a machine with its page cache.
type disk struct {
	w     *World
	rng   *rand.Rand
	mem   *vfs.Mem
	locks []io.Closer // of the running process
	boots int         // number of power cuts so far

	slow   time.Duration // maximum extra time of a sync
	stall  time.Time     // no sync ends before
	frozen bool          // the stall delays all changes, not only syncs
	fails  vfs.Kind      // the failAt-th operation of this kind from now fails with EIO
	failAt int           // 0: none
	failed bool          // an operation has failed; the process may end
	cutAt  int           // the power is cut at the cutAt-th change from now; 0: never
	cut    func()        // does it

	snapshotted map[int]bool // the groups of which the running process has begun a snapshot

	shortage bool // the process has no descriptors left
	damaged  bool // a file was damaged; the node may refuse to start
}

func newDisk(w *World, number int) *disk {
	d := &disk{w: w, mem: vfs.NewMem(), rng: w.cfg.stream(streamDisk + uint64(number)<<32)}
	d.fill(false)
	return d
}

// The sizes of disks with featureRetention. The first has no space for the whole change log of a run. It
// can also become too small for the data, so it belongs to the fault kindFull.
const (
	tightDisk = 768 << 10
	largeDisk = 16 << 20
)

// diskBytes returns the size of each disk.
func (w *World) diskBytes() int64 {
	switch {
	case !w.cfg.uses(featureRetention):
		return unlimited
	case w.has(kindFull) && !w.faultsEnded:
		return tightDisk
	}
	return largeDisk
}

// use returns the disk for a new process.
func (d *disk) use() vfs.FS {
	d.failed = false
	d.shortage = false
	d.snapshotted = map[int]bool{}
	return process{vfs.Inject(d.mem, d.before), d}
}

// process is the disk as one process sees it. Its locks end with the process.
type process struct {
	vfs.FS
	d *disk
}

func (p process) Lock(name string) (io.Closer, error) {
	lock, err := p.FS.Lock(name)
	if err == nil {
		p.d.locks = append(p.d.locks, lock)
	}
	return lock, err
}

func (p process) CacheID(string) string { return strconv.Itoa(p.d.boots) }

func (d *disk) unlock() {
	for _, lock := range d.locks {
		lock.Close()
	}
	d.locks = nil
}

// leave is called when the process has ended. What it has written stays in the page cache.
func (d *disk) leave() {
	d.unlock()
	if d.failed { // the kernel drops pages that it could not write
		d.cutPower()
	}
}

// cutPower loses what was not synced.
func (d *disk) cutPower() {
	d.unlock()
	if d.w.mayForget(d) {
		d.mem = d.mem.CutPower(oldRand(d.rng.Int64()))
	}
	d.boots++
	d.cutAt = 0
}

// before runs before each operation.
func (d *disk) before(op vfs.Op) error {
	switch op.Kind {
	case vfs.OpCreate, vfs.OpOpen, vfs.OpList, vfs.OpSyncDir: // these need a descriptor
		if d.shortage {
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
	if d.failAt > 0 && op.Kind == d.fails {
		d.failAt--
		if d.failAt == 0 {
			d.failed = true
			d.w.countFault("disk error")
			return syscall.EIO
		}
	}
	if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
		d.sync()
	}
	return nil
}

// sync takes the time of a sync.
func (d *disk) sync() {
	time.Sleep(100*time.Microsecond + upTo(d.rng, 900*time.Microsecond+d.slow))
	d.awaitEndOfStall()
}

func (d *disk) awaitEndOfStall() {
	for left := time.Until(d.stall); left > 0; left = time.Until(d.stall) {
		time.Sleep(min(left, 10*time.Millisecond)) // a stall can be ended early
	}
}

// hang blocks all syncs until end is called. A frozen disk blocks all other changes, too.
func (d *disk) hang(frozen bool) (end func()) {
	d.stall = time.Now().Add(time.Hour)
	d.frozen = frozen
	return d.heal
}

// fill fills the disk, or frees the space again.
func (d *disk) fill(full bool) {
	limit := d.w.diskBytes()
	if full {
		limit = d.mem.Used()
	}
	d.mem.SetLimit(limit)
}

// heal ends all faults.
func (d *disk) heal() {
	d.slow = 0
	d.frozen = false
	d.stall = time.Time{}
	d.failAt = 0
	d.cutAt = 0
	d.fill(false)
}
