package client

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/retry"
)

// sharedContext watches a context that many calls on a connection have in common, such as that of a
// pool of workers.
//
// A call usually waits in a select, for its reply and for the end of its context. Each select locks
// the context's channel twice, and with a thousand callers that takes a seventh of the client's
// time. A call with the shared context waits only for its reply. If the context ends, the
// connection settles all of these calls.
//
// The fields are guarded by the connection's mu. Contexts are compared by their Done channel.
type sharedContext struct {
	ended  <-chan struct{} // of the watched context, or of the last call if none is watched
	streak int             // number of calls in a row with that context
	stop   func() bool     // ends the watch; nil: no context is watched
}

// sharedAfter is the number of calls in a row after which their context counts as shared. To watch
// it costs as much as a few selects.
const sharedAfter = 32

// covers reports whether the connection settles a call with this context when the context ends.
// ended is ctx.Done(). Needs mu.
func (cn *conn) covers(ctx context.Context, ended <-chan struct{}) bool {
	s := &cn.shared
	switch {
	case ended == nil:
		return false
	case s.stop != nil:
		return ended == s.ended
	case ended != s.ended:
		s.ended, s.streak = ended, 0
	}
	s.streak++
	if s.streak < sharedAfter {
		return false
	}
	s.stop = context.AfterFunc(ctx, func() { cn.cancelShared(ended, ctx.Err()) })
	return true
}

// forget ends the watch. No open call may depend on it.
func (s *sharedContext) forget() {
	if s.stop != nil {
		s.stop()
		*s = sharedContext{}
	}
}

// cancelShared settles the calls that depend on the shared context, which has ended.
func (cn *conn) cancelShared(ended <-chan struct{}, cause error) {
	cn.mu.Lock()
	var canceled []*call
	if cn.shared.ended == ended { // otherwise the watch was forgotten meanwhile, and covered calls have another context
		cn.shared.forget()
		canceled = cn.withdraw(func(cl *call) retry.Outcome {
			if !cl.covered {
				return retry.Untried
			}
			cl.cause = cause
			return cl.ifSent(retry.CanceledSent, retry.Canceled)
		})
	}
	cn.mu.Unlock()
	wake(canceled)
}
