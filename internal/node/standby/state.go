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

// ReplayTime is the argument of command.Commit.Execute that marks replayed writes. They have times of their own.
const ReplayTime = 1

// marginMs is how far log time stays behind the follower. A write that the follower has not seen yet may
// have an earlier time, from a slow commit or from another clock.
const marginMs = monoclock.Tolerance + 5000

// The errors of this file are shared, so never change them.
var (
	// ErrReadOnly refuses the write of a client.
	ErrReadOnly = wire.NewError(wire.ReadOnly,
		"You can't write against a read only replica: this cluster is a standby.")
	// ErrNotStandby refuses a replayed write.
	ErrNotStandby = wire.NewError(wire.Unsupported, "only a standby takes replayed writes")
)

// State is the node's view of the setting meta.SettingStandby. The zero value is a cluster that is no standby.
type State struct {
	on atomic.Bool
	// complete is the follower's last report: the cluster has all writes that its source has acknowledged before this
	// time, unix ms. It is 0 after a start, which is safe: log time then does not advance.
	complete atomic.Int64
	// problem is why the follower cannot keep the standby usable; nil: it has made progress since it said so.
	problem atomic.Pointer[string]
	view    atomic.Pointer[meta.State] // is not nil while on is set
}

// maxLag is the lag from which a standby counts as unusable. A failover at either site takes less.
const maxLag = 10 * time.Second

// On reports whether the cluster is a standby.
func (s *State) On() bool { return s.on.Load() }

// Update takes the setting from the meta state, which may be nil.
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

// Report takes a follower's report.
func (s *State) Report(complete int64, problem string) {
	switch {
	case problem != "":
		s.problem.Store(&problem)
	case complete > s.complete.Load():
		s.problem.Store(nil)
	}
	for was := s.complete.Load(); was < complete && !s.complete.CompareAndSwap(was, complete); {
		was = s.complete.Load()
	}
}

// Status returns nil unless the cluster is a standby. now is in unix ms.
func (s *State) Status(now int64) *wire.StandbyStatus {
	if !s.on.Load() {
		return nil
	}
	const advice = "does vega-client follow run, and what does it print?"
	status := &wire.StandbyStatus{CompleteMs: s.complete.Load()}
	status.DifferingUsers = s.view.Load().Setting(meta.SettingStandbyUsers)
	lag := time.Duration(now-status.CompleteMs) * time.Millisecond
	switch problem := s.problem.Load(); {
	case problem != nil:
		status.Problem = *problem
	case status.CompleteMs == 0:
		status.Problem = "no follower has reported a complete copy: " + advice
	case lag > maxLag:
		status.Problem = fmt.Sprintf("it may lack the writes of the last %v: %s", lag.Round(time.Second), advice)
	}
	return status
}

// ExpiryTime returns the time up to which expired keys may be deleted. Both times are unix ms.
func (s *State) ExpiryTime(now int64) int64 {
	if !s.on.Load() {
		return now
	}
	return max(min(now, s.complete.Load()-marginMs), ReplayTime)
}

// Timestamp returns the timestamp for a new entry.
func (s *State) Timestamp(logTime statemachine.LogTime, now int64) int64 {
	if !s.on.Load() || logTime.Ahead(now) {
		return now
	}
	return max(s.ExpiryTime(now), int64(logTime))
}

// Admit returns an error unless a write fits the cluster's role. The caller holds the lock that orders the
// partition's writes.
func (s *State) Admit(replayed bool) error {
	switch on := s.on.Load(); {
	case on && !replayed:
		return ErrReadOnly
	case replayed && !on:
		return ErrNotStandby
	}
	return nil
}
