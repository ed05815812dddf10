package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// A script or transaction that was planned for a single node may wait in a queue for a while. In a cluster
// it could fail, because it has keys of several partitions, or because its partition has no leader yet.
// So a node lets these jobs end before it accepts its first peer, and starts no others meanwhile.

// soloJobs counts these jobs, and the requests to join that wait for them.
type soloJobs struct{ running, joins atomic.Int64 }

// soloJobsTimeout limits that wait, because a script may never end.
const soloJobsTimeout = 2 * time.Second

// BeginSoloJob reports whether a job that was planned for a single node may start. If so, EndSoloJob must
// follow. Otherwise the request must be planned again in a moment.
func (n *Node) BeginSoloJob() bool {
	n.soloJobs.running.Add(1)
	if n.soloJobs.joins.Load() > 0 || n.Clustered() {
		n.EndSoloJob()
		return false
	}
	return true
}

// EndSoloJob is called when such a job has its reply.
func (n *Node) EndSoloJob() { n.soloJobs.running.Add(-1) }

// drain waits for the running jobs. No other one starts until resume is called.
func (s *soloJobs) drain(ctx context.Context) (resume func()) {
	s.joins.Add(1)
	ctx, cancel := context.WithTimeout(ctx, soloJobsTimeout)
	defer cancel()
	for s.running.Load() > 0 && ctx.Err() == nil {
		timeutil.Sleep(ctx, time.Millisecond)
	}
	return func() { s.joins.Add(-1) }
}
