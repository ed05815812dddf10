package proxy

import (
	"context"
	"crypto/rand"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// The leader executes a blocking command, which does not wait there. If it has found nothing, the proxy
// asks the leader to answer when there is something, and then tries again. That second request changes
// nothing. So nothing is lost if the client disconnects meanwhile, and the request can be repeated
// after a failure of the leader.

const (
	// awaitTime is how long one request waits at a leader. Then it is sent again, in case the leader has
	// gone without a trace.
	awaitTime = 30 * time.Second
	// awaitPause follows a request that could not wait at the leader.
	awaitPause = 50 * time.Millisecond
	// withdrawTime limits the request that ends the waiting at the leader.
	withdrawTime = time.Second
)

// waiter is a blocking command at a proxy. It implements request.Waiter, and Job for its requests.
type waiter struct {
	conn   *Conn
	cmd    request.Command
	wake   func()
	ctx    context.Context
	cancel context.CancelFunc
	tried  bool // Next has returned the command

	// sending is set while a request of the waiter is in progress. The fields below belong to its
	// worker then.
	sending atomic.Bool
	// resolved is false while the command has IDs whose meaning depends on the present data.
	resolved bool
	mayTry   bool
	refusal  []byte
}

// Await implements request.Backend.
func (c *Conn) Await(r *request.Request, wake func()) request.Waiter {
	cmd := r.Commands[0]
	w := &waiter{conn: c, wake: wake, cmd: request.Command{Spec: cmd.Spec, Args: request.CloneArgs(cmd.Args)}}
	w.ctx, w.cancel = context.WithCancel(c.ctx)
	isLastID := func(arg []byte) bool { return string(arg) == "$" }
	w.resolved = cmd.Spec.Name != "xread" || !slices.ContainsFunc(cmd.Args, isLastID)
	w.mayTry = w.resolved
	return w
}

// Next implements request.Waiter.
func (w *waiter) Next(int64) (args [][]byte, refusal []byte) {
	switch {
	case w.sending.Load():
		return nil, nil
	case w.refusal != nil:
		return nil, w.refusal
	case w.mayTry:
		w.mayTry = false
		w.tried = true
		return w.cmd.Args, nil
	}
	w.sending.Store(true)
	w.conn.cluster.Start(w)
	return nil, nil
}

// Waits implements request.Waiter.
func (w *waiter) Waits() bool { return w.tried }

// Leave implements request.Waiter.
func (w *waiter) Leave(bool) { w.cancel() }

// Run implements Job.
func (w *waiter) Run() {
	if w.resolved {
		w.await()
	} else if err := w.resolveIDs(); err != nil {
		var reply resp.Writer
		WriteError(&reply, err)
		w.refusal = reply.Buf
	}
	w.resolved = true
	w.mayTry = true
	w.sending.Store(false)
	w.wake()
}

// await returns when the leader has something for the command, or after awaitTime.
func (w *waiter) await() {
	keys := w.cmd.Spec.KeysOf(w.cmd.Args)
	req := newCommandRequest(wire.CommandReads|wire.CommandAwait, w.cmd.Args)
	req.Flags = wire.FlagSession // only to name the request
	req.Sequence = 1
	rand.Read(req.Session[8:])
	_, err := w.send(w.ctx, awaitTime, keys.At(0), req)
	switch {
	case err == nil:
	case w.ctx.Err() == nil:
		time.Sleep(awaitPause) // the partition may have no leader at present
	default:
		// The client no longer waits, so the leader must not keep an element for it. If this fails, the
		// request ends at its deadline.
		req.Sequence, req.Acknowledged = 2, 1
		_, _ = w.send(w.conn.cluster.ctx, withdrawTime, keys.At(0), req)
	}
}

func newCommandRequest(flags uint8, args [][]byte) wire.Request {
	return wire.Request{Op: wire.OpCommand, OpFlags: flags, Body: CommandBody(2, args)}
}

// resolveIDs replaces the IDs $ of an XREAD with the last IDs of the streams, so that later attempts find
// all entries that were added since.
func (w *waiter) resolveIDs() error {
	args := w.cmd.Args
	keys := w.cmd.Spec.KeysOf(args)
	for i := range keys.Len() {
		id := &args[len(args)-keys.Len()+i]
		if string(*id) != "$" {
			continue
		}
		last := [][]byte{[]byte("XREVRANGE"), keys.At(i), []byte("+"), []byte("-"), []byte("COUNT"), []byte("1")}
		req := newCommandRequest(wire.CommandReads, last)
		reply, err := w.send(w.ctx, w.conn.cluster.RequestTimeout(), keys.At(i), req)
		if err != nil {
			return err
		}
		*id = []byte("0-0")
		for r, rest, ok := resp.CutReply(reply); ok; r, rest, ok = resp.CutReply(rest) {
			if r.Kind == '$' { // the first string of [[id, fields]]
				*id = r.Bulk
				break
			}
		}
	}
	return nil
}

// send sends a command that changes nothing to the leader of a key.
func (w *waiter) send(ctx context.Context, timeout time.Duration, key []byte, req wire.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cluster := w.conn.cluster
	if cluster.awaitView(ctx) == nil {
		return nil, ErrNotConnected
	}
	p := part{req: req}
	p.err = cluster.Forward(ctx, w.conn.Slots().Of(key), &p.req, &p.reply)
	return p.reply.Body, p.failure()
}
