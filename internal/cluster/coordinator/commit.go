package coordinator

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// Batch is a write to one or more partitions.
type Batch struct {
	Parts   []Part // in ascending order of partitions; not empty
	AllKeys bool   // see txn.Prepare
	PrepareHead
	// Timeout limits the wait for earlier batches, and then again the wait for the votes. Commit adds the time
	// that large parts need on the network.
	Timeout time.Duration
	// Sending is called after the wait for earlier batches, before PREPARE is sent. It may set Now, and may be nil.
	Sending func()
	// Locked is called when the batch is committed, before FINISH is sent. It may be nil.
	Locked func(id txn.ID)
	// AwaitsFinish lets Commit wait for Part.Applied, until the timeout for the votes.
	AwaitsFinish bool
}

// PrepareHead has the fields that a leader checks before it proposes a PREPARE. They are not written to the
// log.
type PrepareHead struct {
	// Owner is the number under which the leaders have reserved the keys, or Unreserved or Urgent.
	Owner uint64
	Now   int64 // the coordinator's time, unix ms
}

// Append appends the encoding that CutPrepareHead reads.
func (h PrepareHead) Append(body []byte) []byte { return varint.Append(body, h.Owner, uint64(h.Now)) }

// CutPrepareHead divides the body of a request exchange.Prepare. message is empty if the body is damaged, or has
// only a head.
func CutPrepareHead(body []byte) (head PrepareHead, message []byte) {
	in := exchange.NewReader(body)
	head = PrepareHead{Owner: in.Number(), Now: int64(in.Number())}
	return head, in.Rest()
}

// These values of PrepareHead.Owner mean that the batch has reserved no keys. A leader refuses an Unreserved
// batch while one of its own jobs has reserved keys, so that the job is not overtaken. It accepts an Urgent
// batch even then.
const (
	Unreserved = 0
	Urgent     = math.MaxUint64
)

// Part has the checks and writes of a Batch in one partition. txn.Prepare explains the fields.
type Part struct {
	Partition  int
	LastSlot   uint16
	AfterIndex uint64
	Body       []byte

	// Index is set by Commit to the log index of the partition's vote. It stays 0 without a vote.
	Index uint64
	// Applied is set by Commit, if Batch.AwaitsFinish is set, to the log index of the partition's FINISH. It
	// stays 0 if that answer does not arrive in time.
	Applied uint64
}

// abortTimeout is how long Commit waits for a participant to apply an abort.
const abortTimeout = 3 * time.Second

