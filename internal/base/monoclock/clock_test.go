package monoclock

import (
	"testing"
	"time"
)

const second, hour = int64(1000), int64(3_600_000)

// Each call to check passes a wall time and a monotonic time, in milliseconds, followed by the
// expected reading. After a small backward jump of the wall clock, the Clock runs at half speed
// until the wall clock catches up. It follows all other jumps immediately.
func TestClock_SmoothsSmallJumpsAndFollowsLargeOnes(t *testing.T) {
	var l Clock
	check := func(wall, mono, want int64) {
		t.Helper()
		if got := l.raise(wall, wall, mono); got != want {
			t.Errorf("at wall time %d and monotonic time %d, the clock reads %d, want %d", wall, mono, got, want)
		}
	}
	check(10*hour, 0, 10*hour)
	check(10*hour+5, 5, 10*hour+5)                            // follows the wall clock
	check(10*hour+4*second+6, 6, 10*hour+4*second+6)          // follows a 4 s jump forward
	check(10*hour+8, 8, 10*hour+4*second+7)                   // jump back: runs at half speed
	check(10*hour+8*second+6, 8*second+6, 10*hour+8*second+6) // the wall clock has caught up
	check(11*hour, 9*second, 11*hour)                         // follows a 1 h jump forward
	check(10*hour+10*second, 10*second, 10*hour+10*second)    // follows the correction immediately
	check(10*hour+11*second, 11*second, 10*hour+11*second)
}

func TestClock_IgnoresTimestampsFarInTheFuture(t *testing.T) {
	start := time.UnixMilli(10 * hour)
	l := Clock{Wall: func() time.Time { return start }, Start: start}
	l.Reached(10*hour + 2*second)
	if got := l.Now(); got != 10*hour+2*second {
		t.Errorf("after a timestamp 2 s ahead, Now() is %d ms ahead, want 2000", got-10*hour)
	}
	l.Reached(11 * hour)
	if got := l.Now(); got != 10*hour+2*second {
		t.Errorf("after a timestamp 1 h ahead, Now() is %d ms ahead, want it to stay at 2000", got-10*hour)
	}
}

// Each step advances both clocks by 100 ms and moves the wall clock by a further step.set. Jumped
// must report only the jumps that exceed Tolerance.
func TestClock_ReportsEachJumpOnce(t *testing.T) {
	wall := 10 * hour
	mono := int64(0)
	l := Clock{Wall: func() time.Time { return time.UnixMilli(wall) }, Elapsed: func() time.Duration { return time.Duration(mono) * time.Millisecond }}
	for i, step := range []struct{ set, want int64 }{{0, 0}, {0, 0}, {5 * second, 0}, {-5 * second, 0}, {hour, hour}, {0, 0}, {-hour, -hour}, {0, 0}} {
		mono += 100
		wall += 100 + step.set
		if got := l.Jumped(); got != step.want {
			t.Errorf("step %d: Jumped() = %d, want %d", i, got, step.want)
		}
	}
}

// Ago returns the cutoff for deleting data by age. After the wall clock jumps, Ago must use
// whichever reading gives the earlier cutoff, and so deletes less, until the age has elapsed. Each
// step advances the true time and sets the wall clock's error, skew.
func TestAgo_IgnoresAJumpUntilTheAgeHasPassed(t *testing.T) {
	const start = 1_800_000_000_000
	var elapsed, skew time.Duration
	c := &Clock{
		Wall:    func() time.Time { return time.UnixMilli(start).Add(elapsed + skew) },
		Elapsed: func() time.Duration { return elapsed },
	}
	// The last timestamp before the restart is three hours old. Ago treats the gap as a jump, so
	// its first cutoff is 3 + 1 hours in the past.
	c.Resume(start - 3*time.Hour.Milliseconds())
	for _, step := range []struct {
		name          string
		advance, skew time.Duration
		want          time.Duration // Ago(time.Hour) relative to the true time
	}{
		{"after three hours of downtime", time.Second, 0, -4 * time.Hour},
		{"an hour later", time.Hour, 0, -time.Hour},
		{"two hours ahead", time.Second, 2 * time.Hour, -time.Hour},
		{"corrected", 15 * time.Second, 0, -time.Hour},
		{"two hours behind", time.Second, -2 * time.Hour, -3 * time.Hour},
		{"corrected again", 15 * time.Second, 0, -3 * time.Hour},
		{"an hour after that", time.Hour, 0, -time.Hour},
		{"set ahead permanently", time.Second, 5 * time.Hour, -time.Hour},
		// Once the jump is an hour old, Ago trusts the new reading: five hours ahead, minus the age
		// of one hour.
		{"an hour after the jump", time.Hour, 5 * time.Hour, 4 * time.Hour},
	} {
		elapsed += step.advance
		skew = step.skew
		if got := time.Duration(c.Ago(time.Hour)-start)*time.Millisecond - elapsed; got != step.want {
			t.Errorf("%s: Ago(1h) is %v from the true time, want %v", step.name, got, step.want)
		}
	}
}
