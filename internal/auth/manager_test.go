package auth

import (
	"net/netip"
	"testing"
)

// These tests cover how a Manager, which maintains a node's copy of the cluster's ACL users,
// behaves when its node starts, joins a cluster or falls behind. In all of these cases the copy may
// be out of date, and must not be trusted until a majority has confirmed it.
//
// The fixture is in manager_helpers_test.go:
//
//   - inBubble supplies a fake cluster, r, on a simulated clock. r.add(usersFile, requirepass)
//     starts a node. The first node creates the cluster, and later nodes join it.
//   - opsWith("a") is a users file in which the administrator ops has the password "a" and the
//     default user is disabled.
//   - setUser runs ACL SETUSER, and everybody is an unrestricted user. A node with isolated set
//     misses all changes until reconnect is called.
//   - wantPasswords lists which of the passwords "a", "b" and "c" a user can log in with on every
//     node, where "" means none.
//   - wantProblem checks a substring of the warning that a node reports to its operator, where ""
//     means no warning.

func TestStart_RejectsLoginsUntilAMajorityConfirmsTheUsers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		first := r.add(opsWith("a"), "")
		second := r.add(opsWith("a"), "")
		first.setUser("ops resetpass >b")
		second.isolated = true
		// The second node misses this change. After restarting, it must not accept or reject any
		// password until it has caught up.
		first.setUser("ops resetpass >c")
		second.restart()
		for _, password := range []string{"a", "b", "c"} {
			if _, err := second.Authenticate("ops", password); err != ErrLoading {
				t.Errorf("Authenticate(ops, %s) = %v, want ErrLoading", password, err)
			}
		}
		if u := second.Anonymous(netip.Addr{}); u != nil {
			t.Errorf("Anonymous() = %+v, want nil", u)
		}
		second.wantProblem("majority")
		second.reconnect()
		r.wantPasswords("ops", "c")
		second.wantProblem("")
	})
}

// A cluster is open if it requires no login. A node that last knew the cluster to be open admits
// anonymous clients as guests, with limited permissions, until it can confirm the current users.
// The guests must lose access if the cluster has started to require a login.
func TestStart_KeepsAnonymousClientsOnlyIfClusterIsStillOpen(t *testing.T) {
	// Each key holds the arguments of an ACL SETUSER that the second node misses, and each value is
	// whether the cluster is still open afterward.
	for rules, stillOpen := range map[string]bool{"default on": true, "app on >a": false, "default >a": false} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			first := r.add("", "")
			second := r.add("", "")
			second.isolated = true
			first.setUser(rules)
			second.restart()
			guest := second.Anonymous(netip.Addr{})
			if guest == nil || !guest.Guest || guest.MayAdmin() || guest.MayReceive(Subscribe, []byte("news")) {
				t.Fatalf("Anonymous() = %+v, want a guest that can neither administer nor receive messages", guest)
			}
			if _, err := second.Authenticate(DefaultName, "any"); err != ErrLoading {
				t.Errorf("Authenticate(default) = %v, want ErrLoading", err)
			}
			second.reconnect()
			// Once the node has caught up, the guest either becomes a regular user or loses access.
			if current := second.Current(guest); (current != nil) != stillOpen || (stillOpen && current.Guest) {
				t.Errorf("after %q, Current(guest) = %+v, want a regular user: %t", rules, current, stillOpen)
			}
			second.isolated = true
			second.restart()
			// At its next isolated startup, the node must remember whether the cluster was open.
			if guest := second.Anonymous(netip.Addr{}); (guest != nil) != stillOpen {
				t.Errorf("after a restart that follows %q, Anonymous() = %+v, want a guest: %t",
					rules, guest, stillOpen)
			}
		})
	}
}