// Commit returns nil when a batch is committed. The partitions apply it a moment later, and keep its keys
// locked until then.
//
// The error is one of this package, or a *wire.Error with which a leader has refused its part, for example
// for its memory limit. The end of ctx has the same effect as the end of Batch.Timeout.
func (c *Coordinator) Commit(ctx context.Context, b *Batch) error {
	e := c.currentEpoch()
	if e == nil {
		return ErrNotCoordinator
	}
	timeout := b.Timeout
	for _, part := range b.Parts {
		if !c.node.HasLeader(part.Partition) {
			return &UnavailableError{part.Partition}
		}
		timeout += exchange.TravelTime(len(part.Body))
	}
	inEpoch, cancel := context.WithCancel(e.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	waiting, cancelWaiting := context.WithTimeout(inEpoch, timeout)
	defer cancelWaiting()
	id, err := e.begin(waiting, b.Parts)
	if err != nil {
		return err
	}
	if b.Sending != nil {
		b.Sending()
	}
	voting, cancelVoting := context.WithTimeout(inEpoch, timeout)
	defer cancelVoting()
	verdicts, err := e.prepare(voting, id, b)
	if err != nil {
		return e.abort(id, b.Parts, verdicts, err)
	}

	if b.Locked != nil {
		b.Locked(id)
	}
	c.committed.Add(1)
	applied := e.finishCommitted(id, b)
	if b.AwaitsFinish {
		awaitFinish(voting, applied, b.Parts)
	}
	return nil
}

// finished is the answer to a FINISH.
type finished struct {
	partition int
	index     uint64
}

// finishCommitted sends FINISH for a committed batch. With AwaitsFinish, it returns a channel that will receive
// the answers.
func (e *epoch) finishCommitted(id txn.ID, b *Batch) (applied chan finished) {
	if b.AwaitsFinish {
		applied = make(chan finished, len(b.Parts))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, part := range b.Parts {
		e.finish(part.Partition, id, true, applied)
		e.participants[part.Partition].mayFollow = true
		e.participants[part.Partition].inBatch = false
	}
	e.notify()
	return applied
}

// awaitFinish sets Part.Applied, until ctx ends.
func awaitFinish(ctx context.Context, applied <-chan finished, parts []Part) {
	for range parts {
		select {
		case answer := <-applied:
			i := slices.IndexFunc(parts, func(p Part) bool { return p.Partition == answer.partition })
			parts[i].Applied = answer.index
		case <-ctx.Done():
			return
		}
	}
}

// prepare sends PREPARE to all participants, and returns one vote for each part (0: no vote). It stops waiting
// at the first vote that is not yes, and returns the reason as the error.
func (e *epoch) prepare(ctx context.Context, id txn.ID, b *Batch) (verdicts []txn.Verdict, failure error) {
	participants := make([]int, len(b.Parts))
	for i, part := range b.Parts {
		participants[i] = part.Partition
	}
	calls := make([]*exchange.Call, len(b.Parts))
	for i, part := range b.Parts {
		message := txn.Prepare{
			ID: id, Participants: participants, AllKeys: b.AllKeys,
			LastSlot: part.LastSlot, AfterIndex: part.AfterIndex, Body: part.Body,
		}
		body := b.PrepareHead.Append(make([]byte, 0, len(part.Body)+64))
		request := exchange.Request{Kind: exchange.Prepare, Partition: part.Partition, Body: message.Append(body)}
		calls[i] = e.exchange.Start(request)
	}

	verdicts = make([]txn.Verdict, len(b.Parts))
	for i, call := range calls {
		if failure == nil {
			verdicts[i], failure = e.awaitVote(ctx, call, &b.Parts[i])
		}
		call.Drop()
	}
	return verdicts, failure
}

// awaitVote returns an error unless the vote is yes.
func (e *epoch) awaitVote(ctx context.Context, call *exchange.Call, part *Part) (txn.Verdict, error) {
	body, err := call.Wait(ctx)
	if errors.Is(err, exchange.ErrNoAnswer) {
		return 0, &UnavailableError{part.Partition}
	}
	var answer txn.Answer
	if err == nil {
		answer, err = txn.DecodeAnswer(body)
	}
	if err != nil {
		// A refusal without a log entry does not count as a vote of no. The request may have been sent twice,
		// and the partition may have logged a yes for the first copy.
		return 0, err
	}
	part.Index = answer.Index
	switch answer.Verdict {
	case txn.Yes:
		return txn.Yes, nil
	case txn.Stale:
		e.end()
		return 0, ErrNotCoordinator
	case txn.Moved:
		return txn.Moved, ErrMoved
	}
	return answer.Verdict, ErrConflict
}

// abort ends a batch in which a participant has not voted yes. It returns cause as soon as the batch can never
// be committed: a participant has logged a no, or has applied the abort. Until then, a new coordinator could
// find a yes in all participants and commit the batch. So if neither happens in time, the result is
// ErrUnknownOutcome.
func (e *epoch) abort(id txn.ID, parts []Part, verdicts []txn.Verdict, cause error) error {
	applied := make(chan finished, len(parts))
	refused := false
	e.mu.Lock()
	for i, part := range parts {
		p := e.participants[part.Partition]
		p.inBatch = false
		p.mayFollow = verdicts[i] == txn.Yes // a yes proves that it has applied all earlier FINISH messages
		if verdicts[i] > txn.Stale {
			refused = true
		} else {
			e.finish(part.Partition, id, false, applied)
		}
	}
	e.notify()
	e.mu.Unlock()

	if !refused {
		select {
		case <-applied:
		case <-e.ctx.Done():
			cause = ErrUnknownOutcome
		case <-time.After(abortTimeout):
			cause = ErrUnknownOutcome
		}
	}
	if cause == ErrUnknownOutcome {
		e.unknown.Add(1)
	} else {
		e.aborted.Add(1)
	}
	return cause
}
