package nodeclient

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/retry"
)

// sharedContext makes cancellation cheaper when many calls on a connection use the same context, as
// is typical for a pool of workers.
//
// A call normally waits in a select for either its reply or the end of its context. Each select
// locks the context's Done channel twice, and with a thousand callers this accounts for a seventh
// of the client's time. A call that uses the shared context waits only for its reply. The
// connection registers one callback on the context, and completes all such calls when the context
// is done.
//
// Contexts are identified by their Done channels. The fields are guarded by the connection's mu.
type sharedContext struct {
	done   <-chan struct{} // Done channel of the shared context, or else of the last call's context
	streak int             // number of consecutive calls that have used that context
	stop   func() bool     // unregisters the callback; nil if no context is shared
}

// sharedAfter is the number of consecutive calls with the same context after which that context is
// treated as shared. The threshold exists because registering a callback costs as much as a few
// selects.
const sharedAfter = 32

// sharesContext reports whether ctx is the connection's shared context, in which case the
// connection will complete the call when ctx is done. It starts sharing ctx once enough consecutive
// calls have used it. The done argument is ctx.Done(). cn.mu must be held.
func (cn *Conn) sharesContext(ctx context.Context, done <-chan struct{}) bool {
	s := &cn.shared
	switch {
	case done == nil:
		return false
	case s.stop != nil:
		return done == s.done
	case done != s.done:
		s.done = done
		s.streak = 0
	}
	s.streak++
	if s.streak < sharedAfter {
		return false
	}
	s.stop = context.AfterFunc(ctx, func() { cn.cancelShared(done, ctx.Err()) })
	return true
}

// reset stops sharing the context. The caller must ensure that no pending call still relies on it.
func (s *sharedContext) reset() {
	if s.stop != nil {
		s.stop()
		*s = sharedContext{}
	}
}

// cancelShared is called when the shared context is done, and completes all calls that rely on it.
func (cn *Conn) cancelShared(done <-chan struct{}, cause error) {
	cn.mu.Lock()
	var canceled []*Call
	if cn.shared.done == done { // otherwise, this context is no longer the shared one
		cn.shared.reset()
		canceled = cn.endCalls(func(cl *Call) retry.Outcome {
			if !cl.sharesContext {
				return retry.Untried
			}
			cl.cause = cause
			return cl.ifSent(retry.CanceledSent, retry.Canceled)
		})
	}
	cn.mu.Unlock()
	wake(canceled)
}
