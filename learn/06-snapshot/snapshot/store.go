package snapshot

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/05-log/durable"
)

// Store adds snapshots to the store from step 5.
type Store struct {
	fs      vfs.FS
	path    string // path of the snapshot file
	every   uint64 // number of writes between snapshots
	table   *table.Table
	durable *durable.Store

	// mu blocks writes during a snapshot, so that the table's contents and the index are consistent
	// with each other.
	mu sync.Mutex
}

// Open recovers or creates the store in dir. The every parameter sets the number of writes between
// snapshots.
func Open(fs vfs.FS, dir string, every uint64) (*Store, error) {
	if every == 0 {
		return nil, errors.New("the number of writes between snapshots must be at least 1")
	}
	s := &Store{fs: fs, path: filepath.Join(dir, "snapshot"), every: every, table: table.New()}

	// To recover, load the snapshot if there is one, and then replay the writes that follow it.
	index, err := load(fs, s.path, s.table)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", s.path, err)
	}
	s.durable, err = durable.Open(fs, dir, s.table, index)
	if err != nil {
		return nil, err
	}
	log.Printf("recovered %d writes from the snapshot, and %d from the log", index, s.durable.Index()-index)
	return s, nil
}

// Do executes a request. A write that triggers a snapshot waits for the snapshot to finish. Reads
// are never blocked by a snapshot.
func (s *Store) Do(request protocol.Request) protocol.Reply {
	if request.Op == protocol.Get {
		return s.durable.Do(request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.durable.Do(request)
	if index := s.durable.Index(); reply.Executed() && index%s.every == 0 {
		if err := s.save(index); err != nil {
			// The write is already safe in the log, so the reply is still correct. A failed
			// snapshot only means that the log keeps growing.
			log.Printf("snapshot after write %d: %v", index, err)
		}
	}
	return reply
}

// save writes a snapshot, and truncates the log only after that has succeeded. The caller must hold
// mu.
func (s *Store) save(index uint64) error {
	content, err := encode(s.table.Copy(), index)
	if err != nil {
		return err
	}
	if err := replaceFile(s.fs, s.path, content); err != nil {
		return err
	}
	removed, err := s.durable.Truncate(index)
	if err != nil {
		return err
	}
	log.Printf("snapshot after write %d: %d bytes; log files removed: %d", index, len(content), removed)
	return nil
}

// Close closes the log.
func (s *Store) Close() error {
	return s.durable.Close()
}
