// Package durable is step 5: a table that survives a crash.
//
// Every write is appended to a write-ahead log before it changes the table. After a crash, the log's records
// are executed again, in their order. A record is a request in the encoding of step 1, with an index: 1 for
// the first write, 2 for the second, and so on.
//
// The files are those of the product's package wal. It adds checksums, and removes a last record that a crash
// has left incomplete. All files are reached through vfs.FS, so that a test can cut the power.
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
	// The log is a row of files of this size, called segments. Step 6 removes the old ones.
	segmentBytes = 256 << 10
	// The product keeps records of many types, and of many tables (groups), in one log. We have one of each.
	recordType = 1
	group      = 0
)

// Store is a table with a log.
type Store struct {
	table   *table.Table
	log     *wal.Log
	dirLock io.Closer

	// mu is held during a whole write, so that the log and the table get the writes in the same order.
	mu    sync.Mutex
	index uint64 // guarded by mu; of the last record in the log
}

// Open opens or creates the log in dir, and replays it into t. The table already contains the writes up to
// index. Until step 6, the table is empty and index is 0.
func Open(fs vfs.FS, dir string, t *table.Table, index uint64) (*Store, error) {
	if err := vfs.MkdirAllSync(fs, dir); err != nil {
		return nil, err
	}
	// Two processes would overwrite each other's records. The lock ends with the process, even after a crash.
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

// replay executes a record that Open has found in the log.
func (s *Store) replay(record wal.Record) error {
	if record.Index <= s.index {
		return nil // The table has this write already.
	}
	if record.Index != s.index+1 {
		// A store that starts without some of its data would give wrong answers. It is better not to start.
		return fmt.Errorf("the writes %d to %d are missing", s.index+1, record.Index-1)
	}
	request, err := protocol.DecodeRequest(record.Payload)
	if err != nil {
		return fmt.Errorf("record %d: %w", record.Index, err)
	}
	s.table.Do(request)
	s.index = record.Index
	return nil
}

// Do executes a request. A read needs no disk, and does not wait for the fsync of a write.
func (s *Store) Do(request protocol.Request) protocol.Reply {
	if err := request.Check(); err != nil {
		return protocol.Failure(protocol.Invalid, err) // In the log, it would stop every later start.
	}
	if request.Op == protocol.Get {
		return s.table.Do(request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(request)
}

// write executes a Put or a Delete. If the reply is OK, the write survives a power cut. The caller holds mu.
func (s *Store) write(request protocol.Request) protocol.Reply {
	if err := s.appendRecord(request); err != nil {
		return protocol.Failure(protocol.Refused, err) // For example, the disk is full. The log is unchanged.
	}
	// So far, the record is only in memory. Sync writes it, and waits until the disk has stored it (fsync).
	if err := s.log.Sync(context.Background()); err != nil {
		// The record may be on the disk or not: the next start will show. The log refuses all further records.
		return protocol.Failure(protocol.Unknown, err)
	}
	// The table comes last. Otherwise a reader could see a value that a power cut then takes back.
	return s.table.Do(request)
}

// appendRecord adds a request to the log's queue, with the next index. After an error, nothing was added.
// The caller holds mu.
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

// Truncate removes the full segments that have no write after index, and returns their number. These writes
// must be durable somewhere else: see step 6.
func (s *Store) Truncate(index uint64) (removed int, err error) {
	s.log.SetLowWatermark(group, index)
	return s.log.Truncate()
}

// Close closes the log. No write depends on it: a crash would lose nothing either.
func (s *Store) Close() error {
	return errors.Join(s.log.Close(), s.dirLock.Close())
}
