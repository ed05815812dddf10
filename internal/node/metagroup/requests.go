package metagroup

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Propose submits op to the meta group. It waits until this node has applied op, and returns the
// result. A command that the state machine rejects is reported in the result's Code, not as an
// error. If Propose returns an error, op may still take effect.
func (r *Replica) Propose(ctx context.Context, op meta.Op) (meta.Result, error) {
	var id meta.RequestID
	if _, err := io.ReadFull(r.rand, id[:]); err != nil {
		return meta.Result{}, err
	}
	return r.ProposeAs(ctx, id, op)
}

// TryPropose is like Propose, but gives up after five seconds. It is meant for background work that
// will be retried anyway.
func (r *Replica) TryPropose(ctx context.Context, op meta.Op) (meta.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return r.Propose(ctx, op)
}

// ProposeAs is like Propose, but uses id as the idempotency key. If the group has already executed
// a command with that key, ProposeAs returns the earlier result.
func (r *Replica) ProposeAs(ctx context.Context, id meta.RequestID, op meta.Op) (meta.Result, error) {
	if err := r.checkVersion(op); err != nil {
		return meta.Result{Code: meta.Invalid, Text: err.Error()}, nil
	}
	b, err := meta.EncodeCommand(id, op)
	if err != nil { // the outcome is known, because nothing has been proposed
		return meta.Result{Code: meta.Invalid, Text: err.Error() + "; nothing was changed"}, nil
	}
	outcome := make(chan meta.Result, 1)
	r.mu.Lock()
	r.waiting[id] = outcome
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.waiting, id)
		r.mu.Unlock()
	}()
	for {
		// An entry is the current time followed by the command.
		entry := append(le.AppendUint64(nil, uint64(r.now())), b...)
		r.loop.Do(func() { r.loop.ProposeMeta(ctx, entry) })
		select {
		case <-time.After(time.Second):
			// Propose the command again, because a forwarded proposal can be lost. The idempotency
			// key ensures that it takes effect only once.
		case result := <-outcome:
			result.Text = r.WithNames(result.Text)
			return result, nil
		case <-ctx.Done():
			return meta.Result{}, fmt.Errorf(
				"the meta group did not commit %s in time; check that it has a leader and that a majority "+
					"of its nodes are running: %w",
				meta.OpName(op), ctx.Err())
		case <-r.loop.Done(): // the node is shutting down or has failed
			return meta.Result{}, nodeapi.ErrClosed
		}
	}
}

// Commit is like Propose, but is meant for an administrator's commands. It returns the text of the
// result, and turns a rejection by the state machine into an error. Every error carries a status
// for the client.
func (r *Replica) Commit(ctx context.Context, op meta.Op) (string, error) {
	result, err := r.Propose(ctx, op)
	if err != nil {
		return "", wire.Errorf(wire.UnknownOutcome, "%v", err)
	}
	if result.Code != meta.OK {
		return "", wire.Errorf(wire.InvalidArgument, "%s", result.Text)
	}
	return result.Text, nil
}

// Sync waits until this node has applied all commands that the meta group had committed before the
// call, using Raft's ReadIndex. It returns false if that does not happen within the timeout.
func (r *Replica) Sync(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		select {
		case ok := <-r.StartSync():
			if ok {
				return true
			}
		case <-ctx.Done():
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			return false
		}
	}
}

// StartSync starts a single attempt at Sync, and returns a channel that receives whether it
// succeeded. The caller may ignore the channel.
func (r *Replica) StartSync() <-chan bool {
	w := syncWaiter{r, make(chan bool, 1)}
	// The Read's Group is left at 0, the meta group. Read returns false if the loop has stopped.
	if !r.loop.Read(raftgroup.Read{Waiter: w}) {
		w.ok <- false
	}
	return w.ok
}

// Current reports whether a Sync has succeeded since the node started. Until then, View may still
// reflect the state at the node's last shutdown. For example, it may be missing a replica that has
// since been assigned to the node.
func (r *Replica) Current() bool { return r.current.Load() }

// syncWaiter receives the outcome of a linearizable read.
type syncWaiter struct {
	r  *Replica
	ok chan bool
}

func (w syncWaiter) Done() {
	w.r.current.Store(true)
	w.ok <- true
}

func (w syncWaiter) Failed(error) { w.ok <- false }

// checkVersion returns an error if op requires a newer cluster version, because some member would
// then be unable to apply the command or would ignore the setting.
func (r *Replica) checkVersion(op meta.Op) error {
	// A setting or command that is not listed as newer maps to version 0, which always passes.
	if set, ok := op.(*meta.SetSetting); ok {
		// The new value would have no effect, and MigrateSettings would overwrite it.
		if view := r.View(); set.Key == SettingSplitBusy && set.Value != "0" && view != nil && hasZeroSplitRate(view) {
			return r.Version.UpgradeError("changing split-busy while split-rate is 0", splitRateEnds)
		}
		return r.Version.Check("the setting "+set.Key, newerSettings[set.Key])
	}
	name := meta.OpName(op)
	return r.Version.Check("the command "+name, meta.NewerOps[name])
}
