package snapshot

import (
	"context"
	"errors"
	"testing"
	"time"
)

// Each step advances a fake clock and checks the pause that is due. The test never actually pauses,
// so the work accumulates from one step to the next.
func TestDuty_PausesForAsLongAsItWorked(t *testing.T) {
	now := time.Unix(1000, 0)
	d := NewDutyCycle(func() time.Time { return now })
	if got := d.pauseDue(); got != 0 {
		t.Fatalf("pauseDue() before any work = %v, want 0", got)
	}
	for _, c := range []struct{ worked, wantPause time.Duration }{
		{dutySlice - 1, 0},             // still within the slice
		{1, dutySlice},                 // the slice ends here
		{3 * dutySlice, 4 * dutySlice}, // all the time since the slice began
		// A long pause is capped. After that, a backward clock jump starts a new slice.
		{time.Hour, maxDutyPause}, {-2 * time.Hour, 0},
		{dutySlice, dutySlice},
	} {
		now = now.Add(c.worked)
		if got := d.pauseDue(); got != c.wantPause {
			t.Errorf("pauseDue() = %v after %v more work, want %v", got, c.worked, c.wantPause)
		}
	}
}

func TestDuty_BeginsASliceAfterEachPause(t *testing.T) {
	now := time.Unix(1000, 0)
	d := NewDutyCycle(func() time.Time { return now })
	for range 3 {
		if err := d.Throttle(t.Context()); err != nil {
			t.Fatal(err)
		}
		now = now.Add(dutySlice)
		if got := d.pauseDue(); got != dutySlice {
			t.Fatalf("pauseDue() = %v after one slice of work, want %v", got, dutySlice)
		}
	}
}

func TestDuty_CancellationInterruptsPause(t *testing.T) {
	now := time.Unix(1000, 0)
	d := NewDutyCycle(func() time.Time { return now })
	// The first call starts a slice. After an hour of work, the next call must pause.
	_ = d.Throttle(t.Context())
	now = now.Add(time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := d.Throttle(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Throttle() with a canceled context = %v, want %v", err, context.Canceled)
	}
	if err := (*DutyCycle)(nil).Throttle(ctx); err != nil {
		t.Errorf("Throttle() on a nil DutyCycle = %v, want nil", err)
	}
}
