package standby

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ReplayTime is the value of command.Commit.Execute that marks writes as replayed. Such writes
// carry their own timestamps.
const ReplayTime = 1

// marginMs is how far log time stays behind the follower's reported position. A write that the
// follower has not seen yet may have an earlier timestamp, because it committed slowly or was
// stamped by a different clock.
const marginMs = monoclock.Tolerance + 5000

// These error values are shared and must not be modified.
var (
	// ErrReadOnly is returned for a client's write to a standby.
	ErrReadOnly = wire.NewError(wire.ReadOnly,
		"You can't write against a read only replica: this cluster is a standby.")
	// ErrNotStandby is returned for a replayed write to a cluster that is not a standby.
	ErrNotStandby = wire.NewError(wire.Unsupported, "only a standby accepts replayed writes")
)

// State tracks whether the cluster is a standby, that is, a read-only copy into which a follower
// process (vega-client follow) replays the writes of another cluster, the source. It also records
// the follower's progress. That progress limits log time, the timestamp by which replicas delete
// expired keys, so that a key is not deleted while a write that extends its lifetime is still in
// transit.
//
// The zero value describes a cluster that is not a standby.
type State struct {
	on atomic.Bool
	// complete is the progress that the follower last reported, in Unix milliseconds: this cluster
	// has every write that the source acknowledged before that time. It is 0 after startup, which
	// is safe because log time then does not advance.
	complete atomic.Int64
	// problem is the follower's explanation of why it cannot keep the standby usable. It is reset
	// to nil when the follower makes progress.
	problem atomic.Pointer[string]
	view    atomic.Pointer[meta.State] // never nil while on is set
}

// maxLag is the lag above which a standby is reported as unusable. It is longer than a failover at
// either site takes.
const maxLag = 10 * time.Second

// On reports whether the cluster is a standby.
func (s *State) On() bool { return s.on.Load() }

// Update reads the standby setting from the meta group's state, which may be nil.
func (s *State) Update(view *meta.State) {
	if view != nil {
		s.view.Store(view)
	}
	if on := view != nil && view.Standby(); on != s.on.Load() {
		s.complete.Store(0)
		s.problem.Store(nil)
		s.on.Store(on)
	}
}

// Report records a follower's progress, in Unix milliseconds, and its current problem, if any. The
// recorded progress never moves backward.
func (s *State) Report(complete int64, problem string) {
	switch {
	case problem != "":
		s.problem.Store(&problem)
	case complete > s.complete.Load():
		s.problem.Store(nil)
	}
	// Atomically raise s.complete to complete.
	for old := s.complete.Load(); old < complete && !s.complete.CompareAndSwap(old, complete); {
		old = s.complete.Load()
	}
}

// Status returns the standby's status at the time now, in Unix milliseconds. It returns nil if the
// cluster is not a standby.
func (s *State) Status(now int64) *wire.StandbyStatus {
	if !s.on.Load() {
		return nil
	}
	const advice = "check that vega-client follow is running, and look at its output"
	status := &wire.StandbyStatus{CompleteMs: s.complete.Load()}
	status.DifferingUsers = s.view.Load().Setting(meta.SettingStandbyUsers)
	lag := time.Duration(now-status.CompleteMs) * time.Millisecond
	switch problem := s.problem.Load(); {
	case problem != nil:
		status.Problem = *problem
	case status.CompleteMs == 0:
		status.Problem = "no follower has reported a complete copy: " + advice
	case lag > maxLag:
		status.Problem = fmt.Sprintf("it may be missing the last %v of writes: %s", lag.Round(time.Second), advice)
	}
	return status
}

// ExpiryTime returns the time up to which expired keys may be deleted, which is now unless the
// cluster is a standby. Both times are in Unix milliseconds.
func (s *State) ExpiryTime(now int64) int64 {
	if !s.on.Load() {
		return now
	}
	return max(min(now, s.complete.Load()-marginMs), ReplayTime)
}

// Timestamp returns the timestamp for a new log entry, which is normally now. On a standby it is
// held back to ExpiryTime, but not below the current log time. If a wrong clock has moved the log
// time far ahead, Timestamp returns now even on a standby.
func (s *State) Timestamp(logTime statemachine.LogTime, now int64) int64 {
	if !s.on.Load() || logTime.Ahead(now) {
		return now
	}
	return max(s.ExpiryTime(now), int64(logTime))
}

// Admit returns an error if the cluster's role does not allow the write: a standby accepts only
// replayed writes, and any other cluster accepts only client writes. The caller must hold the lock
// that orders the partition's writes.
func (s *State) Admit(replayed bool) error {
	switch on := s.on.Load(); {
	case on && !replayed:
		return ErrReadOnly
	case replayed && !on:
		return ErrNotStandby
	}
	return nil
}
