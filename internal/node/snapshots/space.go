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

// Reserved disk space. The log grows until it is truncated, and truncation needs new snapshots. So the log
// must leave space for them: if it used the last byte, it could never become shorter again. Reserving the
// space with a file of zeros would also protect it from other programs, but that file would have to be as
// large as the data; see docs/decisions/0019.

// snapshotSizes holds the sizes of the snapshots on disk, as of the last truncation.
type snapshotSizes struct {
	newest atomic.Int64 // bytes of the newest snapshots of all groups
	all    atomic.Int64 // bytes of all snapshots
}

func (s *snapshotSizes) record(infos []snapshot.Info) {
	var newest, all int64
	for at := range infos {
		all += infos[at].Bytes
		if at == 0 || infos[at-1].Group != infos[at].Group {
			newest += infos[at].Bytes
		}
	}
	s.newest.Store(newest)
	s.all.Store(all)
}

// logGrowth measures by how much the log has grown since the last successful round of snapshots.
type logGrowth struct {
	// mark is the log's RecordBytes at the start of that round: snapshots contain everything before it. After a
	// start of the node it is negative, by the size of the replayed records.
	mark       atomic.Int64
	sideloaded atomic.Int64 // bytes of the sideloaded files since then, which count as a part of the log
}

// bytes returns the growth if the log has taken recordBytes since it was opened.
func (g *logGrowth) bytes(recordBytes int64) int64 {
	return recordBytes - g.mark.Load() + g.sideloaded.Load()
}

func (g *logGrowth) addSideloaded(bytes int64) { g.sideloaded.Add(bytes) }

// ReservedBytesAt returns how much disk space the log must leave free when it has taken recordBytes since it was
// opened. That is the space for as many new snapshots of every partition as the node keeps, because only with all
// of them can the log before them be deleted. A new snapshot is written before the oldest one is removed, so an
// eighth of a round is added. The log may call ReservedBytesAt before Begin.
func (s *Store) ReservedBytesAt(recordBytes int64) int64 {
	const minBytes = 64 << 10
	round := s.roundBytes(recordBytes)
	return max(0, int64(s.Keep)*round-s.sizes.all.Load()) + round/8 + minBytes + s.Sideloaded.Reserved()
}

// ReservedBytes is ReservedBytesAt for the current size of the log.
func (s *Store) ReservedBytes() int64 { return s.ReservedBytesAt(s.recordBytes()) }

func (s *Store) recordBytes() int64 { return int64(s.log.Stats().RecordBytes) }

// roundBytes returns how large a round of snapshots can be. It is at most as large as the data in memory without
// compression, and at most as large as the last round with everything that was written since.
func (s *Store) roundBytes(recordBytes int64) int64 {
	plain := s.Memory.Data()
	if s.Memory.Compresses() {
		plain *= compression.MaxRatio
	}
	return min(plain, s.sizes.newest.Load()+max(0, s.growth.bytes(recordBytes)))
}

// freeBytes returns the free space of the disk.
func (s *Store) freeBytes() (uint64, error) { return s.FS.Free(s.path) }

// freeSpaceFor lets the change log delete old files if the disk has no space for a snapshot of p. Keeping that
// space free all the time would shorten the period that undo can reach.
func (s *Store) freeSpaceFor(p *partition.Partition) {
	if s.recorder != nil {
		table := p.Table.Stats()
		s.recorder.Expect(min(table.Data+table.Saved, s.roundBytes(s.recordBytes())))
	}
}

// RequestRound asks the Scheduler for a round of snapshots, which may free disk space. It does not block.
func (s *Store) RequestRound() { timeutil.Signal(s.roundWanted) }

// CheckSpace returns wal.ErrNoSpace if the files of sideloaded values could take the space that snapshots need.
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
	if err := s.Sideloaded.Flush(ctx); err != nil || fits() { // files are smaller than their reservations
		return err
	}
	s.RequestRound()
	return wal.ErrNoSpace
}

// WriteSideloaded writes the files of sideloaded values soon after their entries, until ctx ends.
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
				"a renamed or copied collection is not in its file yet; no data is lost, because the log is kept",
				"err", err)
			retry = time.After(noSpaceRetryAfter)
		}
	}
}
