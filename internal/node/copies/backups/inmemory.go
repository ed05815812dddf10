package backups

import (
	"context"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// This file supports backups on a node without a disk. Such a node encodes each partition's
// snapshot file in memory, from where the client reads it.

const (
	// maxMemoryFileBytes is the maximum size of one partition's backup file on a node without a
	// disk.
	maxMemoryFileBytes = 128 << 20
	chunkBytes         = 64 << 10
)

// ErrTooLargeForMemory is returned by a node without a disk if a partition's file would exceed
// maxMemoryFileBytes or would not fit in the container's free memory. The error value is shared and
// must not be modified.
var ErrTooLargeForMemory = wire.NewError(wire.Unsupported,
	wire.InMemoryNodeText+" cannot copy such a large partition: use vega-client dump --live")

// writeInMemory encodes entries as a snapshot file in memory and returns a reader for it. It is the
// equivalent of Disk.OpenForBackup for a node without a disk. The file may use only a share of the
// free memory, because up to maxBackupsInMemory files can exist at a time.
func (m *Manager) writeInMemory(
	ctx context.Context, meta snapshot.Meta, entries snapshot.Source,
) (io.ReadCloser, snapshot.Info, error) {
	budget := m.Partitions.Memory.Budget()
	// Available still counts closed files as used until the next garbage collection, so use
	// Headroom as a lower bound.
	share := max(budget.Available(), budget.Headroom()) / (maxBackupsInMemory + 1)
	file := &memoryFile{budget: budget, limit: min(maxMemoryFileBytes, share)}
	info, err := snapshot.Encode(ctx, file, meta, entries)
	if err != nil {
		return nil, info, err
	}
	return memoryReader{io.NewSectionReader(file, 0, file.size)}, info, nil
}

// memoryFile is an append-only file in memory. It grows in fixed-size chunks, which avoids the
// extra memory that reallocating a single slice would need.
type memoryFile struct {
	budget      *footprint.Budget
	chunks      []*[chunkBytes]byte
	size, limit int64
}

// Write implements io.Writer.
func (f *memoryFile) Write(p []byte) (n int, err error) {
	if f.size+int64(len(p)) > f.limit {
		return 0, ErrTooLargeForMemory
	}
	// The limit was computed when the file was created, and other consumers may have used up the
	// memory since then.
	if f.budget.Level() == footprint.Exhausted {
		return 0, snapshot.ErrNoMemory
	}
	for n < len(p) {
		if f.size%chunkBytes == 0 {
			f.chunks = append(f.chunks, new([chunkBytes]byte))
		}
		copied := copy(f.chunkFrom(f.size), p[n:])
		n += copied
		f.size += int64(copied)
	}
	return n, nil
}

// ReadAt implements io.ReaderAt. The requested range must be within the file.
func (f *memoryFile) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		n += copy(p[n:], f.chunkFrom(off+int64(n)))
	}
	return n, nil
}

// chunkFrom returns the bytes from file offset off to the end of the chunk that contains it.
func (f *memoryFile) chunkFrom(off int64) []byte { return f.chunks[off/chunkBytes][off%chunkBytes:] }

// memoryReader adapts a memoryFile to the backupFile interface.
type memoryReader struct{ *io.SectionReader }

// Close does nothing, because the garbage collector frees the memory.
func (memoryReader) Close() error { return nil }
