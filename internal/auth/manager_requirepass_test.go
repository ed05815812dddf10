package auth

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// These tests cover the requirepass setting, which sets the default user's password. Each node has
// its own copy of the setting, but the password is replicated and clients can change it too. A node
// therefore applies requirepass only when the setting has been edited.
//
// The fixture is in manager_helpers_test.go:
//
//   - inBubble supplies a fake cluster, r, on a simulated clock. r.add(usersFile, requirepass)
//     starts a node in it.
//   - Changes to n.settings take effect at n.restart. A node whose PeerAddr is config.PeerNone is
//     standalone, and any other address makes it a cluster member.
//   - setUser runs ACL SETUSER. Configure followed by RequirePass amounts to CONFIG SET
//     requirepass, run by the unrestricted user everybody.
//   - wantPasswords lists which of the passwords "a", "b" and "c" must work on every node, so "ab"
//     means both "a" and "b".
//   - wantProblem checks a substring of the warning that a node reports to its operator, where ""
//     means no warning.

func TestRequirePass_IsAppliedOnlyWhenEdited(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		first := r.add("", "a")
		second := r.add("", "a")
		first.setUser("app on")
		// Change the password to "b", as CONFIG SET requirepass would.
		live := first.settings
		live.RequirePass = "b"
		first.Configure(&live)
		must(t, first.RequirePass(t.Context(), everybody, "b"))
		// Restart with the old setting, with no setting, and with the setting that CONFIG REWRITE
		// would have saved.
		for _, password := range []string{"a", "", "b"} {
			first.settings.RequirePass = password
			first.restart()
			r.wantPasswords(DefaultName, "b")
			first.wantProblem("")
		}
		// A password that is new to the cluster replaces the client's.
		second.settings.RequirePass = "c"
		second.restart()
		second.wantProblem("")
		r.wantPasswords(DefaultName, "c")
	})
}

func TestRequirePass_ClosesAStandaloneNodeAtEveryStartup(t *testing.T) {
	for _, file := range []string{"", "user ops on >a ~* &* +@all\n"} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			n := r.standalone(file, "a")
			for range 2 {
				must(t, n.RequirePass(t.Context(), everybody, ""))
				r.wantPasswords(DefaultName, "abc")
				n.restart()
				n.wantProblem("")
				r.wantPasswords(DefaultName, "a")
			}
		})
	}
}

func TestRequirePass_KeepsAMemberOfAnOpenClusterFromStarting(t *testing.T) {
	// The cluster has either always been open, or a client has removed its password.
	for _, initial := range []string{"", "a"} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			first := r.add("", initial)
			second := r.add("", initial)
			must(t, first.RequirePass(t.Context(), everybody, ""))
			revisions := len(r.revisions)
			second.settings.RequirePass = "a"
			second.restart()
			if second.Known() || second.Anonymous(netip.Addr{}) != nil || len(r.revisions) != revisions {
				t.Fatal("the node serves clients or has changed the users")
			}
			if err := <-second.runErr; err != ErrOpenCluster {
				t.Errorf("Run() = %v, want ErrOpenCluster", err)
			}
			must(t, first.RequirePass(t.Context(), everybody, "a")) // as the error advises
			second.restart()
			second.wantProblem("")
			r.wantPasswords(DefaultName, "a")
		})
	}
}

func TestRequirePass_IsAppliedAfterAClientHasAddedAUser(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.add("", "a")
		n.setUser("app on >a")
		// The second "c" is a restart without an edit.
		for _, password := range []string{"b", "c", "c"} {
			n.settings.RequirePass = password
			n.restart()
			n.wantProblem("")
			r.wantPasswords(DefaultName, password)
			r.wantPasswords("app", "a")
		}
	})
}

// To rotate a password without downtime, a client adds the new password, the nodes restart with it,
// and a client removes the old one. Both passwords must work until that last step.
func TestRequirePass_KeepsBothPasswordsDuringRotation(t *testing.T) {
	for _, file := range []string{"", "user ops on >a ~* &* +@all\n"} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			r.add(file, "a")
			r.add(file, "a")
			restartAll := func(password, wantValid string) {
				t.Helper()
				for _, n := range r.nodes {
					n.settings.PeerAddr = "peers:1"
					n.settings.RequirePass = password
					n.restart()
					n.wantProblem("")
					r.wantPasswords(DefaultName, wantValid)
				}
			}
			// The rule ">b" adds a password and "<a" removes one. restartAll takes the new
			// requirepass and the passwords that must work afterward.
			r.nodes[0].setUser("default >b")
			restartAll("b", "ab")
			restartAll("b", "ab")
			r.nodes[1].setUser("default <a")
			r.wantPasswords(DefaultName, "b")
			// When there is no rotation in progress, the first node to restart replaces the
			// password.
			restartAll("c", "c")
		})
	}
}

