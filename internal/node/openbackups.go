package node

import (
	"io"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
)

// Open backups. To back up a partition, a client reads one of its snapshot files, an image, in
// pieces. Meanwhile the node keeps the file open, so that its content stays available even if the
// file is deleted. Invariants:
//
//   - At most as many images as the limit given to Reserve are open or being opened.
//   - A file is closed exactly once, and never during a read.
//   - After Close no image is open, and none can be opened.
//   - An image contains everything that the partition had applied when its backup began.

const (
	// maxBackups is the maximum number of open images on a node; maxBackupsInMemory is the
	// maximum on a node without a disk.
	maxBackups         = 8
	maxBackupsInMemory = 2
	// backupTimeout is how long an image stays open without a read.
	backupTimeout = time.Minute
	// backupIdle is how long an image must be idle before it may be closed to make room for another: its reader
	// has probably stopped.
	backupIdle = 10 * time.Second
)

// staleForBackup reports whether a backup needs a new snapshot. newest is the index of the newest snapshot, and
// applied is the index up to which the partition has applied its log.
func staleForBackup(newest, applied uint64) bool {
	if mutant.On(mutant.StaleBackup) { // bug: a backup uses any existing snapshot
		return newest == 0
	}
	return newest < applied
}

// recentForBackup reports whether an image at index is recent enough for a backup. least is the index that was
// applied when the backup began. An older image is possible if the replica is being replaced meanwhile; the
// node is then no longer the leader.
func recentForBackup(index, minIndex uint64) bool {
	return index >= minIndex || mutant.On(mutant.StaleBackup)
}

// backupFile is an open snapshot file, as returned by snapshot.OpenForSend.
type backupFile interface {
	io.ReaderAt
	io.Closer
}

// backupImage is one open snapshot file.
type backupImage struct {
	nodeapi.BackupInfo
	File  backupFile
	used  time.Time // guarded by openBackups.mu; when the last read ended
	busy  int       // guarded by openBackups.mu; number of reads in progress
	ended bool      // guarded by openBackups.mu; the last read must close the file
}

func (b *backupImage) close() { _ = b.File.Close() } // no write can be lost: the file was only read

// openBackups holds the open images. The zero value is ready to use.
type openBackups struct {
	mu      sync.Mutex
	open    map[uint64]*backupImage // guarded by mu; by token
	opening int                     // guarded by mu; number of images being opened
	working sync.WaitGroup          // images being opened
	closed  bool                    // guarded by mu
}

// Reserve reserves a place for an image that the caller is about to open. If there is no free place, it
// closes the image that has been idle for the longest time.
func (d *openBackups) Reserve(limit int, now time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return ErrClosed
	}
	if len(d.open)+d.opening >= limit {
		var idle *backupImage
		for _, b := range d.open {
			if b.busy == 0 && now.Sub(b.used) > backupIdle && (idle == nil || b.used.Before(idle.used)) {
				idle = b
			}
		}
		if idle == nil {
			return ErrBackupBusy
		}
		delete(d.open, idle.Token)
		idle.close()
	}
	d.opening++
	d.working.Add(1)
	return nil
}

// Add uses the reserved place for b, or frees it if err is not nil. It returns the error.
func (d *openBackups) Add(b *backupImage, err error, now time.Time) error {
	defer d.working.Done()
	d.mu.Lock()
	d.opening--
	if err == nil && d.closed {
		err = ErrClosed
	}
	if err == nil {
		if d.open == nil {
			d.open = map[uint64]*backupImage{}
		}
		b.used = now
		d.open[b.Token] = b
	}
	d.mu.Unlock()
	if err != nil && b != nil {
		b.close()
	}
	return err
}

// Acquire returns an image and keeps it open until Release. It returns nil if the image does not exist.
func (d *openBackups) Acquire(token uint64) *backupImage {
	d.mu.Lock()
	defer d.mu.Unlock()
	b := d.open[token]
	if b != nil {
		b.busy++
	}
	return b
}

// Release ends the use that Take began.
func (d *openBackups) Release(b *backupImage, now time.Time) {
	d.mu.Lock()
	b.busy--
	b.used = now
	last := b.ended && b.busy == 0
	d.mu.Unlock()
	if last {
		b.close()
	}
}

// End closes an image. It does nothing if the image does not exist.
func (d *openBackups) End(token uint64) {
	if b := d.Acquire(token); b != nil {
		d.mu.Lock()
		b.ended = true
		delete(d.open, token)
		d.mu.Unlock()
		d.Release(b, time.Time{})
	}
}

// Expire closes the images that have not been read for a while.
func (d *openBackups) Expire(now time.Time) {
	d.end(func(b *backupImage) bool { return now.Sub(b.used) > backupTimeout }, false)
}

// Close closes all images and prevents new ones. It waits for images that are being opened.
func (d *openBackups) Close() {
	d.end(func(*backupImage) bool { return true }, true)
	d.working.Wait()
}

func (d *openBackups) end(which func(*backupImage) bool, closing bool) {
	var idle []*backupImage
	d.mu.Lock()
	d.closed = d.closed || closing
	for token, b := range d.open {
		if b.busy > 0 && !closing || !which(b) {
			continue
		}
		delete(d.open, token)
		b.ended = true
		if b.busy == 0 {
			idle = append(idle, b)
		}
	}
	d.mu.Unlock()
	for _, b := range idle {
		b.close()
	}
}

// Len returns the number of open images.
func (d *openBackups) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.open)
}
