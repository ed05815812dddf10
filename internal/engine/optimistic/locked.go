package optimistic

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
)

// Jobs of one partition that meet the locks of a transaction across partitions (package txn). Their entry
// needs no care: the leader delays it, and its checks decide.

// awaitUnlocked waits before a job copies a key that a pending batch will change. Otherwise its commit
// would fail. If that takes long, the job leaves its lane like a slow one, and the others go on.
func (b *batch) awaitUnlocked(p *node.Partition, key []byte) error {
	ws := b.ws
	if l := p.Locks(); l == nil || ws.partition == nil || !l.HasKey(key) {
		return nil
	}
	pending := p.Pending()
	left := slowAfter - time.Since(pending.Since)
	// A key that the batch only reads delays the commit, and so the lane.
	if pending.Locks == nil || !pending.Writes(key) && (left > 0 || ws.job.readOnly) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ws.runner.Ctx, left)
	defer cancel()
	if pending.Wait(ctx) == nil {
		return nil
	}
	// Jobs wait for their turn first. If each then waited anew, their times would add up.
	err := node.LockedError(pending.Locks)
	if time.Since(pending.Since) < node.MaxLockWait {
		err = b.noteSlow()
	}
	if err == nil {
		err = ws.runner.AwaitBatches(pending)
	}
	if err != nil {
		ws.abort(err)
	}
	return err
}

// anyLocked reports whether a pending batch writes a used key. The keys' stripes are locked.
func anyLocked(used []usedKey) bool {
	return slices.ContainsFunc(used, func(k usedKey) bool {
		l := k.Partition.Locks()
		return l != nil && l.Writes([]byte(k.key))
	})
}

// awaitSession waits while a pending batch has an earlier attempt of a write, or its predecessor. Only
// then does the partition know whether the write was executed.
func (e *Runner) awaitSession(p *node.Partition, id command.Session) error {
	if l := p.Locks(); l == nil || !l.HasSession(id) {
		return nil
	}
	return e.AwaitBatches(p.Pending())
}
