package workload

import (
	"context"
	"sync"
)

// respShared multiplexes several of the benchmark's goroutines (callers) over one RESP connection.
// Each caller queues a job, which holds its requests, and waits. Whenever the connection becomes
// idle, a background goroutine sends all queued jobs as a single pipeline.
type respShared struct {
	conn  *respConn
	queue chan respJob
	done  sync.WaitGroup
}

// maxQueuedJobs is the maximum number of jobs that can be queued for a connection. It also limits
// the number of jobs in a pipeline.
const maxQueuedJobs = 256

func newRESPShared(conn *respConn) *respShared {
	s := &respShared{conn: conn, queue: make(chan respJob, maxQueuedJobs)}
	s.done.Go(s.run)
	return s
}

// close closes the connection. It must not be called until all callers have finished.
func (s *respShared) close() {
	close(s.queue)
	s.done.Wait()
	_ = s.conn.Close() // no requests are in flight
}

func (s *respShared) run() {
	var jobs []respJob
	for first := range s.queue {
		jobs = append(jobs[:0], first)
		for len(s.queue) > 0 && len(jobs) < maxQueuedJobs { // cannot block, as there is no other receiver
			jobs = append(jobs, <-s.queue)
		}
		// No deadline is needed here, because the dialer has its own timeout for reconnecting.
		s.conn.do(context.Background(), jobs)
		for _, job := range jobs {
			job.ready <- struct{}{}
		}
	}
}

// respHandle is one caller's handle to a shared connection.
type respHandle struct {
	shared *respShared
	ready  chan struct{} // buffered, with capacity 1
}

// Do implements Conn. It queues ops and waits until the shared connection has executed them.
func (h respHandle) Do(_ context.Context, ops []Op, batch bool) {
	h.shared.queue <- respJob{ops: ops, batch: batch, ready: h.ready}
	<-h.ready
}

// Close is a no-op, because the shared connection is closed by the Target.
func (h respHandle) Close() error { return nil }
