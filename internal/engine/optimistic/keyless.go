package optimistic

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file makes it safe for a client to retry a job that declares no keys, such as EVAL with a
// key count of 0. A retry is recognized by its idempotency key, under which a partition has stored
// the reply. In a cluster, a job without declared keys belongs to the partition of the first key
// that it uses, and only that partition records whether the job was executed. Every retry must
// therefore arrive at the same first key:
//   - math.random returns the same numbers in every attempt, because it is seeded from the
//     idempotency key.
//   - TIME, RANDOMKEY, PUBLISH, os.clock and similar calls can return different results. If a job
//     uses one of them before its first key, a possible retry (request.Options.MayBeRetry) is not
//     committed. It receives either the stored reply or an error.

// errMayHaveRun is returned for a retry that cannot be executed safely. It is not stored, so the
// client reports an unknown outcome. The error is shared and must not be modified.
var errMayHaveRun = resp.Err(
	"an earlier attempt may have run the script in another partition; declare at least one of the script's keys")

// keylessState holds the per-attempt state that is needed to enforce these rules. In the functions
// below, j.session is the job's idempotency key (nil if the client never retries), j.slot is
// request.NoSlot if the job declares no keys, and j.sessionPartition is nil until such a job has
// used its first key.
type keylessState struct {
	seeds          uint64 // number of scripts that have been given a seed
	firstKeyVaries bool
}

// seed returns the math.random seed for the next script that j runs.
func (k *keylessState) seed(j *job) uint64 {
	if j.session == nil || j.slot != request.NoSlot {
		return rand.Uint64()
	}
	k.seeds++ // give each script in a transaction different numbers
	// The last 8 bytes of a session ID are random, and are the same in every attempt.
	source := rand.New(rand.NewPCG(binary.LittleEndian.Uint64(j.session.ID[8:])+k.seeds, j.session.Seq))
	return source.Uint64()
}

// recordVaryingInput records that the job has obtained a value that could differ in another
// attempt. This matters only if the job has not used its first key yet.
func (ws *workspace) recordVaryingInput() {
	if ws.job.sessionPartition == nil {
		ws.keyless.firstKeyVaries = true
	}
}

// mayHaveRunElsewhere reports whether an earlier attempt of j, which has just run, may have been
// executed by a different partition.
func (k *keylessState) mayHaveRunElsewhere(j *job) bool {
	return k.firstKeyVaries && j.session != nil && j.request.MayBeRetry && !j.readOnly
}

// replyFromFirstPartition looks for j's stored reply in partition 0, and reports whether it found
// one. This covers a request that was executed on a standalone node, and is retried after the node
// was restarted as a cluster. A standalone node stores the replies of all jobs without declared
// keys in partition 0, and that partition's leader is the first to receive the retry.
func (e *Runner) replyFromFirstPartition(j *job) (found bool) {
	if j.session == nil || j.slot != request.NoSlot || !j.request.MayBeRetry {
		return false
	}
	// Leave any other status, such as an expired session, to the partition of the job's first key.
	r, isNew := e.Set.Writer.Outcome(e.Partitions[0], j.key)
	return !isNew && r.Status == wire.OK && e.replyFrom(e.Partitions[0], j, nil)
}

// replyFromAnyPartition looks for j's stored reply in all partitions that this node leads. If it
// finds the reply, it completes j with it and returns nil. Otherwise it returns notFound.
func (e *Runner) replyFromAnyPartition(j *job, notFound error) error {
	for _, p := range e.Present() {
		if !e.Leadership.Leads(p) {
			continue
		}
		grant, err := e.AwaitReadBarrier(p)
		if err == nil {
			err = e.awaitSession(p, *j.session)
		}
		if err == nil && e.replyFrom(p, j, nil) {
			return nil
		}
		if err == nil && grant.Recheck {
			err = e.Leadership.EndRead(p, grant)
		}
		if _, moved := errors.AsType[*partition.NotLeaderError](err); err != nil && !moved {
			return err
		}
	}
	return notFound
}
