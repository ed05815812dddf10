// Package durable is step 5 of the course. It implements a table that survives a crash.
//
// Every write is appended to a write-ahead log before it is applied to the table. After a crash,
// the log's records are replayed in order. Each record holds a request, encoded as in step 1, and
// an index, which is 1 for the first write, 2 for the second, and so on.
//
// The log files are managed by VegaDB's wal package, which adds checksums and discards a final
// record that a crash left incomplete. All file access goes through vfs.FS, so that tests can
// simulate a power failure.
package durable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
)

const (
	// The log is a sequence of files of this size, called segments. Step 6 removes old segments.
	segmentBytes = 256 << 10
	// VegaDB stores many types of records, for many tables (groups), in a single log. We need only
	// one type and one group.
	recordType = 1
	group      = 0
)

// Store is a table backed by a log.
type Store struct {
	table   *table.Table
	log     *wal.Log
	dirLock io.Closer

	// mu is held for the duration of a write, so that writes reach the log and the table in the
	// same order.
	mu    sync.Mutex
	index uint64 // guarded by mu; index of the last record in the log
}

// Open opens or creates the log in dir, and replays it into t. It skips the writes up to and
// including index, which t must already contain. Until step 6, the table is always empty and index
// is 0.
func Open(fs vfs.FS, dir string, t *table.Table, index uint64) (*Store, error) {
	if err := vfs.MkdirAllSync(fs, dir); err != nil {
		return nil, err
	}
	// Two processes in one directory would overwrite each other's records. The operating system
	// releases the lock when the process exits, even if it crashes.
	dirLock, err := fs.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return nil, err
	}
	s := &Store{table: t, dirLock: dirLock, index: index}
	options := wal.Options{FS: fs, Dir: filepath.Join(dir, "log"), SegmentBytes: segmentBytes}
	s.log, err = wal.Open(options, s.replay)
	if err != nil {
		return nil, errors.Join(err, dirLock.Close())
	}
	return s, nil
}

// replay applies a record that Open found in the log.
func (s *Store) replay(record wal.Record) error {
	if record.Index <= s.index {
		return nil // The table already contains this write.
	}
	if record.Index != s.index+1 {
		// A store that is missing some of its data would return wrong results, so it is safer not
		// to start at all.
		return fmt.Errorf("writes %d to %d are missing", s.index+1, record.Index-1)
	}
	request, err := protocol.DecodeRequest(record.Payload)
	if err != nil {
		return fmt.Errorf("record %d: %w", record.Index, err)
	}
	s.table.Do(request)
	s.index = record.Index
	return nil
}

// Do executes a request. Reads do not touch the disk, and do not wait for a concurrent write's
// fsync.
func (s *Store) Do(request protocol.Request) protocol.Reply {
	if err := request.Check(); err != nil {
		return protocol.Failure(protocol.Invalid, err) // If logged, it would make every recovery fail.
	}
	if request.Op == protocol.Get {
		return s.table.Do(request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(request)
}

// write executes a Put or a Delete. If the reply is OK, the write will survive a power failure. The
// caller must hold mu.
func (s *Store) write(request protocol.Request) protocol.Reply {
	if err := s.appendRecord(request); err != nil {
		return protocol.Failure(protocol.Refused, err) // The log is unchanged. The disk may be full.
	}
	// So far, the record is only in memory. Sync writes it out and waits until it is on disk
	// (fsync).
	if err := s.log.Sync(context.Background()); err != nil {
		// The record may or may not be on disk, and only a restart will tell. From now on, the log
		// rejects all records.
		return protocol.Failure(protocol.Unknown, err)
	}
	// Update the table last. Otherwise, a reader could see a value that a power failure then rolls
	// back.
	return s.table.Do(request)
}

// appendRecord assigns the next index to a request and adds it to the log's in-memory queue. If it
// returns an error, nothing was added. The caller must hold mu.
func (s *Store) appendRecord(request protocol.Request) error {
	record := wal.Record{Group: group, Type: recordType, Index: s.index + 1, Payload: request.Encode()}
	_, err := s.log.Append(&record)
	for errors.Is(err, wal.ErrBusy) { // The log is still creating its next segment.
		time.Sleep(time.Millisecond)
		_, err = s.log.Append(&record)
	}
	if err != nil {
		return err
	}
	s.index = record.Index
	return nil
}

// Index returns the index of the last write.
func (s *Store) Index() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index
}

// Truncate removes the full segments that contain no writes after index, and returns how many it
// removed. The caller must have made those writes durable elsewhere, as step 6 does.
func (s *Store) Truncate(index uint64) (removed int, err error) {
	s.log.SetLowWatermark(group, index)
	return s.log.Truncate()
}

// Close closes the log. Durability does not depend on it, since a crash would not lose any
// acknowledged writes either.
func (s *Store) Close() error {
	return errors.Join(s.log.Close(), s.dirLock.Close())
}
