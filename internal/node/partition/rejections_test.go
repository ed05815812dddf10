package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Backpressure must report an error only while writes are being rejected for lack of capacity and
// none succeed. The steps run in order on the same partition, and each one repeats its write
// outcomes for three seconds before checking the result.
func TestBackpressure_IsReportedOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Partition{set: new(Set)}
		entry := command.Begin(nil)
		for _, step := range []struct {
			name     string
			outcomes []error
			want     error
		}{
			{"some writes succeed, as in a bulk load", []error{nil, wal.ErrBusy}, nil},
			{"all writes are rejected", []error{wal.ErrBusy}, wal.ErrBusy},
			// Three seconds without a write exceed maxStreakGap, so the earlier rejections are no
			// longer reported.
			{"no more writes", nil, nil},
			// ErrNoLeader does not count as backpressure.
			{"redirections", []error{ErrNoLeader}, nil},
		} {
			for range 30 {
				for _, err := range step.outcomes {
					p.recordOutcome(entry, err)
				}
				time.Sleep(100 * time.Millisecond)
			}
			if got := p.Backpressure(); got != step.want {
				t.Errorf("%s: Backpressure() = %v, want %v", step.name, got, step.want)
			}
		}
	})
}

// A write that is waiting for memory must fail with memory.ErrLimit after maxMemoryWait, even
// though deletions keep succeeding in the meantime.
func TestBackpressure_MemoryWaitEventuallyFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Partition{set: &Set{Limiter: new(memory.Limiter)}}
		put := command.AppendPut(command.Begin(nil), []byte("k"), nil, command.PutOp{})
		deletion := command.AppendDelete(command.Begin(nil), []byte("k"), command.DeleteOp{})
		for start := time.Now(); time.Since(start) < 5*maxMemoryWait; time.Sleep(100 * time.Millisecond) {
			var want error = memory.ErrBudgetShort
			if time.Since(start) >= maxMemoryWait {
				want = memory.ErrLimit
			}
			err := p.limitMemoryWait(memory.ErrBudgetShort)
			if err != want {
				t.Fatalf("after %v, limitMemoryWait returned %v, want %v", time.Since(start), err, want)
			}
			// A rejected put is followed by a successful deletion, which must not restart the wait.
			p.recordOutcome(put, err)
			p.recordOutcome(deletion, nil)
		}
	})
}
