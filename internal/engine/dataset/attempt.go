package dataset

import (
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/request"
)

// RecordAttempt keeps remote clients that block on the same key in first-come, first-served order.
// A remote client waits until it is told that an element is available, and then sends its blocking
// command, such as BLPOP. If r is such a command, RecordAttempt wakes the key's next remote waiter,
// whose command is then certain to follow r in the log. It must therefore be called as soon as r's
// position in the log is fixed.
//
// RecordAttempt returns the waiter that reserved an element for r, or nil if there is none. The
// caller must call Leave for that waiter once r has been executed; see keyqueue.Queues.Arrived.
func RecordAttempt(queues *keyqueue.Queues, r *request.Request) *keyqueue.Waiter {
	if !r.Native || r.Form != request.Single || r.Commands[0].Spec.Wait == nil || r.QueuedHere || queues.Empty() {
		return nil
	}
	cmd := &r.Commands[0]
	wait := cmd.Spec.Wait
	consumers := wait.ConsumersOf(cmd.Args)
	for _, key := range wait.SourcesOf(cmd.Spec, cmd.Args) {
		if waiter := queues.Arrived(wait.Kind, consumers, key); waiter != nil {
			return waiter
		}
	}
	return nil
}
