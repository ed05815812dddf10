package bus

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestServeAtOnce_DeliversWhatNeedsNoWaitAndRejectsTheRest(t *testing.T) {
	push := func(seq uint64, bytes int) wire.Exchange {
		message := wire.Message{Channel: []byte("c"), Payload: make([]byte, bytes)}
		record := wire.Record{Position: wire.Position{Stream: 1, Seq: seq}, Messages: []wire.Message{message}}
		return wire.Exchange{Records: []wire.Record{record}}
	}
	synctest.Test(t, func(t *testing.T) {
		node := newCluster(t, 1, 3, 0).server(0)
		began := time.Now()
		for _, step := range []struct {
			name      string
			request   wire.Exchange
			served    bool
			delivered uint64
		}{
			{"a push that has overtaken its predecessor", push(2, 10), false, 0},
			{"the predecessor", push(1, pushBytes), true, 1},
			{"the first push again", push(2, 10), true, 2},
			{"a huge message", push(3, 2*pushBytes), false, 2},
			{"a pull", wire.Exchange{Flags: wire.ExchangePull}, false, 2},
		} {
			_, served := node.ServeAtOnce(step.request.Append(nil))
			node.mu.Lock()
			delivered := node.history.last(1)
			node.mu.Unlock()
			if served != step.served || delivered != step.delivered {
				t.Errorf("%s: served = %v with %d records delivered, want %v and %d",
					step.name, served, delivered, step.served, step.delivered)
			}
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("ServeAtOnce waited for %v, want no wait", waited)
		}
	})
}
