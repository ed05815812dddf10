package direct

import (
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A Proposer executes one client's writes in a cluster. It encodes a request as one log entry for
// each partition (shard of the keyspace) that it uses, and proposes each entry to that partition's
// Raft group. The commands run only when their entry has been committed and is applied, so the
// reply is deferred until then.
//
// A connection calls Write for each request in its client's pipeline, and then calls Flush once.
type Proposer struct {
	sender
	unflushed bool // a write has been proposed since the last Flush
}

// NewProposer returns a Proposer for client. The Proposer must not be copied after first use.
func NewProposer(
	data *dataset.Dataset, queues *keyqueue.Queues, client request.Client, finished dataset.Finished,
) Proposer {
	return Proposer{sender: sender{data, queues, client, finished}}
}

// Write starts a request whose keys are located by route. If it returns true, the reply will be
// delivered to the client later. If it returns false, nothing was proposed, and out already holds
// the reply or error. Only a WRITEBATCH, the native protocol's batch of independent writes, may
// have keys in more than one partition.
func (s *Proposer) Write(r *request.Request, route *dataset.Route, out *request.Reply) (pending bool) {
	// w holds the request's state until its reply is complete. encode stores the entries in
	// w.parts.
	w := writePool.Get().(*write)
	w.begin(&s.sender, r, route, out)
	err := w.encode(r)
	if err == nil && len(w.parts) > 0 {
		err = w.propose(w.holdExpiry(r))
	}
	if err != nil || len(w.parts) == 0 {
		w.releaseHold()
		w.end(out, err)
		return false
	}
	// If r is a blocking pop, its place in the log is now fixed, so the next client that is blocked
	// on the key can be woken without overtaking it.
	w.waiter = dataset.RecordAttempt(w.queues, r)
	s.unflushed = true
	// Drop the extra count that propose added to w.outstanding.
	w.partDone()
	return true
}

// propose submits each entry to its partition's Raft group as an independent write. If the first
// entry cannot be proposed, the whole request fails. After that, an error fails only the items of
// the affected partition.
func (w *write) propose(now int64) error {
	parts := w.parts
	w.deferReply()
	w.concurrent = len(parts) > 1
	// outstanding counts the unfinished entries, and the reply is released when partDone brings it
	// to 0. Raft may apply an entry at any moment, so an extra count keeps the reply from
	// completing until Write has finished with w.
	w.outstanding.Store(int32(len(parts)) + 1)
	for i := range parts {
		_, err := w.data.Commit(&dataset.Submission{Now: now, Parts: parts[i : i+1]})
		switch {
		case err == nil:
		case i == 0:
			return err
		default:
			parts[i].Sink.Failed(err)
		}
	}
	return nil
}

// Flush wakes Raft to process the writes that were proposed since the previous call. Write does not
// wake Raft itself, so that the writes of a client's pipeline can share one Raft entry.
func (s *Proposer) Flush() {
	if s.unflushed {
		s.unflushed = false
		s.data.Set.Writer.FlushProposals()
	}
}
