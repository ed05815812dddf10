package direct

import (
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/keyqueue"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Proposer executes the writes of one client in a cluster. It proposes their entries to Raft, and completes each
// reply when its entries are applied.
type Proposer struct {
	sender
	unflushed bool // a write was proposed since the last Flush
}

// NewProposer returns the Proposer of a client. It must not be copied after its first use.
func NewProposer(
	data *dataset.Dataset, queues *keyqueue.Queues, client request.Client, finished dataset.Finished,
) Proposer {
	return Proposer{sender: sender{data, queues, client, finished}}
}

// Write executes a request. It works like request.Backend.Execute. Only a WRITEBATCH may have keys in several
// partitions.
func (s *Proposer) Write(r *request.Request, at *dataset.Route, out *request.Reply) (pending bool) {
	w := writes.Get().(*write)
	w.begin(&s.sender, r, at, out)
	err := w.encode(r)
	if err == nil && len(w.parts) > 0 {
		err = w.propose(r.Now)
	}
	if err != nil || len(w.parts) == 0 {
		w.end(out, err)
		return false
	}
	w.waiter = dataset.NoteAttempt(w.queues, r)
	s.unflushed = true
	w.partDone()
	return true
}

// propose passes each entry to the Raft group of its partition, as a separate write. Once the first entry is
// proposed, an error fails only the items of its own partition.
func (w *write) propose(now int64) error {
	parts := w.parts
	w.deferReply()
	w.concurrent = len(parts) > 1
	w.missing.Store(int32(len(parts)) + 1)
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

// Flush wakes Raft for the writes since the last call. It starts only now, so that the writes of a pipeline share
// a Raft entry.
func (s *Proposer) Flush() {
	if s.unflushed {
		s.unflushed = false
		s.data.Set.Writer.FlushProposals()
	}
}
