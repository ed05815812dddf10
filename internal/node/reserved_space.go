package node

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// Reserved disk space. The log grows until it is truncated, and truncation needs new snapshots. So the log
// must leave space for them: if it used the last byte, it could never become shorter again. Reserving the
// space with a file of zeros would also protect it from other programs, but that file would have to be as
// large as the data; see docs/decisions/0019.

// snapshotSizes holds the sizes of the snapshots on disk.
type snapshotSizes struct {
	newest atomic.Int64 // bytes of the newest snapshots of all groups
	all    atomic.Int64 // bytes of all snapshots
}

func (i *snapshotSizes) record(infos []snapshot.Info) {
	var newest, all int64
	for at := range infos {
		all += infos[at].Bytes
		if at == 0 || infos[at-1].Group != infos[at].Group {
			newest += infos[at].Bytes
		}
	}
	i.newest.Store(newest)
	i.all.Store(all)
}

// reservedBytes returns how much disk space the log must leave free. It is the space for as many new snapshots
// of every partition as the node keeps. Only with all of them can the log before them be deleted. A new
// snapshot is written before the oldest one is removed, so one more is always included. appended is the
// number of bytes written to the log since it was opened.
func (s *snapshotter) reservedBytes(appended int64) int64 {
	const minBytes = 64 << 10
	image := s.imageBytes(appended)
	return max(0, int64(s.files.opts.SnapshotKeep)*image-s.files.sizes.all.Load()) +
		image/8 + minBytes + s.files.sideloaded.Reserved()
}

// imageBytes returns how large a round of snapshots can be: as large as the data in memory, and as the
// last round with everything that was written since.
func (s *snapshotter) imageBytes(appended int64) int64 {
	return min(s.memory.Data(), s.files.sizes.newest.Load()+max(0, s.truncator.Grown(appended)))
}

// requestRound starts a round of snapshots, because the log cannot grow on a full disk. A snapshot
// may then allow truncation. It runs on a goroutine of the log.
func (s *snapshotter) requestRound() {
	timeutil.Signal(s.request)
}

// logHasNoSpace reports whether the log cannot grow because the disk is full.
func (s *snapshotter) logHasNoSpace() bool {
	_, _, limited := s.files.log.FreeBytes()
	return limited
}
