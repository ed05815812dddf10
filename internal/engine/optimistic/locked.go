package optimistic

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
)

// awaitUnlocked waits while a transaction across partitions (package txn) has locked a key that the job is about
// to copy. Otherwise the job's commit would fail. If the wait is long, the job leaves its lane like a slow
// script, and the other jobs go on. The job's own entry needs no such care: the leader delays it until the
// locks are gone, and its checks decide.
func (s *localSource) awaitUnlocked(p *node.Partition, key []byte) error {
	if l := p.Locks(); l == nil || s.partition == nil || !l.HasKey(key) {
		return nil
	}
	pending := p.Pending()
	left := slowAfter - time.Since(pending.Since)
	// A key that the transaction only reads can be copied. But its lock delays the job's commit, and with it the
	// whole lane, so a job that may write stops here if the lock is old.
	if pending.Locks == nil || !pending.Writes(key) && (left > 0 || s.ws.job.readOnly) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.runner.Ctx, left)
	defer cancel()
	if pending.Wait(ctx) == nil {
		return nil
	}
	// Slow jobs queue at a semaphore. If each of them then waited for node.MaxLockWait, their waits would add
	// up. So the time counts from the start of the transaction.
	err := node.LockedError(pending.Locks)
	if time.Since(pending.Since) < node.MaxLockWait {
		err = s.noteSlow()
	}
	if err == nil {
		err = s.runner.AwaitBatches(pending)
	}
	if err != nil {
		return s.abort(err)
	}
	return nil
}

// awaitSession waits while a transaction across partitions contains an earlier attempt of a write, or its
// predecessor. Only after that transaction does the partition know whether the write was executed.
func (e *Runner) awaitSession(p *node.Partition, id command.Session) error {
	if l := p.Locks(); l == nil || !l.HasSession(id) {
		return nil
	}
	return e.AwaitBatches(p.Pending())
}
