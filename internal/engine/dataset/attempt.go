package dataset

import (
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/request"
)

// NoteAttempt is called when a write has its place in the log's order. If it is the blocking command of a native
// client, NoteAttempt wakes the key's next remote waiter, whose command therefore comes after this one. It returns
// like keyqueue.Queues.Arrived.
func NoteAttempt(queues *keyqueue.Queues, r *request.Request) *keyqueue.Waiter {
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
