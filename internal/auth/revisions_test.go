package auth

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover how a server tracks numbered revisions of the cluster's users. A revision that
// has been replaced stays valid for gracePeriod (four seconds), so that the change has time to
// reach every server. A change that arrives after that period is late, and the server must then
// revoke whatever it allowed in the meantime on the basis of the outdated users.
//
// Users is the server's copy of the users. Learn passes it an update from the log or from a peer,
// in which Document lists the users in Redis ACL file format and Replaced records how long ago
// earlier revisions were replaced. Updates take effect only after Follow, which a server calls once
// a majority has confirmed that its copy is current. Install sets the users directly and implies
// Follow.

// usersWithAnn returns Users at revision 1, with a single user, ann, whose password is "old".
func usersWithAnn(t *testing.T) *Users {
	s := NewUsers(types.Table(), false)
	must(t, s.Install("user ann on >old ~* +get", 1))
	return s
}

func TestLearn_IgnoresOlderRevisionsAndWaitsForFollow(t *testing.T) {
	s := NewUsers(types.Table(), false)
	// An update that arrives before Follow is retained, but does not take effect until Follow is
	// called.
	must(t, s.Learn(wire.UsersUpdate{Revision: 3, Document: "user bob on nopass"}))
	if s.Known() {
		t.Error("Known() = true before Follow, want false")
	}
	must(t, s.Follow())
	must(t, s.Learn(wire.UsersUpdate{Revision: 2, Document: "user ann on nopass"}))
	if s.Find("ann") != nil || s.Find("bob") == nil {
		t.Errorf("the users are %q, want only bob", s.Newest().Document)
	}
}

func TestExpired_IsNotPostponedByLaterChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := usersWithAnn(t)
		const pause = 50 * time.Millisecond
		start := time.Now()
		// Keep replacing the users. Revision 1 must still expire one grace period after it was
		// first replaced.
		for revision := uint64(2); time.Since(start) < 2*gracePeriod; revision++ {
			must(t, s.Learn(wire.UsersUpdate{Revision: revision, Document: "user ann on"}))
			if want := time.Since(start) >= gracePeriod; s.Expired(1) != want || s.Expired(revision-1) {
				t.Fatalf("after %v, Expired(1) = %v, want %v, and the previous revision must not have expired",
					time.Since(start), s.Expired(1), want)
			}
			time.Sleep(pause)
		}
		if got, limit := len(s.Newest().Replaced), int(gracePeriod/pause)+1; got > limit {
			t.Errorf("the server tracks %d replaced revisions, want at most %d", got, limit)
		}
	})
}

// A server that learns of a change late may have served clients using outdated users. Revoked must
// report only the sessions that this could have affected: logins with a password that had already
// been removed, and users whose permissions changed.
func TestRevoked_ReportsOnlyLoginsAffectedByALateChange(t *testing.T) {
	const timely, late = time.Second, time.Minute
	for _, tc := range []struct {
		rules               string
		changeAgo, loginAgo time.Duration
		want                bool
	}{
		// Each row holds ann's new rules, the age of the change, the age of her login, and whether
		// the login is revoked. A change that arrives in time revokes nothing.
		{"on >new ~* +get", timely, 0, false},
		// She logged in with a password that had already been replaced.
		{"on >new ~* +get", late, 0, true},
		// She logged in before the change, while her password was still valid.
		{"on >new ~* +get", late, time.Hour, false},
		{"off >old ~* +get", late, 0, true},
		{"on >old >new ~* +get", late, 0, false},
		{"on >old ~a +get", timely, time.Hour, false},
		// Her permissions changed, so the age of the login does not matter.
		{"on >old ~a +get", late, time.Hour, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := usersWithAnn(t)
			ann := s.Find("ann")
			// The change arrives through the log first. A peer then reports how long ago it was
			// made.
			must(t, s.Learn(wire.UsersUpdate{Revision: 2, Document: "user ann " + tc.rules}))
			age := wire.ReplacedUsers{Revision: 1, AgoMs: tc.changeAgo.Milliseconds()}
			must(t, s.Learn(wire.UsersUpdate{Revision: 2, Replaced: []wire.ReplacedUsers{age}}))
			if got := s.Revoked(ann, time.Now().Add(-tc.loginAgo)); got != tc.want {
				t.Errorf("rules changed to %q %v ago, login %v ago: Revoked() = %v, want %v",
					tc.rules, tc.changeAgo, tc.loginAgo, got, tc.want)
			}
		})
	}
}

// An epoch is a context that lasts until the next late change. Work started with InEpoch is
// canceled when the epoch ends.
func TestEpoch_IsCanceledOnlyByALateChange(t *testing.T) {
	// The age of a change maps to whether it is late, that is, older than gracePeriod.
	for ago, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
		s := usersWithAnn(t)
		work, cancel := s.InEpoch(t.Context())
		age := wire.ReplacedUsers{Revision: 1, AgoMs: ago.Milliseconds()}
		must(t, s.Learn(wire.UsersUpdate{Revision: 2, Document: "user ann", Replaced: []wire.ReplacedUsers{age}}))
		if canceled := work.Err() != nil; canceled != want || s.Epoch().Err() != nil {
			t.Errorf("change made %v ago: work canceled = %v, want %v, and the current epoch must still be active",
				ago, canceled, want)
		}
		cancel()
	}
}
