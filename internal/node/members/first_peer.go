package members

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// StandaloneJobs counts the scripts and transactions that were planned for a node without peers.
//
// Such a job may wait in a queue for a while. In a cluster it could fail, because it has keys of several
// partitions, or because its partition has no leader yet. So a node lets these jobs end before it admits its
// first peer, and starts no others meanwhile.
type StandaloneJobs struct {
	// Clustered reports whether the node has, or once had, peers.
	Clustered func() bool

	running, joins atomic.Int64
}

// drainTimeout limits the wait for the jobs, because a script may never end.
const drainTimeout = 2 * time.Second

// Begin reports whether a job may start. If so, End must follow. Otherwise the request must be planned again in
// a moment.
func (s *StandaloneJobs) Begin() bool {
	s.running.Add(1)
	if s.joins.Load() > 0 || s.Clustered() {
		s.End()
		return false
	}
	return true
}

// End is called when a job has its reply.
func (s *StandaloneJobs) End() { s.running.Add(-1) }

// drain waits for the running jobs. No other one starts until resume is called.
func (s *StandaloneJobs) drain(ctx context.Context) (resume func()) {
	s.joins.Add(1)
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for s.running.Load() > 0 && ctx.Err() == nil {
		timeutil.Sleep(ctx, time.Millisecond)
	}
	return func() { s.joins.Add(-1) }
}
