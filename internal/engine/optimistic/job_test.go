package optimistic

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A client that loses its connection sends the request again, so one request may have several
// attempts. A reply is definitive if it is valid for all of them. For a write, that requires the
// reply to be stored in the log, where a retry finds it, unless the job succeeded without needing a
// log entry.
//
// Each case applies a sequence of events to a job, and then checks whether its reply is definitive
// and which of these outcomes it has:
//
//	outcomeOpen          no failure, and no reply had to be stored
//	outcomeStored        the reply is stored, so every retry receives it
//	outcomeNotStored     nothing was written, and the log could not store the reply
//	outcomeErrorToStore  the job failed, and its error has not been stored yet
//	outcomeFailed        the reply is an error that is not stored
//	outcomeRejected      the job has no reply of its own; the client receives job.err
func TestOutcome_ReportsWhetherTheReplyIsDefinitive(t *testing.T) {
	// These are the possible events. commit ends the job's commit with the given outcome, and fail
	// aborts the job. failWithStorableError aborts it with an error that should be stored for retries. retry
	// completes it with the stored reply of an earlier attempt.
	commit := func(result outcome) func(*job) { return func(j *job) { setOutcomes([]*job{j}, result) } }
	fail := func(err error) func(*job) { return func(j *job) { j.fail(err) } }
	failWithStorableError := func(j *job) {
		j.fail(resp.Err("the script has failed"))
		j.outcome = outcomeErrorToStore
	}
	retry := func(j *job) { j.replyWith(&command.Result{Status: wire.OK, Bytes: []byte(":1\r\n")}) }
	type steps []func(*job)
	// Each row lists the events in order, the expected outcome, and whether the reply is
	// definitive. For example, in "stored error" the script fails and the log stores its error, so
	// every retry receives the same error.
	for name, c := range map[string]struct {
		steps      steps
		want       outcome
		definitive bool
	}{
		"committed":             {steps{commit(outcomeStored)}, outcomeStored, true},
		"no log entry needed":   {steps{commit(outcomeOpen)}, outcomeOpen, true},
		"log rejects the reply": {steps{commit(outcomeNotStored)}, outcomeNotStored, false},
		// This error is not stored, even though the job's batch commits, so a retry could succeed.
		"error in a committed batch": {steps{fail(resp.Err("no")), commit(outcomeStored)}, outcomeFailed, false},
		// errReplyWritten aborts a job that has already written its own error reply.
		"killed":       {steps{fail(errReplyWritten)}, outcomeFailed, false},
		"stored error": {steps{failWithStorableError, commit(outcomeStored)}, outcomeStored, true},
		"log rejects the error": {steps{failWithStorableError, commit(outcomeNotStored)},
			outcomeErrorToStore, false},
		"needs the coordinator": {steps{fail(request.ErrNeedsCoordinator)}, outcomeRejected, false},
		"shutdown":              {steps{fail(request.ErrShutdown)}, outcomeRejected, false},
		// Once the job has the stored reply of an earlier attempt, a later failure does not change
		// its outcome.
		"retry":            {steps{retry, commit(outcomeNotStored)}, outcomeStored, true},
		"retry that fails": {steps{retry, fail(errReplyWritten)}, outcomeStored, true},
	} {
		// The session is the request's idempotency key, without which no reply would be stored.
		j := &job{w: &resp.Writer{Proto: 2}, session: &command.Session{Seq: 1}}
		for _, step := range c.steps {
			step(j)
		}
		if j.outcome != c.want || j.isDefinitive() != c.definitive || (j.err != nil) != (c.want == outcomeRejected) {
			t.Errorf("%s: outcome = %d, isDefinitive() = %v, err = %v; want outcome %d, isDefinitive() %v, "+
				"and an error only if rejected",
				name, j.outcome, j.isDefinitive(), j.err, c.want, c.definitive)
		}
	}
}
