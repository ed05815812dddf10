package snapshot

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// spillTimeout limits how long a hung disk can block writers to the table.
const spillTimeout = 300 * time.Millisecond

var errSpillStalled = errors.New("an earlier write to the spill file has not finished")

// spillFile implements store.Spill with a temporary file, which is created by the first call to
// Put. Each buffer in the file is followed by its CRC-32.
//
// While a snapshot is being written, its view of the table must preserve the old value of every key
// that clients overwrite. When memory is short, the view moves (spills) those values to this file.
type spillFile struct {
	open    func() (vfs.File, error)
	end     atomic.Int64
	stalled atomic.Int32 // number of writes that timed out but are still running
	writing sync.WaitGroup
}

// NewSpill returns a store.Spill to which a snapshot's view can move old values when memory is
// short. If the process crashes, [Clean] removes the file.
func NewSpill(fs vfs.FS, dir string, m Meta) store.Spill {
	return &spillFile{open: sync.OnceValues(func() (vfs.File, error) {
		path := tempPath(dir, m)
		file, err := fs.Create(path)
		return &transient{file, fs, path}, err
	})}
}

// Put implements store.Spill. It appends buf to the file and returns its offset. The write runs on
// another goroutine, so that Put can give up after spillTimeout. Later calls then fail immediately
// until that write has finished.
func (s *spillFile) Put(buf []byte) (int64, error) {
	if s.stalled.Load() > 0 {
		return 0, errSpillStalled
	}
	record := append(buffers.Get(len(buf)+crc32.Size), buf...) // copy, because the write may outlive buf
	record = binary.LittleEndian.AppendUint32(record, crc32.ChecksumIEEE(buf))
	// Atomically claim a range of the file, so that concurrent calls do not overlap.
	at := s.end.Add(int64(len(record))) - int64(len(record))
	written := make(chan error, 1)
	s.writing.Go(func() {
		file, err := s.open()
		if err == nil {
			_, err = file.WriteAt(record, at)
		}
		buffers.Put(record)
		written <- err
	})
	select {
	case err := <-written:
		return at, err
	case <-time.After(spillTimeout):
		s.stalled.Add(1)
		s.writing.Go(func() {
			<-written
			s.stalled.Add(-1)
		})
		return 0, errSpillStalled
	}
}

// Get implements store.Spill. It fills buf with the data that Put stored at the given offset, and
// verifies the checksum.
func (s *spillFile) Get(buf []byte, at int64) error {
	file, err := s.open()
	if err != nil {
		return err
	}
	var sum [crc32.Size]byte
	if _, err := file.ReadAt(buf, at); err != nil {
		return err
	}
	if n, err := file.ReadAt(sum[:], at+int64(len(buf))); n < len(sum) {
		return err
	}
	if binary.LittleEndian.Uint32(sum[:]) != crc32.ChecksumIEEE(buf) {
		return ErrCorrupt
	}
	return nil
}

// Close implements store.Spill. It waits for outstanding writes and removes the file.
func (s *spillFile) Close() {
	// Nothing was spilled, and calling open would create the file.
	if s.end.Load() == 0 {
		return
	}
	s.writing.Wait()
	if file, err := s.open(); err == nil {
		_ = file.Close() // if this fails, Clean removes the file at startup
	}
}
