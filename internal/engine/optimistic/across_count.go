package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/crossing"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// countCommit adds a two-phase commit of the jobs, which has returned err, to the node's statistics.
func (b *batch) countCommit(err error) {
	counters := &b.ws.runner.Node.Transactions().Crossings
	counters.CountAttempt(len(b.jobs))
	if err == nil && len(b.jobs) > 0 {
		counters.CountCommit(len(b.jobs), func(sample int) wire.CrossPartitionRequest { return b.jobs[sample].describe() })
	}
}

// describe returns the kind of a job across partitions, by the keys that it has really used.
func (j *job) describe() wire.CrossPartitionRequest {
	var keys []string
	for _, stored := range j.used[:min(len(j.used), crossing.MaxKeys)] {
		_, key := database.Split([]byte(stored))
		keys = append(keys, string(key))
	}
	return crossing.Describe(dataset.NameOf(&j.request.Request), keys)
}
