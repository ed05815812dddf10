package blocking

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// blockedCommand is a blocking command on this node. It implements request.Waiter.
type blockedCommand struct {
	waiters *Waiters
	client  request.Client
	queued  keyqueue.Waiter
	cmd     request.Command
	// observes is set once the node reports changes of keys. Only then may the command join the queues, or it
	// could miss its element.
	observes bool
	// tried is set after the first attempt. From then on, a key of another type counts as empty instead of
	// causing WRONGTYPE, as in Redis.
	tried   bool
	lockErr atomic.Pointer[error] // the error of a wait for a lock: see awaitsBatch
	// due wakes the command at the time command.Found.At. It is nil if the command has no such time.
	due *time.Timer
}

// Wait begins to wait for the keys of a blocking command. It works like request.Backend.Await.
func (all *Waiters) Wait(client request.Client, cmd *request.Command, wake func()) request.Waiter {
	w := new(blockedCommand)
	w.init(all, client, cmd, wake)
	w.queued.KeepsOrder = all.data.Clustered && cmd.Spec.Kind == command.KindWrite
	return w
}

func (w *blockedCommand) init(all *Waiters, client request.Client, cmd *request.Command, wake func()) {
	w.waiters = all
	w.client = client
	w.cmd = request.Command{Spec: cmd.Spec, Args: request.CloneArgs(cmd.Args)}
	w.queued.Wake = wake
	// Target is the destination of a BLMOVE. A command that Wait.Narrow has made names its source as the
	// destination, and has no target.
	keys, sources := cmd.Spec.KeysOf(w.cmd.Args), cmd.Spec.Wait.Sources
	if sources > 0 && keys.Len() > sources && !bytes.Equal(keys.At(sources), keys.At(0)) {
		w.queued.Target = keys.At(sources)
	}
}

// Next implements request.Waiter.
func (w *blockedCommand) Next(now int64) (args [][]byte, refusal []byte) {
	if waits, refusal := w.awaitsBatch(); waits {
		return nil, refusal
	}
	args, refusal = w.look(now)
	if args == nil && refusal == nil && !w.observes {
		w.observe()
		args, refusal = w.look(now)
	}
	w.tried = w.tried || args != nil
	return args, refusal
}

func (w *blockedCommand) observe() {
	w.observes = true
	w.waiters.data.Set.Observation().Interest(1)
}

// look returns the command that would find an element now. If there is none, the command joins the queues of its
// keys.
func (w *blockedCommand) look(now int64) (args [][]byte, refusal []byte) {
	data, queues := w.waiters.data, w.waiters.queues
	spec := w.cmd.Spec
	// A standby refuses the command at once. So a worker that waits for tasks leaves the old site after a
	// switchover.
	if spec.Kind == command.KindWrite && data.Set.IsStandby() {
		return nil, errorReply(dataset.ClientError(standby.ErrReadOnly, request.NoSlot))
	}
	view := views.Get().(*lockedKeys)
	view.lock(data, &w.cmd, now)
	defer view.release()
	view.call.Account = w.client

	w.stopTimer()
	found, refusal := view.call.Ready(spec, w.cmd.Args, view, now, w.observes || w.tried)
	if found.Args != nil && queues.Take(&w.queued, spec.Wait.Kind, found.Key, found.N) {
		return found.Args, nil
	}
	if found.Later != nil {
		w.cmd.Args = found.Later
	}
	if refusal != nil || !w.observes {
		return nil, refusal
	}
	queues.Wait(&w.queued, spec.Wait.Kind, spec.Wait.SourcesOf(spec, w.cmd.Args))
	if found.Args == nil && found.N > 0 {
		queues.Decline(&w.queued, found.N)
	}
	if found.At != 0 {
		const longest = int64(time.Hour / time.Millisecond) // more could overflow a Duration
		w.due = time.AfterFunc(time.Duration(min(found.At-now, longest))*time.Millisecond, w.queued.Wake)
	}
	return nil, nil
}

func (w *blockedCommand) stopTimer() {
	if w.due != nil {
		w.due.Stop()
		w.due = nil
	}
}

// Attempted implements request.Waiter.
func (w *blockedCommand) Attempted() { w.waiters.queues.WakeNext(&w.queued) }

// Waits implements request.Waiter.
func (w *blockedCommand) Waits() bool { return w.observes }

// Leave implements request.Waiter.
func (w *blockedCommand) Leave(served bool) {
	w.waiters.queues.Leave(&w.queued, !served)
	w.stopObserving()
}

func (w *blockedCommand) stopObserving() {
	w.stopTimer()
	if w.observes {
		w.observes = false
		w.waiters.data.Set.Observation().Interest(-1)
	}
}

// awaitsBatch reports whether a pending batch has locked a key of a blocking command. The command is then woken
// when the batch has ended. If that wait has timed out, the next call returns the error as refusal.
func (w *blockedCommand) awaitsBatch() (waits bool, refusal []byte) {
	data := w.waiters.data
	if err := w.lockErr.Load(); err != nil {
		return true, errorReply(dataset.ClientError(*err, request.NoSlot))
	}
	for key := range w.cmd.Keys {
		p := data.Partition(key)
		if l := p.Locks(); l == nil || !l.Writes(key) {
			continue
		}
		batch := p.Pending()
		data.Background.Go(func() {
			if err := data.AwaitBatches(batch); err != nil {
				w.lockErr.Store(&err)
			}
			w.queued.Wake()
		})
		return true, nil
	}
	return false, nil
}

func errorReply(err error) []byte {
	var w resp.Writer
	request.WriteError(&w, err)
	return w.Buf
}

// lockedKeys shows the keys of a blocking command while their stripes are locked. It implements command.Data.
type lockedKeys struct {
	data  *dataset.Dataset
	slots *ring.Table // by which the stripes were locked
	now   int64
	locks dataset.StripeLocks
	call  command.Call
}

// views is a pool because a command.Call is large, and a client needs it only for a moment in a long wait.
var views = sync.Pool{New: func() any { return new(lockedKeys) }}

func (v *lockedKeys) lock(data *dataset.Dataset, cmd *request.Command, now int64) {
	v.data = data
	v.slots = data.Slots.Load()
	v.now = now
	for key := range cmd.Keys {
		v.locks.Add(data.Locate(v.slots, key))
	}
	v.locks.Lock()
}

// Find implements command.Data.
func (v *lockedKeys) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	at := v.data.Locate(v.slots, key)
	return at.Stripe(), at.Hash, at.Stripe().Find(at.Hash, key, e) && !command.Expired(e.ExpireAt, v.now)
}

func (v *lockedKeys) release() {
	v.locks.Unlock()
	views.Put(v)
}
