package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/longlock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
)

// metaReplica is this node's replica of the meta group. The meta group stores the state of the cluster:
// members, placement and settings.
//
// A log entry is the log time (8 bytes) and a command, encoded by package meta.
type metaReplica struct {
	mu    sync.Mutex
	group *statemachine.Group // guarded by mu
	state *meta.State         // guarded by mu; nil: the node does not know its cluster yet
	stamp int64               // guarded by mu; log time of the last applied entry
	// waiting holds the proposals of this node without a result yet. Guarded by mu.
	waiting map[meta.RequestID]chan meta.Result

	// view is the state after the last command, for reads without a lock; nil if state is nil.
	view atomic.Pointer[meta.State]
	// changed is called after each command, without locks.
	changed func()

	// For propose. Set before Load.
	rand io.Reader
	now  func() int64
	loop *raftgroup.Loop

	// snapshotting is held while a snapshot is written, either by the snapshotter or for a slow follower.
	snapshotting  longlock.Mutex
	snapshotIndex atomic.Uint64
}

// metaStampBytes is the size of the log time before a command.
const metaStampBytes = 8

func newMetaReplica() *metaReplica {
	return &metaReplica{
		group:   statemachine.NewGroup(nil, 0, statemachine.State{}),
		waiting: make(map[meta.RequestID]chan meta.Result),
		changed: func() {},
	}
}

// snapshotState returns the contents of a meta group snapshot: the length and data of the group's state,
// then the cluster's state.
func (m *metaReplica) snapshotState() (statemachine.State, []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state == nil {
		return statemachine.State{}, nil
	}
	group := m.group.AppendState(nil)
	b := le.AppendUint32(nil, uint32(len(group)))
	b = append(b, group...)
	state := m.group.State()
	state.Stamp = m.stamp
	return state, append(b, m.state.Encode()...)
}

// restore replaces the state with the result of snapshotState. An empty b changes nothing.
func (m *metaReplica) restore(at statemachine.State, b []byte) error {
	if at.Index == 0 {
		return nil
	}
	if len(b) < 4 || uint64(le.Uint32(b)) > uint64(len(b)-4) {
		return errors.New("the state of the meta group is incomplete")
	}
	n := le.Uint32(b)
	group, err := statemachine.RestoreGroup(nil, 0, at, b[4:4+n])
	if err != nil {
		return err
	}
	state, err := meta.Decode(b[4+n:])
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.group = group
	m.state = state
	m.stamp = at.Stamp
	m.view.Store(state.Clone())
	m.mu.Unlock()
	m.snapshotIndex.Store(at.Index)
	m.changed()
	return nil
}

// bootstrap creates the state of a new cluster with one member. This counts as the entry at index 1, so a
// node that joins gets the state as a snapshot.
func (m *metaReplica) bootstrap(state *meta.State, conf *raftgroup.Configuration, now int64) {
	m.mu.Lock()
	m.state, m.stamp = state, now
	m.group = statemachine.NewGroup(nil, 0, statemachine.State{Term: 1, Index: 1, Stamp: now})
	m.group.SetConfiguration(conf)
	m.view.Store(state.Clone())
	m.mu.Unlock()
	m.changed()
}

// reset empties the replica.
func (m *metaReplica) reset() {
	m.mu.Lock()
	m.group, m.state = statemachine.NewGroup(nil, 0, statemachine.State{}), nil
	m.view.Store(nil)
	m.mu.Unlock()
}

// replay applies a log entry during recovery.
func (m *metaReplica) replay(e raftgroup.Entry) error {
	err := replayEntry(m.group.Configuration(), e, func() error {
		return m.Apply(e.Index, e.Term, e.Payload, nil)
	}, m.group.Advance)
	if err != nil {
		return fmt.Errorf("meta group, index %d of its log: written by a newer version? Start that version: %w",
			e.Index, err)
	}
	return nil
}

// Apply executes a command and gives the result to the local proposer, if there is one.
func (m *metaReplica) Apply(index, term uint64, entry []byte, _ command.Sink) error {
	if len(entry) < metaStampBytes {
		return fmt.Errorf("an entry of %d bytes", len(entry))
	}
	m.mu.Lock()
	if m.state == nil {
		m.mu.Unlock()
		return errors.New("an entry before the first state")
	}
	m.stamp = max(m.stamp, int64(le.Uint64(entry)))
	result, err := m.state.Apply(index, m.stamp, entry[metaStampBytes:])
	if err != nil {
		m.mu.Unlock()
		return err
	}
	m.group.Advance(index, term, nil)
	m.view.Store(m.state.Clone())
	m.answerProposer(entry[metaStampBytes:], result)
	m.mu.Unlock()
	m.changed()
	return nil
}

// answerProposer passes the result of a command on, if this node has proposed it. mu is held.
func (m *metaReplica) answerProposer(encoded []byte, result meta.Result) {
	if len(m.waiting) == 0 {
		return // nearly always in a large cluster, and decoding takes half of the time of an entry
	}
	if id, _, err := meta.DecodeCommand(encoded); err == nil && m.waiting[id] != nil {
		m.waiting[id] <- result
		delete(m.waiting, id)
	}
}

// Advance records an entry without a command.
func (m *metaReplica) Advance(index, term uint64, conf *raftgroup.Configuration) {
	m.mu.Lock()
	m.group.Advance(index, term, conf)
	m.mu.Unlock()
	if conf != nil {
		m.changed()
	}
}

// Lease does nothing, because reads of this state need no lease.
func (m *metaReplica) Lease(int64) {}

// Refusal returns err. Proposers learn the outcome from the state.
func (m *metaReplica) Refusal(err error) error { return err }

// propose executes op in the meta group and returns the result.
func (m *metaReplica) propose(ctx context.Context, op meta.Op) (meta.Result, error) {
	var id meta.RequestID
	if _, err := io.ReadFull(m.rand, id[:]); err != nil {
		return meta.Result{}, err
	}
	return m.proposeAs(ctx, id, op)
}

// proposeAs is propose with an idempotency key: if the group has executed a command with this id,
// it returns that result.
func (m *metaReplica) proposeAs(ctx context.Context, id meta.RequestID, op meta.Op) (meta.Result, error) {
	b, err := meta.EncodeCommand(id, op)
	if err != nil {
		return meta.Result{}, err
	}
	outcome := make(chan meta.Result, 1)
	m.mu.Lock()
	m.waiting[id] = outcome
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		delete(m.waiting, id)
		m.mu.Unlock()
	}()
	again := time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-again.C:
			// Propose it again from time to time, because a forwarded proposal can be lost. The id makes
			// sure that it counts only once.
			entry := le.AppendUint64(nil, uint64(m.now()))
			entry = append(entry, b...)
			m.loop.Do(func() { m.loop.ProposeMeta(entry) })
			again.Reset(time.Second)
		case result := <-outcome:
			return result, nil
		case <-ctx.Done():
			return meta.Result{}, fmt.Errorf(
				"the meta group has not agreed to %s in time: has it a leader and a majority? %w", op.Type(), ctx.Err())
		case <-m.loop.Done(): // the node is stopping or has failed
			return meta.Result{}, ErrClosed
		}
	}
}
