package optimistic

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file determines a job's reply, and whether a partition stores it for client retries. A request
// may carry an idempotency key, under which the reply is stored so that a retry is not executed
// again. A proxy can also send requests as a stream, in which each one names the idempotency key of
// its predecessor and may take effect only after it.

// An outcome describes what kind of reply a job has, and whether its partition stores that reply
// for retries. The possible transitions are:
//
//	open ─┬─▶ stored, notStored            at the commit, if the job has an idempotency key
//	      ├─▶ errorToStore ─▶ stored
//	      └─▶ failed, rejected
type outcome uint8

const (
	// outcomeOpen means that the job has not failed, and will run again after a conflict. It is
	// also the last outcome of a successful job whose reply does not need to be stored.
	outcomeOpen outcome = iota
	// outcomeErrorToStore means that the job has failed and will not run again, but the next commit
	// must store its error. Otherwise a delayed attempt of the same request could write after the
	// client has received the error.
	outcomeErrorToStore

	// The remaining outcomes are final.

	// outcomeStored means that the partition has stored the reply, from either this attempt or an
	// earlier one. Every retry receives that reply.
	outcomeStored
	// outcomeNotStored means that the job wrote nothing and the log could not store its reply, for
	// example because the disk is full.
	outcomeNotStored
	// outcomeFailed means that the reply is a RESP error that is not stored.
	outcomeFailed
	// outcomeRejected means that the job produced no reply of its own. The client receives job.err,
	// such as a redirect.
	outcomeRejected
)

// isFinal reports whether the outcome can no longer be changed by a commit.
func (o outcome) isFinal() bool { return o > outcomeErrorToStore }

// errReplyWritten aborts a job that has already written its own error reply, such as a killed
// script.
var errReplyWritten = errors.New("the script was aborted")

// errRolledBack is returned when a command in an AllOrNothing request fails. Like the result of a
// script, that failure depends on the data, so the job's outcome stays open. Its keys are still
// checked and its reply is stored, but its writes are discarded.
var errRolledBack = errors.New("the transaction was rolled back")

// fail makes err the job's reply and sets the outcome accordingly.
func (j *job) fail(err error) {
	j.statistics.written = nil
	if errors.Is(err, errReplyWritten) {
		j.outcome = cmp.Or(j.outcome, outcomeFailed) // keep outcomeStored if a stored reply was found
		return
	}
	j.w.Buf = nil // a large reply may have caused the error
	j.w.Charge()
	j.statistics.reason = request.ReasonOf(err)
	request.WriteError(j.w, dataset.ClientError(err, j.slot))
	respErr, isReply := errors.AsType[*resp.Error](err)
	j.outcome = outcomeRejected
	switch {
	case !isReply:
		j.err = err
	case respErr == request.ErrShutdown:
		// Use a status that makes a native client retry. The retry is necessary because an earlier
		// attempt may have been executed.
		j.err = dataset.ErrShuttingDown
	default:
		j.outcome = outcomeFailed
	}
}

// storesReply reports whether committing the job also stores its reply.
func (j *job) storesReply() bool { return j.session != nil && !j.outcome.isFinal() }

// storedMissingScript is stored instead of the reply to an EVALSHA whose script is missing, so that a
// retry learns the reason too. It is the NOSCRIPT error followed by a second RESP value. A script can
// return the same error, but never two values. The slice must not be modified.
var storedMissingScript = []byte("-" + request.ErrNoScript.Error() + "\r\n_\r\n")

// replyToStore returns the reply that the commit should store for retries, or nil to omit it. If
// the reply is omitted, a retry is still recognized, but receives an error instead.
//
// The reply of a job without side effects is omitted if it is large or exceeds the partition's
// budget for stored replies. Any reply is omitted if it is much larger than the maximum value size,
// because it would double the size of the entry.
func (j *job) replyToStore() []byte {
	if j.statistics.reason == wire.MissingScript {
		return storedMissingScript
	}
	if len(j.w.Buf) > largeCommitBytes && len(j.w.Buf) > j.conn.runner.ordinaryBytes() {
		return nil
	}
	maxBytes := command.SmallReplyBytes
	if j.request.InStream {
		maxBytes = request.MaxStreamedReplyBytes
	}
	if !j.hasEffects && (j.replyBudgetFull || len(j.w.Buf) > maxBytes) {
		return nil
	}
	return j.w.Buf
}

