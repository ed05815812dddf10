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

// Store is the store of step 5, with snapshots.
type Store struct {
	fs      vfs.FS
	path    string // of the snapshot
	every   uint64 // writes between two snapshots
	table   *table.Table
	durable *durable.Store

	// mu stops writes during a snapshot, so that the table and the index belong to the same instant.
	mu sync.Mutex
}

// Open recovers the store in dir, or creates it. The store saves a snapshot after every so many writes.
func Open(fs vfs.FS, dir string, every uint64) (*Store, error) {
	if every == 0 {
		return nil, errors.New("there must be at least one write between two snapshots")
	}
	s := &Store{fs: fs, path: filepath.Join(dir, "snapshot"), every: every, table: table.New()}

	// Recovery: first the snapshot, if there is one. Then the writes after it.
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

// Do executes a request. Now and then, a write also waits for a snapshot. Reads go on meanwhile.
func (s *Store) Do(request protocol.Request) protocol.Reply {
	if request.Op == protocol.Get {
		return s.durable.Do(request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.durable.Do(request)
	if index := s.durable.Index(); reply.Executed() && index%s.every == 0 {
		if err := s.save(index); err != nil {
			// The write is safe in the log, so its reply stays true. The log only gets longer.
			log.Printf("snapshot after write %d: %v", index, err)
		}
	}
	return reply
}

// save writes a snapshot, and only then truncates the log. The caller holds mu.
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
