package netloop

import (
	"testing"
	"time"
)

// completingSession calls complete for each result.
type completingSession struct {
	Session
	complete func(result any)
}

func (s completingSession) Complete(results ...any) {
	for _, result := range results {
		s.complete(result)
	}
}

// The deliverer is a lane that all connections share, so it must not block.
func TestStream_SessionOfAClosedConnectionMayDeliverWhileItCompletes(t *testing.T) {
	conn := &streamConn{ended: true}
	done := make(chan struct{})
	conn.ses = completingSession{complete: func(result any) {
		if result == "first" {
			conn.Deliver("second")
			return
		}
		close(done)
	}}
	go conn.Deliver("first")
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("the second result was not completed")
	}
}
