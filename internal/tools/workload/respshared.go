package workload

import (
	"context"
	"sync"
)

// respShared lets several callers share one connection. When the connection is free, it sends all waiting
// requests as one pipeline.
type respShared struct {
	conn  *respConn
	queue chan respJob
	done  sync.WaitGroup
}

// sharedQueue is the maximum number of jobs that wait for one connection, and so the maximum size of a
// pipeline.
const sharedQueue = 256

func newRESPShared(conn *respConn) *respShared {
	s := &respShared{conn: conn, queue: make(chan respJob, sharedQueue)}
	s.done.Go(s.run)
	return s
}

// close closes the connection. The callers must have finished.
func (s *respShared) close() {
	close(s.queue)
	s.done.Wait()
	_ = s.conn.Close() // no request is in progress
}

func (s *respShared) run() {
	var jobs []respJob
	for first := range s.queue {
		jobs = append(jobs[:0], first)
		for len(s.queue) > 0 && len(jobs) < sharedQueue { // this is the only receiver
			jobs = append(jobs, <-s.queue)
		}
		// The dialer's own timeout limits a reconnection.
		s.conn.do(context.Background(), jobs)
		for _, job := range jobs {
			job.ready <- struct{}{}
		}
	}
}

// respHandle is the view of one caller on a shared connection.
type respHandle struct {
	shared *respShared
	ready  chan struct{} // capacity 1
}

// Do waits until the shared connection has executed ops; see Conn.
func (h respHandle) Do(_ context.Context, ops []Op, batch bool) {
	h.shared.queue <- respJob{ops: ops, batch: batch, ready: h.ready}
	<-h.ready
}

// Close does nothing: the target closes the connection.
func (h respHandle) Close() error { return nil }
