package netloop

import (
	"testing"
	"time"
)

// completingSession is a Session that calls complete for each result.
type completingSession struct {
	Session
	complete func(result any)
}

func (s completingSession) Complete(results ...any) {
	for _, result := range results {
		s.complete(result)
	}
}

// After a connection has closed, Deliver completes results on the caller's goroutine. If the
// session delivers another result from within Complete, the nested call must not deadlock. The
// caller may be a lane, a worker goroutine that executes requests for all connections, so a
// deadlock would stall other clients too.
func TestStream_SessionOfAClosedConnectionMayDeliverWhileItCompletes(t *testing.T) {
	// writerDone marks the connection as closed.
	conn := &streamConn{writerDone: true}
	done := make(chan struct{})
	conn.ses = completingSession{complete: func(result any) {
		if result == "first" {
			conn.Deliver("second")
			return
		}
		close(done)
	}}
	// Deliver holds the connection's lock while it completes "first", so the nested Deliver finds
	// the lock taken.
	go conn.Deliver("first")
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("timed out waiting for the second result to be completed")
	}
}
