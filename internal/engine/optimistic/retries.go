package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A client repeats a request whose reply it has lost, with the same idempotency key. The commit of a job stores
// the reply under that key, and fails if the partition has the key already. The functions here then give the
// job the stored reply, so that its commands take effect only once.

// answerRepeated answers the jobs that were executed before, and reports whether there are any.
func (e *Runner) answerRepeated(jobs []*job) (found bool) {
	for i, j := range jobs {
		if j.storesReply() && e.answerFrom(j.sessionPartition, j, jobs[:i]) {
			found = true
		}
	}
	return found
}

// answerFrom answers a job with the reply that a partition has stored, if it has executed the job before. It
// also refuses a job whose predecessor is neither executed nor among the earlier jobs of its batch.
func (e *Runner) answerFrom(p *partition.Partition, j *job, earlier []*job) (found bool) {
	r, isNew := e.Set.Writer.Outcome(p, j.sessionBehind(earlier))
	if isNew {
		return false
	}
	j.answerWith(&r)
	j.position = max(j.position, p.Latest()) // on a single node, the first attempt may not be durable yet
	return true
}

// awaitSession waits while a transaction across partitions contains an earlier attempt of a write, or its
// predecessor. Only after that transaction does the partition know whether the write was executed.
func (e *Runner) awaitSession(p *partition.Partition, id command.Session) error {
	if l := p.Locks(); l == nil || !l.HasSession(id) {
		return nil
	}
	return e.AwaitBatches(p.Pending())
}

// mayStoreError reports whether a partition can store the error of a job for all attempts of its request. The
// error of a bundle is never stored, so that its stream stops until the proxy has sent the commands one by one.
func (b *batch) mayStoreError(j *job) bool {
	return j.session != nil && !j.readOnly && !j.request.IsBundle() && b.committer.hasFixedPartition(j)
}
