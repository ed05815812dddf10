package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// snapshotCheckEvery is the interval at which the snapshotter checks the size of the log.
const snapshotCheckEvery = time.Second

// snapshotRetryAfter is the pause after a failed snapshot, because the disk may be full.
const snapshotRetryAfter = 30 * time.Second

// noSpaceRetryAfter is the pause after snapshots that did not free enough space for the log.
const noSpaceRetryAfter = 5 * time.Second

// ErrSnapshotCancelled is the result of a snapshot after CancelSnapshot.
var ErrSnapshotCancelled = errors.New("the snapshot was cancelled")

// snapshotter writes snapshots of all groups and truncates the log, when the log has grown, when
// the disk is full, or on request.
type snapshotter struct {
	files   *snapshotFiles
	memory  *store.Memory
	logger  *slog.Logger
	request chan struct{}
	ctx     context.Context
	cancel  context.CancelFunc
	// roundCtx ends with ctx, or when the present round is cancelled. Only the snapshotter's goroutine uses it.
	roundCtx context.Context

	erase func(context.Context) (bytes int64, err error) // see erase.go

	// For wantsBase. The newest snapshots had all writes at unchangedAt.
	unchangedAt, filledGapAt time.Time
	roundTook                time.Duration

	mu          sync.Mutex
	status      stats.Snapshot     // guarded by mu
	waiters     []chan error       // guarded by mu; notified when the present round ends
	queued      []chan error       // guarded by mu; notified when the next round ends
	cancelRound context.CancelFunc // guarded by mu; nil between rounds
	wantsErase  bool               // guarded by mu; the next round erases
	closed      bool               // guarded by mu
	truncator   *truncator         // used first by Load, then only by the snapshotter's goroutine
}

func (s *snapshotter) init(n *Node) {
	o := &n.opts
	s.truncator = newTruncator((*truncatorAdapter)(n), truncationOptions{
		Keep: o.SnapshotKeep, LogBytes: o.SnapshotLogBytes,
		RetryMs: snapshotRetryAfter.Milliseconds(), NoSpaceMs: noSpaceRetryAfter.Milliseconds(),
	})
	s.files = n.files
	s.files.imageBytes = s.imageBytes
	s.erase = n.erase
	s.memory = n.memory
	s.logger = n.logger
	s.request = make(chan struct{}, 1)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.roundCtx = s.ctx
}

// StartSnapshot requests a snapshot of every partition and returns at once. The channel gets the result of
// a round that started after the call.
func (n *Node) StartSnapshot() (<-chan error, error) { return n.startRound(false) }

// StartErase is StartSnapshot for a round that also removes deleted values from all files: see erase.go.
func (n *Node) StartErase() (<-chan error, error) { return n.startRound(true) }

func (n *Node) startRound(erases bool) (<-chan error, error) {
	if n.dir == nil {
		return nil, ErrNotPersistent
	}
	s := &n.snapshots
	done := make(chan error, 1)
	s.mu.Lock()
	closed := s.closed
	if !closed {
		s.queued = append(s.queued, done)
		s.wantsErase = s.wantsErase || erases
	}
	s.mu.Unlock()
	if closed {
		return nil, nodeapi.ErrClosed
	}
	timeutil.Signal(s.request)
	return done, nil
}

// Snapshot writes a snapshot of every partition and waits until it is complete.
func (n *Node) Snapshot(ctx context.Context) error {
	done, err := n.StartSnapshot()
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// CancelSnapshot ends the present round of snapshots, and fails the requests for the next one. It reports
// whether there were any. Complete snapshots stay. If the log is long, a round starts again after
// snapshotRetryAfter.
func (n *Node) CancelSnapshot() bool {
	s := &n.snapshots
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.cancelRound != nil || len(s.queued) > 0
	if s.cancelRound != nil {
		s.cancelRound()
	}
	for _, w := range s.queued {
		w <- ErrSnapshotCancelled
	}
	s.queued = nil
	if s.wantsErase {
		s.wantsErase = false
		s.status.EraseFailed = true
	}
	select {
	case <-s.request:
	default:
	}
	return found
}

// SnapshotStatus returns the present state of the snapshotter and its last results.
func (n *Node) SnapshotStatus() stats.Snapshot {
	n.snapshots.mu.Lock()
	defer n.snapshots.mu.Unlock()
	status := n.snapshots.status
	// A requested round counts as running, even if it has not started yet.
	status.Running = status.Running || len(n.snapshots.queued) > 0
	status.Erasing = status.Erasing || n.snapshots.wantsErase
	return status
}

// run is the snapshotter's goroutine. It ends when stop is closed.
func (s *snapshotter) run(stop <-chan struct{}) {
	tick := time.NewTicker(snapshotCheckEvery)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-s.request:
		case <-tick.C:
			if !s.truncator.Due(s.nowMs(), s.memory.Data(), s.disk()) && !s.wantsBase() {
				continue
			}
		}
		err := s.round()
		if err != nil && s.ctx.Err() == nil && err != ErrSnapshotCancelled {
			s.logger.Error("snapshot failed; no data is lost, because the log is kept", "err", err)
		}
		if s.truncator.Ended(s.nowMs(), err, s.disk()) {
			s.requestRound()
		}
	}
}

