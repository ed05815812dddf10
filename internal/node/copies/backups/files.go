package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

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

	start   sync.Once     // writes the file, or closes the view unread
	written chan struct{} // closed when the following fields are set
	info    nodeapi.BackupInfo
	err     error

	reported atomic.Bool // a client has got err

	mu   longlock.Mutex // held during a read
	file backupFile     // guarded by mu; nil after an error or close
}

// addPart adds a part to a backup, and takes over its view. On a node with a disk, the part's file is written in
// the background, after those of earlier calls.
func (m *Manager) addPart(backup *openBackup, view *partition.BackupView) {
	part := &backupPart{view: view, written: make(chan struct{})}
	part.ctx, part.cancel = context.WithCancel(m.ctx)
	view.AllowCancel() // also while it waits for its turn
	if m.Disk != nil {
		view.SpillTo(m.Disk.NewSpill(view.Meta))
	}
	backup.add(part)
	if m.Disk == nil {
		return
	}
	// The writes that the barrier has stopped get the processor and the disk first.
	const delay = 10 * time.Millisecond
	time.AfterFunc(delay, func() { // part.close waits for the write, or prevents it
		m.writing.Lock()
		defer m.writing.Unlock()
		m.writeOnce(part)
	})
}

// awaitFile writes the file of a part, unless that has already started, and waits for it.
func (m *Manager) awaitFile(ctx context.Context, part *backupPart) error {
	select {
	case <-part.written:
		return part.result()
	default:
	}
	if m.Disk == nil && !m.inMemory.claim(part) {
		m.open.closeIdle(m.Clock(), backupIdle) // for the next attempt
		return wire.Errorf(wire.Busy, "a node without a disk keeps only %d files of backups; "+
			"try again when one has been read", maxBackupsInMemory)
	}
	go m.writeOnce(part)
	select {
	case <-part.written:
		return part.result()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// result returns the error of a written part. The view is gone after a failed write, so the client gets its cause
// only once. A resumed backup then starts over at a new moment.
func (part *backupPart) result() error {
	if part.err != nil && part.reported.Swap(true) {
		return nodeapi.ErrBackupGone
	}
	return part.err
}

func (m *Manager) writeOnce(part *backupPart) {
	part.start.Do(func() {
		defer close(part.written)
		defer part.view.Close()
		part.err = m.write(part)
		if part.ctx.Err() != nil {
			part.err = nodeapi.ErrBackupGone
		}
	})
}

func (m *Manager) write(part *backupPart) error {
	view := part.view
	meta := view.Meta
	meta.Partitions = uint32(m.Founding)
	meta.Cluster = m.Cluster
	open := m.writeInMemory
	if m.Disk != nil {
		open = m.Disk.OpenForBackup
	}
	file, info, err := open(part.ctx, meta, view)
	switch {
	case errors.Is(err, ErrTooLargeForMemory):
		return ErrTooLargeForMemory
	case err != nil:
		return fmt.Errorf("write partition %d for a backup: %w", view.Partition, err)
	}
	part.mu.Lock()
	defer part.mu.Unlock()
	part.file = file.(backupFile)
	part.info = nodeapi.BackupInfo{
		Partition: view.Partition,
		Size:      info.Bytes,
		Index:     info.Index,
		Entries:   info.Entries,
		Timeline:  uint32(view.Timeline),
	}
	return nil
}

// readAt reads from the written file.
func (part *backupPart) readAt(buf []byte, off int64) (int, error) {
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.file == nil {
		return 0, nodeapi.ErrBackupGone
	}
	read, err := part.file.ReadAt(buf, off)
	if read < len(buf) {
		return 0, fmt.Errorf("read the backup of partition %d at offset %d: %w", part.view.Partition, off, err)
	}
	return read, nil // also at the end of the file
}

// close frees the view and the file. It interrupts the writing, and waits for that.
func (part *backupPart) close() {
	part.cancel()
	part.start.Do(func() {
		part.view.Close()
		part.err = nodeapi.ErrBackupGone
		close(part.written)
	})
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.file != nil {
		_ = part.file.Close() // no write can be lost, and the next start removes a temporary file
		part.file = nil
	}
}

// filesInMemory limits the files that a node without a disk has at one time.
type filesInMemory struct {
	mu    sync.Mutex
	parts [maxBackupsInMemory]*backupPart // guarded by mu
}

// claim reports whether the part may have a file. It keeps its place until the part is closed.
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
