package client

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/retry"
)

// sharedContext handles the cancellation of a context that many calls on a connection have in
// common, such as that of a pool of workers.
//
// A call usually waits in a select, for its reply and for the end of its context. Each select locks
// the context's channel twice, and with a thousand callers that takes a seventh of the client's
// time. A call with the shared context waits only for its reply. If the context ends, the
// connection completes all of these calls.
//
// The fields are guarded by the connection's mu. Contexts are compared by their Done channel.
type sharedContext struct {
	ended  <-chan struct{} // of the shared context, or of the last call if no context is shared
	streak int             // number of calls in a row with that context
	stop   func() bool     // unregisters the context's callback; nil: no context is shared
}

// sharedAfter is the number of calls in a row after which their context counts as shared.
// Registering a callback costs as much as a few selects.
const sharedAfter = 32

// sharesContext reports whether the connection completes a call with this context when the context
// ends. ended is ctx.Done(). Needs mu.
func (cn *conn) sharesContext(ctx context.Context, ended <-chan struct{}) bool {
	s := &cn.shared
	switch {
	case ended == nil:
		return false
	case s.stop != nil:
		return ended == s.ended
	case ended != s.ended:
		s.ended = ended
		s.streak = 0
	}
	s.streak++
	if s.streak < sharedAfter {
		return false
	}
	s.stop = context.AfterFunc(ctx, func() { cn.cancelShared(ended, ctx.Err()) })
	return true
}

// reset stops sharing the context. No open call may depend on it.
func (s *sharedContext) reset() {
	if s.stop != nil {
		s.stop()
		*s = sharedContext{}
	}
}

// cancelShared completes the calls that depend on the shared context, which has ended.
func (cn *conn) cancelShared(ended <-chan struct{}, cause error) {
	cn.mu.Lock()
	var canceled []*call
	if cn.shared.ended == ended { // otherwise another context is shared by now
		cn.shared.reset()
		canceled = cn.endCalls(func(cl *call) retry.Outcome {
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
