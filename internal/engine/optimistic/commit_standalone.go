package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A standaloneCommitter commits jobs on a standalone node. It writes one log entry for each
// partition (shard of the keyspace) that the jobs used, and the node applies these entries
// immediately and atomically. If another client has changed one of the keys, the commit fails with
// a conflict and the jobs run again.
//
// Jobs run and commit in batches. For each attempt, jobBatch.runAttempts calls beginJob and endJob
// around every job, then commit, and after a conflict resolveConflict. The embedded batch holds the
// jobs, the keys that they copied (used), and the workspace that counts their writes (ws).
type standaloneCommitter struct{ standaloneSource }

// hasFixedPartition implements committer. It reports whether a client's retry of the job is certain
// to reach the partition that stores the job's reply. That is always true on a standalone node,
// where all jobs without declared keys belong to partition 0.
func (c *standaloneCommitter) hasFixedPartition(*job) bool { return true }

// beginJob implements committer. If a read-only job has reserved its keys against other writers,
// beginJob copies them all now and releases the reservation, so that the writers need not wait
// while the job runs.
func (c *standaloneCommitter) beginJob(j *job) error {
	return c.takeSnapshotForReader(j, c.compareVersions)
}

// endJob implements committer.
func (c *standaloneCommitter) endJob(_ *job, err error) error { return err }

// commit implements committer. It writes log entries only if the jobs have changed something, have
// flushed a database, or need their replies stored for retries. If again is set, the copies are
// unusable, and commit only requests another attempt. It does the same after failing any jobs whose
// replies there is no memory to store.
func (c *standaloneCommitter) commit(again bool) error {
	if again || c.rejectOverReplyBudget() {
		return errRunAgain
	}
	needsEntry := c.ws.writes > 0 || c.marksFlush() || c.storesReplies()
	return c.commitJobs(needsEntry, c.writeEntries, c.confirmReads)
}

// writeEntries logs and applies the jobs' entries. The versions are checked first, so that a
// conflict writes nothing to the log. Sideloads are large collections that are stored in separate
// files instead of in the entries.
func (c *standaloneCommitter) writeEntries() error {
	var always []*partition.Partition
	if c.marksFlush() {
		// Write to every partition, so that the change log captures the state of each one just
		// before the flush.
		always = c.runner.Present()
	}
	return c.submit(dataset.Submission{Sideloads: c.sideloads, ChecksFirst: true}, always, nil)
}

// confirmReads validates jobs that do not need a log entry. The copy of a single key is trivially
// consistent, unless it depends on a time that is still to come, or on an expiry that a commit in
// flight may undo.
func (c *standaloneCommitter) confirmReads() error {
	isSettled := c.window.lead == 0 && !c.window.inDoubt
	if len(c.used) == 1 && isSettled && !command.Expired(c.used[0].expireAt, c.ws.now) {
		c.confirmed = 1
	}
	return c.confirmWithoutEntry(c.compareVersions)
}

// resolveConflict implements committer. After repeated conflicts, it reserves the jobs' keys and
// eventually all partitions, which delays other writers so that the next attempt can succeed.
func (c *standaloneCommitter) resolveConflict(conflict error) error {
	// Use a smaller batch, which gives other clients less time to interfere.
	c.maxJobs = (len(c.jobs) + 1) / 2
	return c.reserveAfter(conflict, nil)
}
