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

// Propose executes op in the meta group, and returns the result when this node has applied it. After an
// error, op may still take effect.
func (r *Replica) Propose(ctx context.Context, op meta.Op) (meta.Result, error) {
	var id meta.RequestID
	if _, err := io.ReadFull(r.rand, id[:]); err != nil {
		return meta.Result{}, err
	}
	return r.ProposeAs(ctx, id, op)
}

// TryPropose is Propose for background work that is repeated anyway: it gives up after five seconds.
func (r *Replica) TryPropose(ctx context.Context, op meta.Op) (meta.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return r.Propose(ctx, op)
}

// ProposeAs is Propose with an idempotency key: if the group has executed a command with this id,
// it returns that result.
func (r *Replica) ProposeAs(ctx context.Context, id meta.RequestID, op meta.Op) (meta.Result, error) {
	if err := r.checkVersion(op); err != nil {
		return meta.Result{Code: meta.Invalid, Text: err.Error()}, nil
	}
	b, err := meta.EncodeCommand(id, op)
	if err != nil {
		return meta.Result{}, err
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
		entry := append(le.AppendUint64(nil, uint64(r.now())), b...)
		r.loop.Do(func() { r.loop.ProposeMeta(ctx, entry) })
		select {
		case <-time.After(time.Second):
			// Propose it again, because a forwarded proposal can be lost. The id ensures that it counts only once.
		case result := <-outcome:
			result.Text = r.WithNames(result.Text)
			return result, nil
		case <-ctx.Done():
			return meta.Result{}, fmt.Errorf(
				"the meta group has not agreed to %s in time: has it a leader and a majority? %w",
				meta.OpName(op), ctx.Err())
		case <-r.loop.Done(): // the node is stopping or has failed
			return meta.Result{}, nodeapi.ErrClosed
		}
	}
}

// Commit is Propose for a command of an administrator. It returns the text of the result. A refusal is an
// error, and each error has a status for the client.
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

// Sync returns true when this node has applied all commands that the meta group had committed before the
// call (ReadIndex). It returns false after the timeout.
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

// StartSync starts one attempt of Sync. The caller may ignore the channel with the outcome.
func (r *Replica) StartSync() <-chan bool {
	w := syncWaiter{r, make(chan bool, 1)}
	if !r.loop.Read(raftgroup.Read{Waiter: w}) {
		w.ok <- false
	}
	return w.ok
}

// Current reports whether a Sync has succeeded since the node has started. Until then, View may be as old as
// the node's last stop. For example, it may lack a replica that the node has been given since.
func (r *Replica) Current() bool { return r.current.Load() }

// syncWaiter gets the outcome of a linearizable read.
type syncWaiter struct {
	r  *Replica
	ok chan bool
}

func (w syncWaiter) Done() {
	w.r.current.Store(true)
	w.ok <- true
}

func (w syncWaiter) Failed(error) { w.ok <- false }

// checkVersion returns an error if a member could not apply a command, or would ignore a setting.
func (r *Replica) checkVersion(op meta.Op) error {
	if set, ok := op.(*meta.SetSetting); ok {
		return r.Version.Check("the setting "+set.Key, newerSettings[set.Key])
	}
	name := meta.OpName(op)
	return r.Version.Check("the command "+name, meta.NewerOps[name])
}
