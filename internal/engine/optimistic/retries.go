package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file ensures that a job, such as a script or a transaction, takes effect only once, even if
// its client retries it. A client that has lost a reply resends the request with the same
// idempotency key (a command.Session). A job's commit stores the reply under that key in a
// partition (a shard of the keyspace), and fails if the partition already has a reply for the key.
// The functions in this file then complete the job with the stored reply.
//
// For example, a script increments a counter to 5, but the reply is lost. The retry runs on a
// private copy of the counter and computes 6. Its commit fails because the key already has a reply,
// so the copy is discarded and the client receives the stored 5.
//
// A request may also name a predecessor, an earlier request that must take effect first. A proxy
// uses this to keep the requests that it forwards for one client, called a stream, in order.

// replyToRetries completes the jobs that have already been executed, using their stored replies. It
// reports whether there were any.
func (e *Runner) replyToRetries(jobs []*job) (found bool) {
	for i, j := range jobs {
		if j.storesReply() && e.replyFrom(j.sessionPartition, j, jobs[:i]) {
			found = true
		}
	}
	return found
}

// replyFrom completes j with the reply that p has stored for it, if p has already executed the
// request. It also rejects j if its predecessor has not been executed and is not in earlier, the
// jobs that precede j in its batch. It reports whether it completed or rejected j.
func (e *Runner) replyFrom(p *partition.Partition, j *job, earlier []*job) (found bool) {
	r, isNew := e.Set.Writer.Outcome(p, j.sessionAfter(earlier))
	if isNew {
		return false
	}
	j.replyWith(&r)
	// On a standalone node, the original attempt may not be durable yet, so hold back the reply
	// until the log has been written up to the partition's latest write.
	j.position = max(j.position, p.Latest())
	return true
}

// awaitSession waits for any pending cross-partition transaction that contains an earlier attempt
// of the given write, or its predecessor. Until that transaction finishes, the partition cannot
// know whether the write was executed.
func (e *Runner) awaitSession(p *partition.Partition, id command.Session) error {
	if l := p.Locks(); l == nil || !l.HasSession(id) {
		return nil
	}
	return e.AwaitBatches(p.Prepared())
}

// mayStoreError reports whether j's error can be stored as the result of all attempts of its
// request. Storing it keeps a delayed attempt from writing after the client has received the error.
// This works only if every attempt goes to the same partition, and is unnecessary for a read-only
// job.
//
// The error of a bundle, a group of independent commands that a proxy sends as one transaction, is
// never stored. Its stream must stay stopped until the proxy has resent the commands individually.
func (b *jobBatch) mayStoreError(j *job) bool {
	return j.session != nil && !j.readOnly && !j.request.Bundled && b.committer.hasFixedPartition(j)
}

// replyIfExecuted is called instead of rejecting j for lack of memory. If this node knows that an
// earlier attempt has been executed, it completes j with the stored reply and returns true.
func (e *Runner) replyIfExecuted(j *job) bool {
	p := j.sessionPartition
	if !j.storesReply() || p == nil || !e.Leadership.Leads(p) {
		return false
	}
	id := j.key
	id.After = 0
	if r, isNew := e.Set.Writer.Outcome(p, id); !isNew && r.Status == wire.OK {
		j.replyWith(&r)
		j.position = max(j.position, p.Latest())
	}
	return j.outcome == outcomeStored
}
