package session

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

// A waiter may need a long time to start using its memory, for example on a router that has to fetch
// the reply again. The queue must not promise that memory to other waiters in the meantime.
func TestAwaitBuffers_PromisesMemoryOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, replyBytes, waiters = 8 << 20, 2 << 20, 20
		s := &Session{Shared: &Shared{Process: Process{Buffers: budget.New(func() int64 { return limit })}}}
		s.Account.Open(s.Shared.Buffers)
		var unread int
		s.ChargeOutput(&unread, limit)

		var running atomic.Int64
		var wg sync.WaitGroup
		for range waiters {
			wg.Go(func() {
				var charged int
				backendClient{s}.AwaitBuffers(t.Context(), replyBytes, &charged)
				if n := running.Add(1); n*replyBytes > limit {
					t.Errorf("%d replies of %d bytes may proceed, but the limit is %d bytes", n, replyBytes, limit)
				}
				time.Sleep(time.Second)
				running.Add(-1)
				s.ChargeOutput(&charged, 0)
			})
		}
		synctest.Wait()
		s.ChargeOutput(&unread, 0)
		wg.Wait()
	})
}
