package dataset

import (
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/request"
)

// RecordAttempt keeps remote clients that block on the same key in first-come, first-served order.
//
// A remote client, such as a proxy, pops in two steps. It first waits in the key's queue until it
// is told that an element is reserved for it, and then sends the blocking command itself, which is
// called an attempt. Suppose that A and B are waiting for a list, and two elements are pushed. If
// both were notified together, B's BLPOP could reach the log first and take the first element. Only
// A is therefore notified. When A's BLPOP arrives, RecordAttempt wakes B, whose command is then
// certain to follow A's in the log. It must be called as soon as r's position in the log is fixed.
//
// RecordAttempt returns the waiter that reserved an element for r, or nil if there is none. The
// caller must call Leave for that waiter once r has been executed; see keyqueue.Queues.Arrived.
func RecordAttempt(queues *keyqueue.Queues, r *request.Request) *keyqueue.Waiter {
	// A remote attempt is a single blocking command (one that has Spec.Wait) that arrived over
	// VegaDB's native protocol and did not itself wait on this node.
	if !r.Native || r.Form != request.Single || r.Commands[0].Spec.Wait == nil || r.QueuedHere || queues.Empty() {
		return nil
	}
	cmd := &r.Commands[0]
	// Each source key has one queue per data type and stream consumer group. The reservation may be
	// in the queue of any source.
	wait := cmd.Spec.Wait
	consumers := wait.ConsumersOf(cmd.Args)
	for _, key := range wait.SourcesOf(cmd.Spec, cmd.Args) {
		if waiter := queues.Arrived(wait.Kind, consumers, key); waiter != nil {
			return waiter
		}
	}
	return nil
}