// isDefinitive reports whether the reply is valid for all attempts of the request, both earlier and
// later ones. If it is not, another attempt may have written, and the client must not rely on the
// reply. The reply to a read that has a predecessor is valid only together with the predecessor's
// reply, which may not have been stored either.
func (j *job) isDefinitive() bool {
	switch j.outcome {
	case outcomeOpen, outcomeStored:
		return true
	case outcomeNotStored:
		return j.readOnly || (j.key.After == 0 && j.readsInStream())
	}
	return j.readOnly
}

// readsInStream reports whether the job is a read within a proxy stream. Its reply is stored only
// so that the next request can name it as its predecessor.
func (j *job) readsInStream() bool { return j.request.AsksForJob && j.request.IsPlainRead() }

// sessionAfter returns j's idempotency key for a commit that j shares with the earlier jobs. If j's
// predecessor is one of those jobs, the result omits the predecessor, because the partition cannot
// know about it yet.
func (j *job) sessionAfter(earlier []*job) command.Session {
	id := j.key
	if slices.ContainsFunc(earlier, j.follows) {
		id.After = 0
	}
	return id
}

// isSameRequest reports whether j and other are attempts of the same request. The job j must have
// an idempotency key.
func (j *job) isSameRequest(other *job) bool {
	return j.key.Seq == other.key.Seq && j.key.ID == other.key.ID
}

// replyWith completes j with the result that a partition has stored under its idempotency key.
//
// If j is a read whose reply was too large to store, it runs again without its idempotency key
// instead. It cannot observe a later write from its own stream, because the partition has rejected
// those writes.
func (j *job) replyWith(r *command.Result) {
	if r.Kind == command.ResultOmitted && j.readsInStream() {
		j.session = nil
		return
	}
	if r.Status != wire.OK {
		j.fail(wire.NewError(r.Status, r.Reason()))
		return
	}
	j.w.Buf = append(j.w.Buf[:0], r.Bytes...)
	j.outcome = outcomeStored
	j.messages = messageState{ofEarlierAttempt: true}
	j.statistics = statistics{}
	if bytes.Equal(r.Bytes, storedMissingScript) {
		j.w.Buf = j.w.Buf[:0]
		j.w.Error(request.ErrNoScript)
		j.statistics.reason = wire.MissingScript
	}
	if j.hasScript && j.monitored() {
		j.statistics.monitorLines.Text = []byte(
			"[0 lua] \"... (not available: an earlier attempt ran the script)\"\r\n")
	}
	if j.request.Tracker != nil {
		j.request.Tracker.UsedUnknown() // the original attempt may have used different keys
	}
}

// exceedReplyBudget handles a partition that has no memory left to store j's reply. A job with side
// effects fails, whereas any other job continues without storing its reply. The result reports
// whether the job failed.
func (j *job) exceedReplyBudget() (fails bool) {
	if j.hasEffects {
		j.fail(request.ErrReplyBudgetFull)
		return true
	}
	j.replyBudgetFull = true
	return false
}

// hasPredecessor reports whether other immediately precedes j in a proxy stream.
func (j *job) hasPredecessor(other *job) bool {
	return j.key.After != 0 && j.key.After == other.key.Seq && j.key.ID == other.key.ID
}

// follows reports whether other is j's predecessor and has a reply that allows j to be committed
// after it in the same entry.
func (j *job) follows(other *job) bool {
	if !j.hasPredecessor(other) || !other.storesReply() {
		return false
	}
	reply := other.replyToStore()
	return reply != nil && command.MayBeFollowed(&command.Result{Bytes: reply})
}
