package auth

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover how a standalone node applies the users in its configuration. Unlike a cluster
// member, it lets an edit to its command line or redis.conf override a change that a client made,
// because no other node can have applied the edit already.
//
// The fixture is in manager_helpers_test.go:
//
//   - inBubble supplies a fake cluster, r, on a simulated clock. r.add and r.standalone start a
//     node with the given users file and requirepass.
//   - Changes to n.settings take effect at n.restart. InlineUsers holds the "user" lines of
//     redis.conf.
//   - setUser runs ACL SETUSER, and RequirePass runs CONFIG SET requirepass as the unrestricted
//     user everybody.
//   - wantPasswords lists which of the passwords "a", "b" and "c" a user can log in with, so ""
//     means none and "abc" means that any password works.
//   - wantProblem("") checks that the node reports no warning to its operator.

// standalone starts a node that has no peer port and therefore cannot be part of a larger cluster.
func (r *fakeMeta) standalone(file, password string) *testNode {
	n := r.add(file, password)
	n.settings.PeerAddr = config.PeerNone
	n.restart()
	return n
}

func TestStandalone_NewRequirePassOverridesPasswordSetByClient(t *testing.T) {
	for _, file := range []string{"", "user ops on >a ~* &* +@all\n"} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			n := r.standalone(file, "a")
			n.setUser("app on >a")
			// A client's password survives a restart with the unchanged setting, but an edited
			// setting overrides it.
			must(t, n.RequirePass(t.Context(), everybody, "b"))
			n.restart()
			r.wantPasswords(DefaultName, "b")
			n.settings.RequirePass = "c"
			n.restart()
			n.wantProblem("")
			r.wantPasswords(DefaultName, "c")
			r.wantPasswords("app", "a")
		})
	}
}

func TestStandalone_NewRequirePassIsAppliedDespiteStaleRecord(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.standalone("", "a")
		// The record is the node's saved copy of the configuration that it last saw. Roll it back
		// to before a client's change.
		record := n.record
		n.setUser("app on >a")
		n.record = record
		n.settings.RequirePass = "b"
		n.restart()
		n.wantProblem("")
		r.wantPasswords(DefaultName, "b")
	})
}

func TestStandalone_RedisConfEditReplacesOnlyEditedUsers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.standalone("", "a")
		n.settings.InlineUsers = "user edited on >a\nuser removed on >a\nuser same on >a\n"
		n.restart()
		// A client sets every user's password to "b". Each user is named after what happens to it:
		// the next edit changes "edited", deletes "removed" and leaves "same" alone, while "added"
		// is never in the file.
		for _, name := range []string{"edited", "removed", "same", "added"} {
			n.setUser(name + " on resetpass >b")
		}
		n.settings.InlineUsers = "user edited on >c\nuser same on >a\n"
		n.restart()
		n.wantProblem("")
		for name, want := range map[string]string{"edited": "c", "removed": "", "same": "b", "added": "b"} {
			r.wantPasswords(name, want)
		}
	})
}

func TestStandalone_DoesNotStartWithoutItsPasswordUntilAClientRemovesIt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.standalone("", "a")
		n.settings.RequirePass = ""
		// An edit that would allow logins without a password must prevent startup.
		n.settings.InlineUsers = "user default on nopass ~* &* +@all\n"
		n.restart()
		if err := <-n.runErr; !errors.Is(err, errWouldOpen) || n.Known() {
			t.Fatalf("Run() = %v and Known() = %t, want errWouldOpen and false", err, n.Known())
		}
		n.settings.RequirePass = "b" // as the error advises
		n.restart()
		r.wantPasswords(DefaultName, "b")
		// Once a client has removed the password, the same configuration is accepted.
		must(t, n.RequirePass(t.Context(), everybody, ""))
		n.settings.RequirePass = ""
		n.restart()
		n.wantProblem("")
		r.wantPasswords(DefaultName, "abc")
	})
}

// Commands listed in the DisabledCommands setting are denied to every user, whatever the user's
// rules allow, until the setting is cleared.
func TestDisabledCommands_CannotBeEnabledByRules(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.add("", "")
		n.settings.DisabledCommands = "FLUSHALL, get"
		n.restart()
		// Try to grant the removed commands, both directly and through a selector.
		n.setUser("app on nopass ~* &* +@all (~* +flushall +get)")
		for _, name := range []string{DefaultName, "app"} {
			// A script may run on another node, which receives the user's rules with the request.
			delegated, err := NewUsers(types.Table(), false).Delegated(name, n.Find(name).Delegation())
			must(t, err)
			for _, user := range []*User{n.Find(name), delegated} {
				for command, want := range map[string]bool{"flushall": false, "get": false, "strlen": true} {
					args := [][]byte{[]byte(command), []byte("async")}
					err := user.Authorize(types.Table().Find(command), args, 0)
					if got := err == nil; got != want {
						t.Errorf("user %s is allowed to run %s: got %t, want %t", name, command, got, want)
					}
				}
			}
		}
		n.settings.DisabledCommands = ""
		n.restart()
		if !n.Find("app").Unrestricted() {
			t.Errorf("after DisabledCommands was cleared, app's rules are %q, want unrestricted access",
				n.Find("app").Rules())
		}
	})
}

// A router hears from two nodes, of which only one has disabled GET.
func TestDisabledCommands_HoldWhileAnyNodeListsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewUsers(types.Table(), false)
		must(t, s.Install("user app on nopass ~* +@all", 1))
		loggedIn := s.Find("app")
		for i := range 20 {
			if i < 10 {
				s.Disable([]string{"get"})
			}
			s.Disable(nil)
			want := time.Duration(i-9)*time.Second > disabledFor
			if got := s.Current(loggedIn).MayOnKey(Get, []byte("k"), 0); got != want {
				t.Errorf("after %d seconds, the user may run GET: %t, want %t", i, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}
