package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A standby takes only the writes that a follower replays from another cluster: see decision 0076.
//
// Its log time stays behind those writes. Otherwise it would delete a key whose EXPIRE is still on the way.
// Reads judge expiry by the clock as always, so no client sees such a key.

// ReplayTime is the argument of command.Commit.Execute that marks replayed writes. They have times of their own.
const ReplayTime = 1

// standbyMarginMs is how far log time stays behind the follower. A write that the follower has not seen yet may
// have an earlier time, from a slow commit or from another clock.
const standbyMarginMs = monoclock.Tolerance + 5000

// The errors of this file are shared, so never change them.
var (
	// ErrReadOnly refuses the write of a client.
	ErrReadOnly = wire.NewError(wire.ReadOnly,
		"You can't write against a read only replica: this cluster is a standby.")
	errNoStandby = wire.NewError(wire.Unsupported, "only a standby takes replayed writes")
)

// standby is the node's view of the setting meta.SettingStandby.
type standby struct {
	on atomic.Bool
	// complete is the follower's last report: the cluster has all writes that its source has acknowledged before
	// this time, unix ms. It is 0 after a start, which is safe: log time then stands still.
	complete atomic.Int64
	// problem is why the follower cannot keep the standby usable; nil: it has made progress since it said so.
	problem atomic.Pointer[string]
}

// maxStandbyLag is the lag from which a standby counts as unusable. A failover at either site takes less.
const maxStandbyLag = 10 * time.Second

// IsStandby reports whether the cluster refuses the writes of clients.
func (n *Node) IsStandby() bool { return n.standby.On() }

// On reports whether the cluster is a standby.
func (s *standby) On() bool { return s.on.Load() }

// update takes the setting from the meta state, which may be nil.
func (s *standby) update(view *meta.State) {
	if on := view != nil && view.Standby(); on != s.on.Load() {
		s.complete.Store(0)
		s.problem.Store(nil)
		s.on.Store(on)
	}
}

// report takes a follower's report.
func (s *standby) report(complete int64, problem string) {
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

// status returns nil unless the cluster is a standby.
func (s *standby) status(now int64) *wire.StandbyStatus {
	if !s.on.Load() {
		return nil
	}
	const advice = "does vega-client follow run, and what does it print?"
	status := &wire.StandbyStatus{CompleteMs: s.complete.Load()}
	lag := time.Duration(now-status.CompleteMs) * time.Millisecond
	switch problem := s.problem.Load(); {
	case problem != nil:
		status.Problem = *problem
	case status.CompleteMs == 0:
		status.Problem = "no follower has reported a complete copy: " + advice
	case lag > maxStandbyLag:
		status.Problem = fmt.Sprintf("it may lack the writes of the last %v: %s", lag.Round(time.Second), advice)
	}
	return status
}

// expiryTime returns the time up to which expired keys may be deleted. Both times are unix ms.
func (s *standby) expiryTime(now int64) int64 {
	if !s.on.Load() {
		return now
	}
	return max(min(now, s.complete.Load()-standbyMarginMs), ReplayTime)
}

// stampTime returns the time for the stamp of an entry.
func (s *standby) stampTime(logTime statemachine.LogTime, now int64) int64 {
	if !s.on.Load() || logTime.Ahead(now) {
		return now
	}
	return max(s.expiryTime(now), int64(logTime))
}

// admit returns an error unless a write fits the cluster's role. The caller has called lockWrites.
func (s *standby) admit(replayed bool) error {
	switch on := s.on.Load(); {
	case on && !replayed:
		return ErrReadOnly
	case replayed && !on:
		return errNoStandby
	}
	return nil
}

// standbyCall is the body of callStandby. The reply is a wire.StandbyStatus, or null.
type standbyCall struct {
	Await    string `json:"await,omitempty"` // a value of the setting
	Complete int64  `json:"complete,omitempty"`
	Problem  string `json:"problem,omitempty"`
}

// standbyTimeout is how long a node waits for the others, unless they have to finish their writes.
const standbyTimeout = time.Second

// adminStandby executes wire.AdminStandby.
func (n *Node) adminStandby(ctx context.Context, r *wire.AdminRequest) ([]byte, error) {
	timeout := standbyTimeout
	if r.Value != "" {
		if err := n.setStandby(ctx, r.Value); err != nil {
			return nil, err
		}
	}
	if r.Value == switchOn {
		timeout += MaxLockWait
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := json.Marshal(standbyCall{r.Value, r.CompleteMs, r.Problem})
	if err != nil {
		return nil, err
	}
	view := n.meta.view.Load()
	members := view.Members
	statuses, errs := make([]wire.StandbyStatus, len(members)), make([]error, len(members))
	var all sync.WaitGroup
	for i := range members {
		if m := &members[i]; m.State != meta.Removed {
			all.Go(func() { errs[i] = n.callStandby(ctx, m, body, &statuses[i]) })
		}
	}
	all.Wait()
	reply := wire.AdminStandbyReply{Standby: n.standby.status(n.Now())}
	reply.Promoted = view.Setting(meta.SettingStandby) == switchOff
	for i := range members {
		if errs[i] != nil {
			reply.Silent = append(reply.Silent, fmt.Sprintf("%s (%v)", members[i].Addr, errs[i]))
		} else if reply.Standby != nil {
			reply.Standby.CompleteMs = max(reply.Standby.CompleteMs, statuses[i].CompleteMs)
		}
	}
	return json.Marshal(reply)
}

func (n *Node) setStandby(ctx context.Context, value string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*callTimeout)
	defer cancel()
	_, err := n.admin.commit(ctx, &meta.SetSetting{Key: meta.SettingStandby, Value: value})
	return err
}

func (n *Node) callStandby(ctx context.Context, m *meta.Member, body []byte, to *wire.StandbyStatus) (err error) {
	switch {
	case m.ID == n.cluster.self:
		body, err = n.handleStandby(ctx, body)
	case m.Up():
		body, err = n.cluster.transport.CallNode(ctx, m.ID, callStandby, body)
	default:
		err = errors.New("it is down")
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, to)
}

// handleStandby answers callStandby. With Await "on", it returns when this node has applied the last write of a
// client that it has accepted as a leader.
func (n *Node) handleStandby(ctx context.Context, body []byte) ([]byte, error) {
	var call standbyCall
	if err := json.Unmarshal(body, &call); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, standbyTimeout+MaxLockWait)
	defer cancel()
	for call.Await != "" && n.standby.On() != (call.Await == switchOn) {
		if !timeutil.Sleep(ctx, time.Millisecond) {
			return nil, errors.New("the setting has not arrived in time")
		}
	}
	if call.Await == switchOn {
		for _, p := range n.present() {
			if err := n.finishWrites(ctx, p); err != nil {
				return nil, fmt.Errorf("partition %d: %w", p.Number, err)
			}
		}
	}
	n.standby.report(call.Complete, call.Problem)
	return json.Marshal(n.standby.status(n.Now()))
}

// finishWrites waits for the writes that p has admitted so far.
func (n *Node) finishWrites(ctx context.Context, p *Partition) error {
	p.lockWrites().Unlock() // a write may have seen the old setting
	if !p.leads() {
		return nil // the next leader decides about these writes before it permits a read
	}
	if err := n.AwaitUnlocked(ctx, p); p.leads() {
		return err
	}
	return nil
}
