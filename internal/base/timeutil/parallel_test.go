package timeutil

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Three of ten calls may run concurrently. One of the first three fails while the other two wait to
// be canceled, so no further call may start.
func TestParallel_LimitsConcurrencyAndStopsAtFirstError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failure := errors.New("the second call fails")
		var started atomic.Int32
		err := Parallel(t.Context(), 10, 3, func(ctx context.Context, i int) error {
			started.Add(1)
			if i == 1 {
				time.Sleep(time.Second)
				return failure
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if err != failure || started.Load() != 3 {
			t.Errorf("Parallel started %d calls and returned %v, want 3 calls and the first failure",
				started.Load(), err)
		}
	})
}
