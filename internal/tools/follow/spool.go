package follow

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A spool buffers the data that has been received from the source (the Redis server being migrated)
// but not yet sent to VegaDB. The source disconnects a replica that reads too slowly, so writing to
// the spool never waits for the reader. Up to memoryBytes are buffered in memory, and the rest
// overflows to a temporary file.
type spool struct {
	mu                sync.Mutex
	memory            [][]byte // precedes the data in file
	size              int      // bytes in memory
	file              *os.File // nil until first needed
	readOff, writeOff int64    // next offsets in file
	err               error    // the error that stopped the writer

	exhausted bool // Read has returned an error; used only by the reader

	arrived chan struct{} // signaled on new data or when the writer stops
}

const memoryBytes = 32 << 20

func newSpool() *spool { return &spool{arrived: make(chan struct{}, 1)} }

// write appends p to the spool and takes ownership of it. The caller must not modify p afterward.
func (s *spool) write(p []byte) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer timeutil.Signal(s.arrived)
	// To preserve order, use memory only while the file holds no unread data.
	if s.writeOff == s.readOff && s.size < memoryBytes {
		s.memory = append(s.memory, p)
		s.size += len(p)
		return nil
	}
	if s.file == nil {
		s.file, err = os.CreateTemp("", "vega-follow-*.tmp")
		if err != nil {
			return err
		}
		// Unlink the file immediately. On systems where that fails, close removes it.
		_ = os.Remove(s.file.Name())
	}
	n, err := s.file.WriteAt(p, s.writeOff)
	s.writeOff += int64(n)
	return err
}

// end makes Read return err once all buffered data has been consumed.
func (s *spool) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	timeutil.Signal(s.arrived)
}

// readWithin reads into p, waiting up to wait for data to arrive. On timeout it returns 0 and a nil
// error.
func (s *spool) readWithin(p []byte, wait time.Duration) (n int, err error) {
	if n, err = s.take(p); n > 0 || err != nil || wait == 0 {
		return n, err
	}
	select {
	case <-s.arrived:
	case <-time.After(wait):
	}
	return s.take(p)
}

// take moves buffered data into p without blocking. It truncates the file once all of it has been
// read.
func (s *spool) take(p []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(s.memory) > 0:
		n = copy(p, s.memory[0])
		s.memory[0] = s.memory[0][n:]
		if len(s.memory[0]) == 0 {
			s.memory = s.memory[1:]
		}
		s.size -= n
		return n, nil
	case s.readOff < s.writeOff:
		n, err = s.file.ReadAt(p[:min(int64(len(p)), s.writeOff-s.readOff)], s.readOff)
		s.readOff += int64(n)
		if s.readOff == s.writeOff {
			s.readOff = 0
			s.writeOff = 0
			err = errors.Join(err, s.file.Truncate(0))
		}
		return n, err
	}
	return 0, s.err
}

// Read implements io.Reader.
func (s *spool) Read(p []byte) (int, error) {
	for {
		if n, err := s.readWithin(p, time.Second); n > 0 || err != nil {
			s.exhausted = err != nil
			return n, err
		}
	}
}

func (s *spool) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name()) // usually already unlinked
		s.file = nil
	}
	s.memory = nil
	s.err = io.ErrClosedPipe
}

// fill copies from in to the spool until a read or write fails.
func (s *spool) fill(in io.Reader) {
	const blockSize = 256 << 10
	block := make([]byte, blockSize)
	for {
		if len(block) < blockSize/8 {
			block = make([]byte, blockSize)
		}
		n, err := in.Read(block)
		if n > 0 {
			err = errors.Join(s.write(block[:n:n]), err)
			block = block[n:]
		}
		if err != nil {
			s.end(err)
			return
		}
	}
}
