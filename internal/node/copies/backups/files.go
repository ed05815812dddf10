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

// backupFile is an open snapshot file that clients read as part of a backup.
type backupFile interface {
	io.ReaderAt
	io.Closer
}

// A backupPart is one partition's share of a backup. It starts as a copy-on-write view of the
// partition, which is then written to a snapshot file and released. A node with a disk writes the
// file in the background right away (see addPart). A node without a disk builds it in memory when
// the client first reads it (see awaitFile).
type backupPart struct {
	view   *partition.BackupView
	ctx    context.Context // canceled by close
	cancel context.CancelFunc

	once    sync.Once     // either writes the file or releases the unread view
	written chan struct{} // closed once info and err are set
	info    nodeapi.BackupInfo
	err     error

	reported atomic.Bool // whether err has been returned to a client

	mu   longlock.Mutex // held during a read
	file backupFile     // guarded by mu; nil after an error or close
}

// addPart adds a part for view to backup and takes ownership of the view. On a node with a disk,
// the part's file is written in the background, after the files of earlier calls.
func (m *Manager) addPart(backup *openBackup, view *partition.BackupView) {
	part := &backupPart{view: view, written: make(chan struct{})}
	part.ctx, part.cancel = context.WithCancel(m.ctx)
	// Let writers cancel the view if memory runs out, even while it is waiting to be written.
	view.AllowCancel()
	if m.Disk != nil {
		// Let the view move the old values that it retains from memory to a temporary file.
		view.SpillTo(m.Disk.NewSpill(view.Meta))
	}
	backup.add(part)
	if m.Disk == nil {
		return
	}
	// Delay the write briefly, so that client writes that were blocked while the backup began can
	// use the CPU and the disk first.
	const delay = 10 * time.Millisecond
	// No other cleanup is needed, because part.close either waits for this write or prevents it.
	time.AfterFunc(delay, func() {
		m.writing.Lock()
		defer m.writing.Unlock()
		m.writeOnce(part)
	})
}

// awaitFile waits until the part's file is written, and starts writing it if necessary. On a node
// without a disk, it returns a wire.Busy error if too many files are already in memory.
func (m *Manager) awaitFile(ctx context.Context, part *backupPart) error {
	select {
	case <-part.written:
		return part.result()
	default:
	}
	if m.Disk == nil && !m.inMemory.claim(part) {
		// Close idle backups, so that the client's retry can succeed.
		m.open.closeIdle(m.Clock(), backupIdle)
		return wire.Errorf(wire.Busy, "a node without a disk can hold only %d backup files at a time; try "+
			"again after one has been read", maxBackupsInMemory)
	}
	go m.writeOnce(part)
	select {
	case <-part.written:
		return part.result()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// result returns the outcome of writing the part. A failed write cannot be retried, because the
// view has been released. The cause is therefore returned only once, and later calls return
// nodeapi.ErrBackupGone, which makes a client that resumes the backup start a new one.
func (part *backupPart) result() error {
	if part.err != nil && part.reported.Swap(true) {
		return nodeapi.ErrBackupGone
	}
	return part.err
}

// writeOnce writes the part's file and releases its view, unless the part has already been written
// or closed.
func (m *Manager) writeOnce(part *backupPart) {
	part.once.Do(func() {
		defer close(part.written)
		defer part.view.Close()
		part.err = m.write(part)
		if part.ctx.Err() != nil {
			part.err = nodeapi.ErrBackupGone
		}
	})
}

// write encodes the part's view as a snapshot file, on disk or in memory, and sets part.file and
// part.info.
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

// readAt fills buf from offset off of the part's file, which must have been written.
func (part *backupPart) readAt(buf []byte, off int64) (int, error) {
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.file == nil {
		return 0, nodeapi.ErrBackupGone
	}
	n, err := part.file.ReadAt(buf, off)
	if n < len(buf) {
		return 0, fmt.Errorf("read the backup of partition %d at offset %d: %w", part.view.Partition, off, err)
	}
	// A full read can return io.EOF at the end of the file, which is not an error here.
	return n, nil
}

// close releases the view and the file. If the file is being written, close interrupts the write
// and waits for it to stop.
func (part *backupPart) close() {
	part.cancel()
	part.once.Do(func() {
		part.view.Close()
		part.err = nodeapi.ErrBackupGone
		close(part.written)
	})
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.file != nil {
		// The error can be ignored: no client write is at stake, and the next startup removes
		// leftover temporary files.
		_ = part.file.Close()
		part.file = nil
	}
}

// filesInMemory limits how many backup files a node without a disk holds at a time.
type filesInMemory struct {
	mu    sync.Mutex
	parts [maxBackupsInMemory]*backupPart // guarded by mu
}

// claim reserves a slot for the part's file and reports whether one was available. The part keeps
// the slot until it is closed.
func (f *filesInMemory) claim(part *backupPart) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.parts[:], part) {
		return true
	}
	// A slot is free if it was never used or if its part has been closed, which cancels the part's
	// context.
	free := slices.IndexFunc(f.parts[:], func(other *backupPart) bool { return other == nil || other.ctx.Err() != nil })
	if free >= 0 {
		f.parts[free] = part
	}
	return free >= 0
}
