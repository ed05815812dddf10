package optimistic

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// In a cluster, a job without declared keys belongs to the partition of the first key that it uses. Only that
// partition knows whether the job was executed. So every retry of the client must use the same first key:
//
//   - math.random gives the same numbers in all attempts, because its seed comes from the idempotency key.
//   - TIME, RANDOMKEY, PUBLISH, os.clock and the like can give other results. If a job uses one of them before
//     its first key, a retry (request.Options.MayBeRetry) is not executed. It gets the stored reply, or an error.

// errMayHaveRun is not stored, so the client reports an unknown outcome. Never change it.
var errMayHaveRun = resp.Err(
	"an earlier attempt may have run the script in another partition: declare one of its keys")

// keylessState is what one attempt of a job has to remember for these rules.
type keylessState struct {
	seeds          uint64 // counts the scripts that have got a seed
	firstKeyVaries bool
}

// seed returns the seed of math.random for the next script of a job.
func (k *keylessState) seed(j *job, v clusterversion.Version) uint64 {
	if j.session == nil || j.slot != request.NoSlot {
		return rand.Uint64()
	}
	k.seeds++ // the scripts of one transaction get different numbers
	source := rand.New(rand.NewPCG(binary.LittleEndian.Uint64(j.session.ID[8:])+k.seeds, j.session.Seq))
	if v < clusterversion.V4 { // an older node may run another attempt, and it uses only 31 bits
		return uint64(source.Int32()) << 16
	}
	return source.Uint64()
}

// noteVaryingInput records that the job has got a value which another attempt may not get. That matters only
// before its first key.
func (ws *workspace) noteVaryingInput() {
	if ws.job.sessionPartition == nil {
		ws.keyless.firstKeyVaries = true
	}
}

// mayHaveRunElsewhere reports whether another partition may have executed an earlier attempt of a job
// that has just run.
func (k *keylessState) mayHaveRunElsewhere(j *job) bool {
	return k.firstKeyVaries && j.session != nil && j.request.MayBeRetry && !j.readOnly
}

// answerFromFirstPartition answers a retry whose first attempt was executed before the node was restarted
// with a peer address. A single node stores the replies of all jobs without declared keys in partition 0, whose
// leader gets the retry first.
func (e *Runner) answerFromFirstPartition(j *job) (found bool) {
	if j.session == nil || j.slot != request.NoSlot || !j.request.MayBeRetry {
		return false
	}
	// Any other status, such as an expired session, is for the partition of the job's first key to decide.
	r, isNew := e.Set.Writer.Outcome(e.Partitions[0], j.key)
	return !isNew && r.Status == wire.OK && e.answerFrom(e.Partitions[0], j, nil)
}

// answerFromAnyPartition answers a job if one of the partitions that this node leads has executed it
// before. Otherwise it returns notFound.
func (e *Runner) answerFromAnyPartition(j *job, notFound error) error {
	for _, p := range e.Present() {
		if !e.Leadership.Leads(p) {
			continue
		}
		grant, err := e.AwaitReadBarrier(p)
		if err == nil {
			err = e.awaitSession(p, *j.session)
		}
		if err == nil && e.answerFrom(p, j, nil) {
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
