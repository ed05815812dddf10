package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// The files of a backup. At the backup's moment, each partition gets an image (store.TableView), which takes
// microseconds. An image needs memory for each key that changes before it is read. So a node with a disk
// writes all images to temporary files at once, and does not wait for the client. A node without a disk
// writes a file when the client asks for it.

// backupFile is a snapshot file that is open for a backup.
type backupFile interface {
	io.ReaderAt
	io.Closer
}

// backupPart is one partition of a backup.
type backupPart struct {
	view   *partition.BackupView
	ctx    context.Context // ends with close
	cancel context.CancelFunc

	start   sync.Once     // writes the file, or closes the image unread
	written chan struct{} // closed when the following fields are set
	info    nodeapi.BackupInfo
	err     error

	reported atomic.Bool // a client has got err

	mu   longlock.Mutex // held during a read
	file backupFile     // guarded by mu; nil after an error or close
}

// newPart takes over a view.
func (b *backups) newPart(view *partition.BackupView) *backupPart {
	part := &backupPart{view: view, written: make(chan struct{})}
	part.ctx, part.cancel = context.WithCancel(b.ctx)
	return part
}

// writeSoon writes the file of a part in the background, after those of earlier calls.
func (b *backups) writeSoon(part *backupPart) {
	if b.files.dir == nil {
		return
	}
	// The writes that the barrier has stopped get the processor and the disk first.
	const delay = 10 * time.Millisecond
	time.AfterFunc(delay, func() { // part.close waits for the write, or prevents it
		b.writing.Lock()
		defer b.writing.Unlock()
		b.writeOnce(part)
	})
}

// awaitFile writes the file of a part, unless that has begun, and waits for it.
func (b *backups) awaitFile(ctx context.Context, part *backupPart) error {
	select {
	case <-part.written:
		return part.result()
	default:
	}
	if b.files.dir == nil && !b.inMemory.claim(part) {
		b.open.CloseIdle(b.files.opts.Clock()) // for the next attempt
		return ErrBackupBusy
	}
	go b.writeOnce(part)
	select {
	case <-part.written:
		return part.result()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// result returns the error of a written part. The image is gone after a failed write, so the client
// gets its cause only once. A resumed backup then begins again at a new moment.
func (part *backupPart) result() error {
	if part.err != nil && part.reported.Swap(true) {
		return ErrBackupGone
	}
	return part.err
}

func (b *backups) writeOnce(part *backupPart) {
	part.start.Do(func() {
		defer close(part.written)
		defer part.view.Close()
		part.err = b.write(part)
		if part.ctx.Err() != nil {
			part.err = ErrBackupGone
		}
	})
}

func (b *backups) write(part *backupPart) error {
	f, m := b.files, part.view.Meta
	m.Partitions, m.Cluster = uint32(f.opts.Partitions), b.clusterID
	use := func(file io.ReadCloser, size int64, entries uint64) {
		part.mu.Lock()
		defer part.mu.Unlock()
		part.file = file.(backupFile)
		part.info = nodeapi.BackupInfo{Partition: part.view.Partition, Size: size, Index: m.Index, Entries: entries,
			Timeline: uint32(part.view.Timeline)}
	}
	fs, dir := f.fs, "/"
	options := snapshot.WriteOptions{Now: f.opts.Clock}
	if f.dir == nil {
		memory := vfs.NewMem() // freed together with the file
		memory.SetLimit(backupMemory)
		fs = memory
	} else {
		dir = f.dir.SnapshotDir()
		options.Pacer, options.DutyCycle = f.pacer, snapshot.NewDutyCycle(time.Now)
		if newest := f.newest(part.view.Partition); servesAsBackup(newest, m.Index) {
			path := filepath.Join(dir, snapshot.FileName(m.Group, newest))
			if file, size, found, err := snapshot.OpenForSend(fs, path); err == nil { // or it was just pruned
				m.Index = found.Index
				use(file, size, found.Entries)
				return nil
			}
		}
		if err := f.log.Sync(part.ctx); err != nil { // a power cut must not undo a write that a backup has
			return err
		}
	}
	f.makeRoomFor(f.partitions[part.view.Partition])
	file, info, err := snapshot.WriteForSend(part.ctx, fs, dir, m, part.view, options)
	switch {
	case f.dir == nil && errors.Is(err, syscall.ENOSPC):
		return ErrBackupMemory
	case err != nil:
		return fmt.Errorf("write partition %d for a backup: %w", part.view.Partition, err)
	}
	use(file, info.Bytes, info.Entries)
	return nil
}

// servesAsBackup reports whether the newest snapshot of a partition has its state at a log index.
func servesAsBackup(newest, index uint64) bool {
	return newest != 0 && (newest == index || mutant.On(mutant.StaleBackup))
}

// readAt reads from the written file.
func (part *backupPart) readAt(buf []byte, off int64) (int, error) {
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.file == nil {
		return 0, ErrBackupGone
	}
	read, err := part.file.ReadAt(buf, off)
	if read < len(buf) {
		return 0, fmt.Errorf("read the backup of partition %d at offset %d: %w", part.view.Partition, off, err)
	}
	return read, nil // also at the end of the file
}

// close frees the image and the file. It interrupts the writing, and waits for that.
func (part *backupPart) close() {
	part.cancel()
	part.start.Do(func() {
		part.view.Close()
		part.err = ErrBackupGone
		close(part.written)
	})
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.file != nil {
		_ = part.file.Close() // no write can be lost, and the next start removes a temporary file
		part.file = nil
	}
}

// backupParts are the partitions of one backup on this node.
type backupParts struct {
	mu  sync.Mutex
	all map[int]*backupPart // guarded by mu
}

func (s *backupParts) add(part *backupPart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[int]*backupPart{}
	}
	s.all[part.view.Partition] = part
}

func (s *backupParts) get(partition int) *backupPart {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[partition]
}

func (s *backupParts) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all) == 0
}

// remove closes one part.
func (s *backupParts) remove(partition int) {
	s.mu.Lock()
	part := s.all[partition]
	delete(s.all, partition)
	s.mu.Unlock()
	if part != nil {
		part.close()
	}
}

// Close closes all parts.
func (s *backupParts) Close() error {
	s.mu.Lock()
	all := s.all
	s.all = nil
	s.mu.Unlock()
	for _, part := range all {
		part.close()
	}
	return nil
}

// filesInMemory limits the files that a node without a disk has at one time.
type filesInMemory struct {
	mu    sync.Mutex
	parts [maxBackupsInMemory]*backupPart // guarded by mu
}

// claim reports whether there is room for the file of a part. It keeps the room until the part is closed.
func (f *filesInMemory) claim(part *backupPart) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.parts[:], part) {
		return true
	}
	free := slices.IndexFunc(f.parts[:], func(other *backupPart) bool { return other == nil || other.ctx.Err() != nil })
	if free >= 0 {
		f.parts[free] = part
	}
	return free >= 0
}
