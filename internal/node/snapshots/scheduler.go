package snapshots

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// ErrCanceled is the result of a round that was aborted by Scheduler.Cancel.
var ErrCanceled = errors.New("the snapshot was canceled")

// SchedulerOptions configure a Scheduler.
type SchedulerOptions struct {
	Cluster  *ClusterParts // nil if the node cannot have peers
	LogBytes int64         // log growth that triggers a round; 0 disables this trigger
	// RetainBytes, if nonzero, overrides the limit on the log that is retained for other replicas.
	// See retain.go.
	RetainBytes int64
	History     time.Duration // retention period of the change log
}

// Scheduler runs rounds, each of which writes snapshots and then truncates the log. A round starts
// on request, when the log has grown enough, when the disk is full, when files are missing, or when
// the change log needs base snapshots. Scheduler implements nodeapi.Snapshots.
type Scheduler struct {
	SchedulerOptions
	store  *Store
	groups *localGroups

	filesMissing atomic.Bool // whether CheckFiles has found files that a round can replace

	// The following fields are accessed only by the goroutine that executes Run.
	backoff           roundBackoff
	unchangedAt       time.Time // when the newest snapshots were last known to be up to date
	filledGapAt       time.Time // start of the last round triggered by a change log gap
	lastRoundDuration time.Duration

	mu          sync.Mutex
	status      stats.Snapshot     // guarded by mu
	queued      []chan error       // guarded by mu; waiters for the result of the next round
	cancelRound context.CancelFunc // guarded by mu; nil between rounds
	// nextMode is the retention mode of the next round. The mode forNobody also erases deleted
	// values. It is guarded by mu.
	nextMode retention
	closed   bool // guarded by mu
}

// NewScheduler returns a Scheduler. Requests are queued until Run is called.
func NewScheduler(files *Store, o SchedulerOptions) *Scheduler {
	s := &Scheduler{
		SchedulerOptions: o,
		store:            files,
		groups:           &localGroups{store: files, cluster: o.Cluster},
		backoff:          roundBackoff{keep: files.Keep, freeBytes: files.freeBytes},
	}
	if o.Cluster != nil {
		o.Cluster.Network.HandleCall(peers.CallForget, s.handleForget)
	}
	return s
}

// truncator returns a truncator that uses the given retention mode. It must not be called before
// Store.Begin.
func (s *Scheduler) truncator(mode retention) *truncator {
	return &truncator{
		groups: s.groups, files: s.store, log: s.store.log, growth: &s.store.growth, keep: s.store.Keep,
		retain: func(marks map[uint32]uint64) func() { return s.retain(mode, marks) },
	}
}

// Truncate deletes the part of the log that the existing snapshots make redundant. The node calls
// it after recovery, because the previous process may have stopped in the middle of a round.
func (s *Scheduler) Truncate(ctx context.Context) error {
	return s.truncator(forAllMembers).truncate(ctx, s.store.Keep)
}

// Start requests a snapshot of every group and returns immediately. The round does not retain the
// log for absent members.
//
// The returned wait function, which may be called at most once, waits for a round that started
// after the call to Start and returns its result. An error from Start itself matches
// nodeapi.ErrNotPersistent or nodeapi.ErrClosed.
func (s *Scheduler) Start() (wait func(context.Context) error, err error) {
	return s.request(forPresentMembers)
}

// Erase requests a round that also erases deleted values from all files (see erase.go). It does not
// wait for the round, whose result is available from Status.
func (s *Scheduler) Erase() error {
	_, err := s.request(forNobody)
	return err
}

// request queues a request for a round and wakes Run. All queued requests share one round, which
// uses the mode that retains the least log. See Start for the results.
func (s *Scheduler) request(mode retention) (wait func(context.Context) error, err error) {
	if s.store.Dir == nil {
		return nil, partition.WithStatus(nodeapi.ErrNotPersistent)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, nodeapi.ErrClosed
	}
	done := make(chan error, 1)
	s.queued = append(s.queued, done)
	s.nextMode = max(s.nextMode, mode)
	s.store.RequestRound()
	return func(ctx context.Context) error {
		select {
		case err := <-done:
			return partition.WithStatus(err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}, nil
}

// Write is like Start, but waits for the result.
func (s *Scheduler) Write(ctx context.Context) error { return s.write(ctx, forPresentMembers) }

// Checkpoint is like Write, but retains the log for absent members, as an automatic round does.
func (s *Scheduler) Checkpoint(ctx context.Context) error { return s.write(ctx, forAllMembers) }

func (s *Scheduler) write(ctx context.Context, mode retention) error {
	wait, err := s.request(mode)
	if err != nil {
		return err
	}
	return wait(ctx)
}

// Cancel aborts the current round and fails all queued requests. It reports whether there was
// anything to cancel. Snapshots that are already complete are kept. If the log is still too long,
// an automatic round starts 30 seconds later.
func (s *Scheduler) Cancel() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.cancelRound != nil || len(s.queued) > 0
	if s.cancelRound != nil {
		s.cancelRound()
	}
	s.failQueued(ErrCanceled)
	select {
	case <-s.store.roundWanted:
	default:
	}
	return found
}

// Close fails all queued and future requests. It must not be called while Run is running.
func (s *Scheduler) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.failQueued(nodeapi.ErrClosed)
}

