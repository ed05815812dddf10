package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// standaloneCommitter commits the jobs of a standaloneSource. It writes one entry for each used partition. The
// node applies them immediately, and together.
type standaloneCommitter struct{ standaloneSource }

// hasFixedPartition implements committer. Partition 0 gets all jobs without declared keys.
func (c *standaloneCommitter) hasFixedPartition(*job) bool { return true }

// beginJob implements committer.
func (c *standaloneCommitter) beginJob(j *job) error {
	return c.takeSnapshotForReader(j, c.confirmCopies)
}

// endJob implements committer.
func (c *standaloneCommitter) endJob(_ *job, err error) error { return err }

// commit implements committer.
func (c *standaloneCommitter) commit(again bool) error {
	if again || c.refuseOverReplyBudget() {
		return errRunAgain
	}
	needsEntry := c.ws.writes > 0 || c.marksFlush() || c.storesReplies()
	return c.commitJobs(needsEntry, c.writeEntries, c.confirmReads)
}

// writeEntries writes the entries of the jobs, and applies them.
func (c *standaloneCommitter) writeEntries() error {
	var always []*partition.Partition
	if c.marksFlush() {
		always = c.runner.Present() // so the change log has the state of all partitions just before the flush
	}
	return c.submit(dataset.Submission{Sideloads: c.sideloads, ChecksFirst: true}, always, nil)
}

// confirmReads ends jobs that need no log entry.
func (c *standaloneCommitter) confirmReads() error { return c.confirmWithoutEntry(c.confirmCopies) }

// confirmCopies checks that the copies show one moment. The copy of a single key does so without a check.
func (c *standaloneCommitter) confirmCopies() error {
	if len(c.used) <= 1 && !c.listed {
		return nil
	}
	return c.compareVersions()
}

// resolveConflict implements committer.
func (c *standaloneCommitter) resolveConflict(conflict error) error {
	c.maxJobs = (len(c.jobs) + 1) / 2 // a shorter batch gives other clients less time to interfere
	return c.reserveAfter(conflict, nil)
}
