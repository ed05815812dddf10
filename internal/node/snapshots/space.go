package snapshots

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file reserves disk space for snapshots.
//
// The log grows until it is truncated, and truncation requires a round of new snapshots, one for
// each group that has changed. The log must therefore leave enough free space for them. If it
// filled the disk completely, it could never shrink again. Reserving the space with a placeholder
// file would also protect it from other programs, but the file would have to be as large as the
// data. See docs/design/log.md.
//
// The file also handles the space for sideloaded values, which are large collections that are
// stored in their own files instead of the log (see package sideload).

// snapshotSizes holds the sizes of the snapshots on disk, as of the last truncation.
type snapshotSizes struct {
	newest atomic.Int64 // total size of each group's newest snapshot
	all    atomic.Int64 // total size of all snapshots
}

// record updates the sizes from infos, which must be ordered by group, with each group's newest
// snapshot first.
func (s *snapshotSizes) record(infos []snapshot.Info) {
	var newest, all int64
	for i := range infos {
		all += infos[i].Bytes
		if i == 0 || infos[i-1].Group != infos[i].Group {
			newest += infos[i].Bytes
		}
	}
	s.newest.Store(newest)
	s.all.Store(all)
}

// logGrowth measures how much the log has grown since the last successful round.
type logGrowth struct {
	// mark is the log's RecordBytes at the start of that round, so everything before it is covered
	// by snapshots. After startup, it is the negated size of the replayed records, which makes
	// those records count as growth.
	mark       atomic.Int64
	sideloaded atomic.Int64 // size of the sideloaded files written since then, counted as log growth
}

// bytes returns the growth, given that recordBytes have been appended to the log since it was
// opened.
func (g *logGrowth) bytes(recordBytes int64) int64 {
	return recordBytes - g.mark.Load() + g.sideloaded.Load()
}

func (g *logGrowth) addSideloaded(bytes int64) { g.sideloaded.Add(bytes) }

// ReservedBytesAt returns how much disk space the log must leave free, given that recordBytes have
// been appended to it since it was opened.
//
// The reservation covers StoreOptions.Keep snapshots of every partition, because the log cannot be
// truncated until all of them exist. It includes an extra eighth of a round, because each new
// snapshot is written before the oldest one is removed. For example, if Keep is 2 and a round takes
// 8 GB, the reservation is about 17 GB before the first round, 9 GB after it, and 1 GB from then
// on.
//
// The log may call ReservedBytesAt before Begin.
func (s *Store) ReservedBytesAt(recordBytes int64) int64 {
	const minBytes = 64 << 10
	round := s.roundBytes(recordBytes)
	// Snapshots that are already on disk count toward the Keep rounds.
	return max(0, int64(s.Keep)*round-s.sizes.all.Load()) + round/8 + minBytes + s.Sideloaded.Reserved()
}

// ReservedBytes returns ReservedBytesAt for the log's current size.
func (s *Store) ReservedBytes() int64 { return s.ReservedBytesAt(s.recordBytes()) }

// DiskBytes returns the total size of the snapshots, as of the last truncation of the log.
func (s *Store) DiskBytes() int64 { return s.sizes.all.Load() }

func (s *Store) recordBytes() int64 { return int64(s.log.Stats().RecordBytes) }

// roundBytes returns an upper bound on the size of one round of snapshots. A round cannot exceed
// the uncompressed size of the data in memory, nor the size of the previous round plus everything
// written since.
func (s *Store) roundBytes(recordBytes int64) int64 {
	uncompressed := s.Memory.Data()
	if s.Memory.Compresses() {
		uncompressed *= compression.MaxRatio
	}
	return min(uncompressed, s.sizes.newest.Load()+max(0, s.growth.bytes(recordBytes)))
}

// freeBytes returns the free disk space.
func (s *Store) freeBytes() (uint64, error) { return s.FS.Free(s.path) }

// freeSpaceFor makes the change log delete old files if a snapshot of p would not fit on the disk.
// The space is freed on demand, because keeping it free at all times would shorten the period that
// undo can cover.
func (s *Store) freeSpaceFor(p *partition.Partition) {
	if s.recorder != nil {
		table := p.Table.Stats()
		// Data plus the bytes saved by compression is the table's uncompressed size.
		s.recorder.Expect(min(table.Data+table.Saved, s.roundBytes(s.recordBytes())))
	}
}

// RequestRound asks the Scheduler to start a round, which may free disk space. It does not block.
func (s *Store) RequestRound() { timeutil.Signal(s.roundWanted) }

// CheckSpace returns wal.ErrNoSpace if writing the files for the given sideloaded values could use
// disk space that is reserved for snapshots.
func (s *Store) CheckSpace(ctx context.Context, values []*sideload.Value) error {
	fits := func() bool {
		need := s.ReservedBytes()
		for _, v := range values {
			need += v.Held.MaxBytes()
		}
		free, err := s.freeBytes()
		return err != nil || free >= uint64(need)
	}
	if fits() {
		return nil
	}
	// Writing the pending files may help, because they are smaller than their reservations.
	if err := s.Sideloaded.Flush(ctx); err != nil || fits() {
		return err
	}
	s.RequestRound()
	return wal.ErrNoSpace
}

// WriteSideloaded writes the files for sideloaded values shortly after their entries are appended.
// It runs until ctx is done.
func (s *Store) WriteSideloaded(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.Sideloaded.Due:
		case <-retry:
		}
		if err := s.Sideloaded.Flush(ctx); err != nil && ctx.Err() == nil {
			s.Logger.Error(
				"cannot write the file for a renamed or copied collection; no data is lost because the "+
					"log is retained",
				"err", err)
			retry = time.After(noSpaceRetryAfter)
		}
	}
}