func TestJoin_NeverAppliesTheUsersOfTheNewNode(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		r.add(opsWith("a"), "")
		// Nodes join with a different users file, with a requirepass, and with neither. The
		// cluster's users must not change.
		for _, n := range []*testNode{r.add(opsWith("b"), ""), r.add("", "b"), r.add("", "")} {
			n.restart()
			n.wantProblem("")
		}
		r.wantPasswords("ops", "a")
		r.wantPasswords(DefaultName, "")
	})
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		r.add("", "")
		n := r.add(opsWith("a"), "")
		n.restart()
		// A node with passwords that joins an open cluster must report that they are not in effect.
		n.wantProblem("requires no password")
		r.wantPasswords("ops", "")
	})
}

// A node's disk is restored from a backup taken before a password change, with or without the
// node's record of its users file. The old file must not be mistaken for a new edit.
func TestRollback_RestoredNodeDoesNotRestoreOldPassword(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		r.add(opsWith("a"), "")
		n := r.add(opsWith("a"), "")
		record := n.record
		applied := n.applied
		n.edit(opsWith("b"))
		n.restart()
		// Roll back the record, the applied revision and the users file.
		for _, n.record = range []string{record, ""} {
			n.applied = applied
			n.edit(opsWith("a"))
			n.restart()
			r.wantPasswords("ops", "b")
		}
	})
}

func TestChange_ByDeletedAdminOnLaggingNodeIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		file := opsWith("a") + "user gone on >a ~* &* +@all\n"
		first := r.add(file, "")
		second := r.add(file, "")
		second.isolated = true
		_, err := first.Delete(t.Context(), everybody, []string{"gone"})
		must(t, err)
		// The isolated node has missed the deletion, so the deleted administrator can still log in
		// there.
		gone, err := second.Authenticate("gone", "a")
		must(t, err)
		if second.Load(t.Context(), gone) == nil || second.Reload(t.Context()) == nil || second.Save(t.Context()) == nil {
			t.Error("Load, Reload or Save succeeded on an isolated node, want all three to fail")
		}
		second.reconnect()
		if err := second.SetUser(t.Context(), gone, "heir", []string{"on", ">a"}); err != errAuthorChanged {
			t.Errorf("SetUser by a deleted user = %v, want errAuthorChanged", err)
		}
		r.wantPasswords("heir", "")
	})
}

// The operator is a built-in user for recovery, whose password is stored on the node's disk instead
// of being replicated.
func TestOperator_LogsInWithoutAMajorityButOnlyFromTheSameMachine(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.add(opsWith("a"), "")
		n.isolated = true
		n.restart()
		local := netip.MustParseAddr("127.0.0.1")
		remote := netip.MustParseAddr("203.0.113.77")
		// "from-the-disk" is the operator password that testNode supplies. The nil argument means
		// that there is no Limiter.
		if u, _ := n.Login(nil, remote, OperatorName, "from-the-disk"); u != nil {
			t.Error("the operator logged in from a remote address")
		}
		if u, _ := n.Login(nil, local, OperatorName, ""); u != nil {
			t.Error("the operator logged in with the wrong password")
		}
		u, err := n.Login(nil, local, OperatorName, "from-the-disk")
		must(t, err)
		n.reconnect()
		must(t, n.SetUser(t.Context(), u, "ops", []string{"resetpass", ">b"}))
		r.wantPasswords("ops", "b")
	})
}

func TestDifferingUsers_NamesEachKindOfDifferenceOnce(t *testing.T) {
	// DifferingUsers compares the users of two clusters, here a source and the standby that
	// replicates it. Apart from "same", each user is named after the way in which it differs
	// between the two.
	const same, source = "user same on #1 +get\n", "user gone on\nuser password on #1\nuser rights on +get\n"
	const standby = "user extra on\nuser password on #2\nuser rights on +set\n"
	if got, want := DifferingUsers(same+source, same+standby), "extra, gone, password, rights"; got != want {
		t.Errorf("DifferingUsers() = %q, want %q", got, want)
	}
	if got := DifferingUsers(source, source); got != "none" {
		t.Errorf(`DifferingUsers() of identical users = %q, want "none"`, got)
	}
}
