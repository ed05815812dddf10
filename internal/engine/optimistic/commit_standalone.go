package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A standaloneCommitter commits jobs (scripts and transactions that have run on private copies of
// their keys) on a standalone node. It writes one log entry for each partition that the jobs used,
// and the node applies these entries immediately and atomically. If another client has changed one
// of the keys, the commit fails with a conflict and the jobs run again.
type standaloneCommitter struct{ standaloneSource }

// hasFixedPartition implements committer. On a standalone node, all jobs without declared keys
// belong to partition 0.
func (c *standaloneCommitter) hasFixedPartition(*job) bool { return true }

// beginJob implements committer.
func (c *standaloneCommitter) beginJob(j *job) error {
	return c.takeSnapshotForReader(j, c.confirmCopies)
}

// endJob implements committer.
func (c *standaloneCommitter) endJob(_ *job, err error) error { return err }

// commit implements committer. It writes log entries only if the jobs have changed something or
// their replies must be stored for retries. If again is set, it only requests another attempt.
func (c *standaloneCommitter) commit(again bool) error {
	if again || c.rejectOverReplyBudget() {
		return errRunAgain
	}
	needsEntry := c.ws.writes > 0 || c.marksFlush() || c.storesReplies()
	return c.commitJobs(needsEntry, c.writeEntries, c.confirmReads)
}

// writeEntries logs and applies the jobs' entries.
func (c *standaloneCommitter) writeEntries() error {
	var always []*partition.Partition
	if c.marksFlush() {
		// Write to every partition, so that the change log captures the state of each one just
		// before the flush.
		always = c.runner.Present()
	}
	return c.submit(dataset.Submission{Sideloads: c.sideloads, ChecksFirst: true}, always, nil)
}

// confirmReads validates jobs that do not need a log entry.
func (c *standaloneCommitter) confirmReads() error { return c.confirmWithoutEntry(c.confirmCopies) }

// confirmCopies verifies that the copies form a consistent snapshot. The copy of a single key is
// trivially consistent.
func (c *standaloneCommitter) confirmCopies() error {
	if len(c.used) <= 1 && !c.listed {
		return nil
	}
	return c.compareVersions()
}

// resolveConflict implements committer.
func (c *standaloneCommitter) resolveConflict(conflict error) error {
	// Use a smaller batch, which gives other clients less time to interfere.
	c.maxJobs = (len(c.jobs) + 1) / 2
	return c.reserveAfter(conflict, nil)
}
