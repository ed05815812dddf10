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

// This file implements the normal path of two-phase commit. Commit sends PREPARE to every partition
// that a batch touches (its participants), collects their votes, and then sends FINISH to commit or
// abort the batch. See the package documentation for the protocol, and recovery.go for what happens
// when the coordinator fails.

// A TxnBatch holds the writes of one or more transactions, divided by partition. Commit applies
// them atomically in a single round of two-phase commit.
type TxnBatch struct {
	Parts   []Part // sorted by partition; must not be empty
	AllKeys bool   // see txn.Prepare
	PrepareHead
	// Window, unless it is zero, is the period in which the leaders must propose the PREPARE.
	Window exchange.Window
	// Timeout bounds the wait for earlier batches and, separately, the wait for the votes. Commit
	// extends it by the time needed to transmit large parts.
	Timeout time.Duration
	// Sending, if not nil, is called after the wait for earlier batches and just before PREPARE is
	// sent. It may set PrepareHead.Now.
	Sending func()
	// Locked, if not nil, is called once the batch is committed but before FINISH is sent, while
	// the keys are still locked.
	Locked func(id txn.ID)
	// AwaitsFinish makes Commit wait for the replies to FINISH and fill in Part.Applied. This wait
	// shares the timeout for the votes.
	AwaitsFinish bool
}

// PrepareHead holds the fields that a partition's leader checks before it proposes a PREPARE. They
// are sent in front of the message and are not written to the log.
type PrepareHead struct {
	// Owner identifies the reservation under which the leaders are holding the batch's keys, to
	// keep other writes away from them. If there is no reservation, it is Unreserved or Urgent.
	Owner uint64
	Now   int64 // the coordinator's clock, in Unix milliseconds
}

// Append appends the encoding of h to body. CutPrepareHead decodes it.
func (h PrepareHead) Append(body []byte) []byte { return varint.Append(body, h.Owner, uint64(h.Now)) }

// CutPrepareHead splits the body of an exchange.Prepare request into its head and the PREPARE
// message. The message is empty if the body is corrupt or contains only a head.
func CutPrepareHead(body []byte) (head PrepareHead, message []byte) {
	in := exchange.NewReader(body)
	head = PrepareHead{Owner: in.Number(), Now: int64(in.Number())}
	return head, in.Rest()
}

// These values of PrepareHead.Owner indicate that the batch has not reserved any keys. A leader
// rejects an Unreserved batch while one of its own jobs holds a reservation, so that the batch
// cannot overtake the job. It accepts an Urgent batch regardless.
const (
	Unreserved = 0
	Urgent     = math.MaxUint64
)

// A Part holds the checks and writes of a TxnBatch for one partition. See txn.Prepare for the
// meaning of the input fields.
type Part struct {
	Partition  int
	LastSlot   uint16
	AfterIndex uint64
	Body       []byte

	// Index is set by Commit to the log index of the partition's vote. It remains 0 if no vote was
	// received.
	Index uint64
	// Applied is set by Commit to the log index of the partition's FINISH, if TxnBatch.AwaitsFinish
	// is true. It remains 0 if the reply does not arrive in time.
	Applied uint64
}

// abortTimeout is how long Commit waits for a participant to apply an abort.
const abortTimeout = 3 * time.Second

// Commit runs two-phase commit for b and returns nil if the batch was committed. The partitions
// apply the writes shortly afterward, and keep the keys locked until they do.
//
// Otherwise it returns one of this package's errors, or the *wire.Error with which a leader
// rejected its part, for example because of its memory limit. Canceling ctx has the same effect as
// the expiry of b.Timeout.
func (c *Coordinator) Commit(ctx context.Context, b *TxnBatch) error {
	e := c.currentEpoch()
	if e == nil {
		return ErrNotCoordinator
	}
	timeout := b.Timeout + b.Window.Wait
	for _, part := range b.Parts {
		if !c.node.HasLeader(part.Partition) {
			return &UnavailableError{part.Partition}
		}
		timeout += exchange.TravelTime(len(part.Body))
	}
	// Stop waiting when either ctx is canceled or this node ceases to be the coordinator.
	epochCtx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	waitCtx, cancelWait := context.WithTimeout(epochCtx, timeout)
	defer cancelWait()
	id, err := e.begin(waitCtx, b.Parts)
	if err != nil {
		return err
	}
	if b.Sending != nil {
		b.Sending()
	}
	voteCtx, cancelVote := context.WithTimeout(epochCtx, timeout)
	defer cancelVote()
	verdicts, err := e.prepare(voteCtx, id, b)
	if err != nil {
		return e.abort(id, b.Parts, verdicts, err)
	}

	if b.Locked != nil {
		b.Locked(id)
	}
	c.committed.Add(1)
	applied := e.finishCommitted(id, b)
	if b.AwaitsFinish {
		awaitFinish(voteCtx, applied, b.Parts)
	}
	return nil
}

