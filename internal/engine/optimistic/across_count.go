package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/crossing"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// countCommit adds a two-phase commit of the jobs, which has returned err, to the node's statistics.
func (c *clusterCommitter) countCommit(err error) {
	counters := &c.runner.Node.Transactions().Crossings
	counters.CountAttempt(len(c.jobs))
	if err == nil && len(c.jobs) > 0 {
		counters.CountCommit(len(c.jobs), func(i int) wire.CrossPartitionRequest { return c.jobs[i].describe() })
	}
}

// describe returns the kind of a job across partitions for the statistics, by the keys that it has really used.
func (j *job) describe() wire.CrossPartitionRequest {
	var keys []string
	for _, stored := range j.used[:min(len(j.used), crossing.MaxKeys)] {
		_, key := database.Split([]byte(stored))
		keys = append(keys, string(key))
	}
	return crossing.Describe(dataset.NameOf(&j.request.Request), keys)
}