// failQueued fails all queued requests with err. s.mu must be held.
func (s *Scheduler) failQueued(err error) {
	for _, done := range s.queued {
		done <- err
	}
	s.status.EraseFailed = s.status.EraseFailed || s.nextMode == forNobody
	s.queued = nil
	s.nextMode = forAllMembers
}

// Status returns the current state and the results of recent rounds. A round that has been
// requested is reported as running even if it has not started yet.
func (s *Scheduler) Status() stats.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	status.Running = s.cancelRound != nil || len(s.queued) > 0
	status.Erasing = status.Erasing || s.nextMode == forNobody
	return status
}

// Unsaved returns the number of entries that this node's readable replicas have applied since their
// newest snapshots.
func (s *Scheduler) Unsaved() uint64 { return s.appliedAfter(s.store.Newest) }

// Applied returns the total number of entries that this node's readable replicas have applied.
func (s *Scheduler) Applied() uint64 { return s.appliedAfter(func(uint32) uint64 { return 0 }) }

// appliedAfter counts the applied entries that follow the given index of each group.
func (s *Scheduler) appliedAfter(index func(group uint32) uint64) (entries uint64) {
	if !s.store.Partitions.Ready() {
		return 0 // recovery accesses the partitions without locking
	}
	for _, p := range s.store.Partitions.Present() {
		if s.store.Partitions.Reader.HasReplica(p) {
			applied := p.State().Index
			entries += applied - min(applied, index(partition.GroupID(p.Number)))
		}
	}
	return entries
}

// Run executes rounds until ctx is done. It must not be called before Store.Begin.
func (s *Scheduler) Run(ctx context.Context) {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	recorded, _ := s.store.log.Durable()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.store.roundWanted:
		case <-tick.C:
			if segment, _ := s.store.log.Durable(); segment != recorded {
				recorded = segment
				s.store.RecordLogEnd()
			}
			if !s.due() {
				continue
			}
		}
		err := s.round(ctx)
		if s.backoff.roundEnded(s.store.Clock().UnixMilli(), err, s.logFull()) {
			s.store.RequestRound()
		}
	}
}

// round executes one round and delivers the result to the requests that were queued when it
// started.
func (s *Scheduler) round(ctx context.Context) (err error) {
	began := s.store.Clock()
	roundCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiters, mode := s.begin(cancel)
	var bytes int64
	switch err = s.replaceMissing(roundCtx); {
	case err != nil:
		err = fmt.Errorf("replace missing files: %w", err)
	case mode == forNobody:
		bytes, err = s.erase(roundCtx)
	default:
		bytes, err = s.truncator(mode).round(roundCtx, s.setProgress)
	}
	switch {
	case err == nil:
	case ctx.Err() != nil:
		err = nodeapi.ErrClosed
	case roundCtx.Err() != nil:
		err = ErrCanceled
	default:
		s.store.Logger.Error("snapshot failed, so the log is not truncated", "err", err)
	}
	s.finish(began, bytes, err)
	for _, done := range waiters {
		done <- err
	}
	return err
}

// begin marks a round as running. It dequeues and returns the waiting requests and their retention
// mode.
func (s *Scheduler) begin(cancel context.CancelFunc) (waiters []chan error, mode retention) {
	s.mu.Lock()
	defer s.mu.Unlock()
	waiters = s.queued
	s.queued = nil
	s.status.Progress = 0
	mode = s.nextMode
	s.nextMode = forAllMembers
	s.status.Erasing = mode == forNobody
	s.cancelRound = cancel
	return waiters, mode
}

func (s *Scheduler) setProgress(fraction float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Progress = fraction
}

// finish records the result of a round. A round that was canceled or interrupted by shutdown is not
// counted as a failure.
func (s *Scheduler) finish(began time.Time, bytes int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &s.status
	switch {
	case err == nil:
		st.Written++
		st.LastError = ""
		st.LastBytes = bytes
		st.LastOK = s.store.Clock()
		s.unchangedAt = began
		s.lastRoundDuration = st.LastOK.Sub(began)
		st.LastDurationSeconds = max(s.lastRoundDuration, 0).Seconds()
	case !errors.Is(err, nodeapi.ErrClosed) && err != ErrCanceled:
		st.Failed++
		st.LastError = err.Error()
	}
	if st.Erasing {
		st.EraseFailed = err != nil
	}
	st.Erasing = false
	s.cancelRound = nil
}