func (s *snapshotter) nowMs() int64 { return s.files.opts.Clock().UnixMilli() }

// disk returns the state of the disk for the truncator.
func (s *snapshotter) disk() diskSpace {
	f := s.files
	return diskSpace{LogFull: s.logHasNoSpace(), Free: func() (uint64, error) { return f.fs.Free(f.dir.SnapshotDir()) }}
}

func (s *snapshotter) begin() (erases bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiters, s.queued = append(s.waiters, s.queued...), nil
	s.status.Running, s.status.Progress = true, 0
	s.status.Erasing, s.wantsErase = s.wantsErase, false
	s.roundCtx, s.cancelRound = context.WithCancel(s.ctx)
	return s.status.Erasing
}

func (s *snapshotter) finish(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.Erasing {
		s.status.EraseFailed = err != nil
	}
	s.status.Running, s.status.Erasing = false, false
	s.cancelRound()
	s.roundCtx, s.cancelRound = s.ctx, nil
	for _, w := range s.waiters {
		w <- err
	}
	s.waiters = nil
}

// close fails all present and future waiters. The snapshotter's goroutine must not be running.
func (s *snapshotter) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.begin()
	s.finish(nodeapi.ErrClosed)
}

// round writes a snapshot of every partition that has changed since its last one. Then it deletes the part of
// the log before these snapshots.
func (s *snapshotter) round() (err error) {
	began := s.files.opts.Clock()
	erases := s.begin()
	var bytes int64
	defer func() {
		if err != nil && s.ctx.Err() != nil {
			err = nodeapi.ErrClosed
		} else if err != nil && s.roundCtx.Err() != nil {
			err = ErrSnapshotCancelled
		}
		s.mu.Lock()
		st := &s.status
		switch {
		case err == nil:
			now := s.files.opts.Clock()
			st.Written = st.Written + 1
			st.LastError = ""
			st.LastBytes = bytes
			s.unchangedAt, s.roundTook = began, now.Sub(began)
			st.LastOK, st.LastDurationSeconds = now, max(now.Sub(began), 0).Seconds()
		case !errors.Is(err, nodeapi.ErrClosed) && err != ErrSnapshotCancelled:
			st.Failed, st.LastError = st.Failed+1, err.Error()
		}
		s.mu.Unlock()
		s.finish(err)
	}()
	if erases {
		bytes, err = s.erase(s.roundCtx)
	} else {
		bytes, err = s.truncator.Round()
	}
	return err
}

// checkSpace returns wal.ErrNoSpace if the files of values could take the space that snapshots need.
func (s *snapshotter) checkSpace(ctx context.Context, values []*sideload.Value) error {
	fits := func() bool {
		need := s.reservedBytes(int64(s.files.log.Stats().RecordBytes))
		for _, v := range values {
			need += v.Held.MaxBytes()
		}
		free, err := s.disk().Free()
		return err != nil || free >= uint64(need)
	}
	if fits() {
		return nil
	}
	if err := s.files.sideloaded.Flush(ctx); err != nil || fits() { // files are smaller than their reservations
		return err
	}
	s.requestRound()
	return wal.ErrNoSpace
}

// openSideloaded configures package sideload for the data directory.
func (s *snapshotter) openSideloaded() {
	f := s.files
	f.sideloaded.Options = sideload.Options{
		FS: f.fs, Dir: f.dir.SideloadDir(), Written: s.truncator.Sideloaded,
		Write: func() snapshot.WriteOptions {
			return snapshot.WriteOptions{Pacer: f.pacer, DutyCycle: snapshot.NewDutyCycle(time.Now), Now: f.opts.Clock}
		},
	}
}

// writeSideloaded is the goroutine that writes the files of sideloaded values. It ends with the node.
func (s *snapshotter) writeSideloaded() {
	var retry <-chan time.Time
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.files.sideloaded.Due:
		case <-retry:
		}
		if err := s.files.sideloaded.Flush(s.ctx); err != nil && s.ctx.Err() == nil {
			s.logger.Error(
				"a renamed or copied collection is not in its file yet; no data is lost, because the log is kept",
				"err", err)
			retry = time.After(noSpaceRetryAfter)
		}
	}
}