func TestRequirePass_CanBeReplacedDuringARotation(t *testing.T) {
	for _, peerAddr := range []string{config.PeerNone, "peers:1"} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			n := r.add("", "a")
			n.settings.PeerAddr = peerAddr
			// restart restarts the node with the given requirepass, and checks the warning and the
			// passwords that work afterward.
			restart := func(password, wantProblem, wantValid string) {
				t.Helper()
				n.settings.RequirePass = password
				n.restart()
				n.wantProblem(wantProblem)
				r.wantPasswords(DefaultName, wantValid)
			}
			n.setUser("default >b")
			restart("b", "", "ab")
			restart("b", "", "ab")
			restart("c", "", "c")
			if peerAddr == config.PeerNone {
				restart("b", "", "b")
			} else { // a member may have been started with an old setting
				restart("b", "CONFIG SET requirepass", "c")
			}
		})
	}
}

func TestRequirePass_DoesNotRestorePasswordOfCanceledRotation(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.add("", "a")
		late := r.add("", "a")
		n.setUser("default >b")
		n.settings.PeerAddr = "peers:1"
		n.settings.RequirePass = "b"
		n.restart()
		// A client cancels the rotation by removing the new password, which is still in the node's
		// settings.
		n.setUser("default <b")
		n.restart()
		r.wantPasswords(DefaultName, "a")
		// The setting reaches another node only now.
		late.settings.RequirePass = "b"
		late.restart()
		late.wantProblem("CONFIG SET requirepass")
		r.wantPasswords(DefaultName, "a")
	})
}

func TestRequirePass_MatchingASaltedHashChangesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		// The password starts as a salted hash in a users file and then moves to requirepass. It is
		// the same password, so no new revision may be created.
		n := r.add("user default on #"+hash(t, "a")+" ~* &* +@all", "")
		n.settings.UsersFile = ""
		n.settings.RequirePass = "a"
		n.restart()
		if len(r.revisions) != 1 {
			t.Errorf("the revisions are %q, want only the initial one", r.revisions)
		}
	})
}

func TestRequirePass_AfterConfigSet(t *testing.T) {
	const file = "user ops on >a ~* &* +@all\n"
	// Each key lists the steps to run, and each value is the password expected at the end. A single
	// letter restarts the node with that requirepass. Before the first step, the node starts with
	// "a" and CONFIG SET changes the password to "b".
	for steps, want := range map[string]string{
		"save edit": "b", "save edit a": "b", "load edit a": "b", "replace a": "b",
		"rewrite a": "b", "rewrite b": "b", "rewrite c": "c", "rewrite edit b": "b", "rewrite set-a b": "a",
	} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			t.Log(steps)
			n := r.add(file, "a")
			// The steps save, load and rewrite stand for ACL SAVE, ACL LOAD and CONFIG REWRITE. For
			// example, "rewrite c" runs CONFIG REWRITE and then restarts with requirepass "c",
			// which is a new edit and takes effect.
			for step := range strings.FieldsSeq("set-b " + steps) {
				switch step {
				case "set-a", "set-b":
					live := n.settings
					live.RequirePass = step[len("set-"):]
					n.Configure(&live)
					must(t, n.RequirePass(t.Context(), everybody, live.RequirePass))
				case "save":
					must(t, n.Save(t.Context()))
				case "load":
					must(t, n.Load(t.Context(), everybody))
				case "replace":
					_, err := n.Replace(t.Context(), everybody, file)
					must(t, err)
				case "rewrite":
					n.Rewritten(t.Context())
				case "edit":
					n.edit(file + "user app on >a\n")
					must(t, n.Reload(t.Context()))
					r.wantPasswords("app", "a")
				default:
					n.settings.RequirePass = step
					n.restart()
				}
				n.wantProblem("")
			}
			r.wantPasswords(DefaultName, want)
		})
	}
}
