package standby

import (
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
)

// standbyState returns the State of a standby, a read-only cluster into which a follower process
// replays the writes of a source cluster. The follower has not reported any progress yet.
func standbyState() *State {
	s := new(State)
	s.Update(&meta.State{Settings: []meta.Setting{{Key: meta.SettingStandby, Value: "on"}}})
	return s
}

// A standby accepts only writes replayed from its source cluster (Admit(true)). After promotion, it
// accepts only client writes (Admit(false)).
func TestState_AdmitsOnlyWritesAllowedByRole(t *testing.T) {
	s := standbyState()
	if !errors.Is(s.Admit(false), ErrReadOnly) || s.Admit(true) != nil {
		t.Errorf("standby: Admit(false) = %v, Admit(true) = %v; want ErrReadOnly and nil",
			s.Admit(false), s.Admit(true))
	}
	// Turn standby mode off, as a promotion does.
	s.Update(nil)
	if s.Admit(false) != nil || s.Admit(true) == nil {
		t.Errorf("after promotion: Admit(false) = %v, Admit(true) = %v; want nil and an error",
			s.Admit(false), s.Admit(true))
	}
}

// A standby must not delete an expired key while a write that extends its lifetime may still be in
// transit. ExpiryTime, the time up to which it may delete keys, therefore stays marginMs behind the
// time that the follower has reported as fully replayed. Here that time, complete, is 100 seconds
// before now (both are in milliseconds). That exceeds the 10-second maxLag, so Status must report a
// problem.
func TestState_KeysExpireOnlyBehindTheFollower(t *testing.T) {
	const now, complete = 1_000_000, 900_000
	s := standbyState()
	// Without a report, ExpiryTime stays at its minimum, ReplayTime (1 ms), so nothing expires.
	if got := s.ExpiryTime(now); got != ReplayTime || s.Status(now).Problem == "" {
		t.Errorf("without a report: ExpiryTime() = %d, Status() = %+v; want ReplayTime and a problem",
			got, s.Status(now))
	}
	s.Report(complete, "")
	s.Report(complete-1, "") // an out-of-order report, which must be ignored
	if got := s.ExpiryTime(now); got != complete-marginMs {
		t.Errorf("ExpiryTime() = %d, want %d", got, complete-marginMs)
	}
	if s.Status(complete).Problem != "" || s.Status(now).Problem == "" {
		t.Errorf("Status() = %+v without lag and %+v with lag, want a problem only with lag",
			s.Status(complete), s.Status(now))
	}
}
