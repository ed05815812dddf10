package optimistic

import (
	"cmp"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node"
)

// localCommitter commits the jobs of a localSource to the log of this node. On a single node, it writes one
// entry for each used partition, and they take effect together. In a cluster, it proposes one entry to the Raft
// group of the jobs' partition.
type localCommitter struct {
	localSource
	// confirmed is the number of used keys that are known to show one moment: see takeSnapshotForReader.
	confirmed int
}

// execute is batch.execute for jobs of the scope OnePartition.
func (c *localCommitter) execute() (ended int) {
	first := c.taken[0]
	mayFollowInFlight := first.partition == c.pipeline.partition && !first.runsAlone()
	if !mayFollowInFlight && !c.pipeline.drain() {
		return 0
	}
	c.ws.source = &c.localSource
	c.reservations = c.runner.reservations
	c.timeLimit = batchTime
	c.adoptReservation()
	return c.runAttempts(c)
}

// beginAttempt implements committer.
func (c *localCommitter) beginAttempt() {
	c.begin()
	c.partition = c.taken[0].partition
	c.confirmed = 0
}

// waited implements committer.
func (c *localCommitter) waited() time.Duration { return 0 }

// submission returns the entries of the jobs, without their sinks.
func (c *localCommitter) submission() dataset.Submission {
	var always []*node.Partition
	if c.partition != nil {
		always = []*node.Partition{c.partition} // a job that has only published has used no key
	} else if c.marksFlush() {
		always = c.runner.Present() // so the change log has the state of all partitions just before the flush
	}
	s := dataset.Submission{Now: c.runner.Node.Now(), Parts: c.entries(always, true), Sideloads: c.sideloads}
	s.ChecksFirst = c.partition == nil

	// The entries need the write lock of a reservation to pass it. Unless a job has listed keys, the checks alone
	// are enough, so a reservation that has become useless is dropped.
	if p := c.partitions; p != nil && !c.listed && (p.Partition != c.partition || !p.Valid()) {
		c.releasePartitions()
	}
	for i := 0; c.partitions != nil && i < len(s.Parts); i++ {
		s.Parts[i].Hold = c.partitions.Hold
	}
	return s
}

// resolveConflict implements committer.
func (c *localCommitter) resolveConflict(conflict error) error {
	if c.partition == nil { // on a single node, a shorter batch gives other clients less time to interfere
		c.maxJobs = (len(c.jobs) + 1) / 2
	}
	if c.runner.answerRepeated(c.jobs) { // the entry has failed for a retry among the jobs, not for a key
		return errRunAgain
	}
	if first := c.jobs[0]; first.slow && errors.Is(conflict, errKeyReserved) {
		first.conflicts = max(first.conflicts, reserveKeysAfter-1) // an attempt without a reservation would be wasted
	}
	conflicts, err := c.countConflict()
	switch {
	case conflicts >= reservePartitionsAfter:
		c.releaseKeys()
		c.running = len(c.jobs) - 1
		err = c.reservePartitions(c.partition)
	case conflicts >= reserveKeysAfter:
		err = c.reserveUsedKeys(c.partition)
	}
	return cmp.Or(err, errRunAgain)
}