// finishReply reports that a partition applied a FINISH at the given log index.
type finishReply struct {
	partition int
	index     uint64
}

// finishCommitted sends FINISH to the participants of a committed batch and releases them for the
// next batch. If b.AwaitsFinish is set, it returns a channel that receives their replies.
func (e *epoch) finishCommitted(id txn.ID, b *TxnBatch) (applied chan finishReply) {
	if b.AwaitsFinish {
		applied = make(chan finishReply, len(b.Parts))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, part := range b.Parts {
		e.finish(part.Partition, id, true, applied)
		// Every participant voted yes, so the next PREPARE may follow this FINISH without waiting
		// for its reply.
		e.participants[part.Partition].mayFollow = true
		e.participants[part.Partition].inBatch = false
	}
	e.notify()
	return applied
}

// awaitFinish records each partition's reply in Part.Applied. It returns when all partitions have
// replied or ctx is done.
func awaitFinish(ctx context.Context, applied <-chan finishReply, parts []Part) {
	for range parts {
		select {
		case reply := <-applied:
			i := slices.IndexFunc(parts, func(p Part) bool { return p.Partition == reply.partition })
			parts[i].Applied = reply.index
		case <-ctx.Done():
			return
		}
	}
}

// prepare sends PREPARE to all participants and returns one verdict per part, which is 0 if no vote
// was received. It stops waiting at the first participant that does not vote yes, and returns the
// reason as failure.
func (e *epoch) prepare(ctx context.Context, id txn.ID, b *TxnBatch) (verdicts []txn.Verdict, failure error) {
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
		request := exchange.Request{Kind: exchange.Prepare, Partition: part.Partition}
		body := make([]byte, 0, len(part.Body)+96)
		if !b.Window.IsZero() {
			request.Kind = exchange.PrepareWithin
			body = b.Window.Append(body)
		}
		request.Body = message.Append(b.PrepareHead.Append(body))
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

// awaitVote waits for one participant's vote. It returns an error unless the vote is yes.
func (e *epoch) awaitVote(ctx context.Context, call *exchange.Call, part *Part) (txn.Verdict, error) {
	body, err := call.Wait(ctx)
	if errors.Is(err, exchange.ErrNoReply) {
		return 0, &UnavailableError{part.Partition}
	}
	var reply txn.Reply
	if err == nil {
		reply, err = txn.DecodeReply(body)
	}
	if err != nil {
		// A rejection that was not logged does not count as a "no" vote. The request may have been
		// sent twice, and the partition may have logged a "yes" for the first copy.
		return 0, err
	}
	part.Index = reply.Index
	switch reply.Verdict {
	case txn.Yes:
		return txn.Yes, nil
	// A newer coordinator has fenced this partition, so this epoch is over.
	case txn.Stale:
		e.end()
		return 0, ErrNotCoordinator
	case txn.Moved:
		return txn.Moved, ErrMoved
	}
	return reply.Verdict, ErrConflict
}

// abort aborts a batch for which some participant did not vote yes.
//
// It returns cause as soon as the batch is certain never to commit, which is the case once a
// participant has logged a "no" vote or applied the abort. Until then, a new coordinator could find
// that all participants voted yes and commit the batch. If neither happens in time, abort therefore
// returns ErrUnknownOutcome.
func (e *epoch) abort(id txn.ID, parts []Part, verdicts []txn.Verdict, cause error) error {
	applied := make(chan finishReply, len(parts))
	votedNo := false
	e.mu.Lock()
	for i, part := range parts {
		p := e.participants[part.Partition]
		p.inBatch = false
		// A yes vote proves that the partition has applied all earlier FINISH messages.
		p.mayFollow = verdicts[i] == txn.Yes
		// The verdicts above Stale are "no" votes. Only the other partitions need a FINISH to abort
		// the batch.
		if verdicts[i] > txn.Stale {
			votedNo = true
		} else {
			e.finish(part.Partition, id, false, applied)
		}
	}
	e.notify()
	e.mu.Unlock()

	if !votedNo {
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
