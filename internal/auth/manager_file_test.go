package auth

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
)

// These tests cover how edits to a node's users file reach the users that the cluster replicates.
// Users can change in two ways: an operator edits the file on each node, or a client runs a command
// such as ACL SETUSER. Each edit must be applied at most once, and must never silently undo a
// client's change. To tell a new edit from a stale file, each node keeps a record of the file that
// it last saw.
//
// The fixture is in manager_helpers_test.go:
//
//   - r is a fake cluster, and r.add(file, requirepass) starts a node in it. inBubble runs a test
//     once on a simulated clock. withRestartAndReload runs it twice, with an apply function that
//     first restarts the node and then only reloads the file.
//   - opsWith("a") is a users file in which the administrator ops has the password "a" and the
//     default user is disabled.
//   - edit rewrites a node's file, and setUser runs ACL SETUSER. Load, Save and Delete implement
//     ACL LOAD, SAVE and DELUSER, and everybody is the unrestricted user who runs them.
//   - wantPasswords checks which of the passwords "a", "b" and "c" a user can log in with on every
//     node, where "" means none.
//   - wantProblem checks a substring of the warning that a node reports to its operator, where ""
//     means no warning.

func TestFile_EditReachesAllNodesAndStaleFileDoesNotRevertIt(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		first := r.add(opsWith("a"), "")
		second := r.add(opsWith("a"), "")
		// Change the password in the second node's file only. The first node's stale file must not
		// change it back.
		second.edit(opsWith("b"))
		apply(second)
		r.wantPasswords("ops", "b")
		apply(first)
		r.wantPasswords("ops", "b")
		// The first node now receives the edit that was already applied, followed by a new edit.
		for _, password := range []string{"b", "c"} {
			first.edit(opsWith(password))
			apply(first)
			r.wantPasswords("ops", password)
			first.wantProblem("")
		}
	})
}

// Clients change users, and the file is then edited without those changes.
func TestFile_EditAndCommandsBothTakeEffect(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		file := opsWith("a") + "user former on >a\n"
		first := r.add(file, "")
		r.add(file, "")
		for _, line := range []string{"ops resetpass >b", "former >b", "app on >c"} {
			first.setUser(line)
		}
		for _, n := range r.nodes {
			n.edit(opsWith("a"))
			apply(n)
			n.wantProblem("")
			r.wantPasswords("former", "")
			r.wantPasswords("ops", "b")
			r.wantPasswords("app", "c")
		}
		// ACL LOAD discards the clients' changes.
		must(t, first.Load(t.Context(), everybody))
		r.wantPasswords("ops", "a")
		if log := first.log.String(); !strings.Contains(log, `changes="remove app, change the credentials of ops"`) {
			t.Errorf("the log after ACL LOAD does not list the changes: %s", log)
		}
	})
}

func TestFile_CanBeEditedAfterACLSave(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		n := r.add(opsWith("a"), "")
		// ACL LOAD keeps a user that ACL SAVE wrote to the file, and removes one that was added
		// afterward.
		n.setUser("app on >b")
		must(t, n.Save(t.Context()))
		n.setUser("unsaved on >b")
		must(t, n.Load(t.Context(), everybody))
		r.wantPasswords("app", "b")
		r.wantPasswords("unsaved", "")
		// Once a client's change has been saved, an edit that removes the user is not a conflict.
		n.setUser("app >c")
		must(t, n.Save(t.Context()))
		n.edit(opsWith("a"))
		apply(n)
		r.wantPasswords("app", "")
	})
}

// An edit is rejected if it would allow logins without a password or leave no administrator.
// Removing the users-file setting altogether leaves the users unchanged.
func TestFile_NeverOpensTheClusterOrLocksItsAdministratorsOut(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		const ops = "user ops on >a ~* &* +@all\n"
		n := r.add("user default on >a ~* +@all\n"+ops, "")
		// Each unsafe file maps to the problem that the node must report.
		for file, problem := range map[string]string{
			"user default on nopass ~* +@all\n": "no longer need a password",
			"":                                  "no administrator",
		} {
			n.edit(file)
			apply(n)
			n.wantProblem(problem)
			r.wantPasswords(DefaultName, "a")
		}
		n.edit(ops)
		apply(n)
		n.wantProblem("")
		r.wantPasswords(DefaultName, "")

		// Restart without a users file. The previous edit disabled the default user by omitting it,
		// and it must stay disabled.
		n.settings.UsersFile = ""
		n.restart()
		r.wantPasswords(DefaultName, "")
		r.wantPasswords("ops", "a")
	})
}

// Every node's file gains a user, one node applies the edit, and a client then deletes the user.
// Restarting the other nodes, including one that was isolated at the time, must not recreate the
// user.
func TestFile_AnEditThatAClientHasUndoneIsNotAppliedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		first := r.add(opsWith("a"), "")
		running := r.add(opsWith("a"), "")
		down := r.add(opsWith("a"), "")
		// The running node will see the edit being applied. The isolated node will not, so it
		// cannot rule that out and must report a problem.
		down.isolated = true
		for _, n := range r.nodes {
			n.edit(opsWith("a") + "user tmp on >a\n")
		}
		first.restart()
		_, err := first.Delete(t.Context(), everybody, []string{"tmp"})
		must(t, err)
		for range 2 {
			running.restart()
			running.wantProblem("")
			down.restart()
			down.reconnect()
			down.wantProblem("may already have applied this edit")
			r.wantPasswords("tmp", "")
		}
	})
}

func TestFile_EachEditCanBeAppliedAtAnotherNode(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		r.add(opsWith("a"), "")
		r.add(opsWith("a"), "")
		for i, password := range []string{"b", "c"} {
			for _, n := range r.nodes {
				n.edit(opsWith(password))
			}
			// Both nodes receive each edit, but they take turns applying it.
			apply(r.nodes[i%2])
			synctest.Wait()
			r.wantPasswords("ops", password)
		}
	})
}

// applyEverywhere gives each node the file in turn.
func (r *fakeMeta) applyEverywhere(file string, apply func(*testNode)) {
	for _, n := range r.nodes {
		n.edit(file)
		apply(n)
	}
}

func TestFile_RevertAppliesLikeAnyOtherEdit(t *testing.T) {
	for _, lines := range [][2]string{
		{"user e on >a\n", "user e on >b\nuser intern on >a ~* &* +@all\n"},
		{"user e on >a\n", "user e off >a\n"},
		{"user e on >a +get\n", "user e on >a\n"},
		{"user e on nopass\n", "user e on >a\n"},
		{"user e on >a\n", ""},
	} {
		for _, loads := range []bool{false, true} {
			withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
				first := r.add(opsWith("a")+lines[0], "")
				r.add(opsWith("a")+lines[0], "")
				for i := 1; i <= 4; i++ {
					file := opsWith("a") + lines[i%2]
					if loads && i == 1 {
						first.edit(file)
						must(t, first.Load(t.Context(), everybody))
					}
					r.applyEverywhere(file, apply)
					for _, n := range r.nodes {
						n.wantProblem("")
						if stored, _, _ := n.latest(); len(stored.differing(n.file)) > 0 {
							t.Fatalf("after edit %d, the users are\n%swant\n%s", i, stored, file)
						}
					}
					slices.Reverse(r.nodes) // the other node is the first to apply the next edit
				}
			})
		}
	}
}

// The file records what a command has withdrawn, and is then reverted.
func TestFile_RevertDoesNotRestoreWhatACommandWithdrew(t *testing.T) {
	for rules, line := range map[string]string{
		"resetpass >b": "user e on >b\n", "off": "user e off >a\n", "reset": "",
	} {
		withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
			first := opsWith("a") + "user e on >a\n"
			r.add(first, "")
			n := r.add(first, "")
			n.setUser("e " + rules)
			r.applyEverywhere(opsWith("a")+line+"user intern on >a\n", apply)
			r.applyEverywhere(first, apply)
			n.wantProblem("was not applied")
			r.wantPasswords("e", "")
			r.wantPasswords("intern", "")
		})
	}
}

func TestFile_RevertedEditThatArrivesLateChangesNothing(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		good := opsWith("a") + "user e on >a\n"
		bad := opsWith("a") + "user e on >b\nuser intern on >a\n"
		first := r.add(good, "")
		late := r.add(good, "")
		for _, file := range []string{bad, good} {
			first.edit(file)
			apply(first)
		}
		late.edit(bad)
		apply(late)
		late.wantProblem("would change the credentials of e, add intern")
		r.wantPasswords("e", "a")
		r.wantPasswords("intern", "")
	})
}

// One node receives a file that disables a user only after the next file has enabled that user again.
func TestFile_CurrentFileRepairsWhatAnIntermediateFileDid(t *testing.T) {
	files := []string{"user e on >a\nuser f on >a\n", "user e off >a\n", "user e on >b\nuser f on >a\n"}
	for _, wasApplied := range []bool{true, false} {
		withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
			deliver := func(n *testNode, version int) {
				n.edit(opsWith("a") + files[version])
				apply(n)
			}
			first := r.add(opsWith("a")+files[0], "")
			late := r.add(opsWith("a")+files[0], "")
			if wasApplied {
				deliver(first, 1)
			}
			deliver(first, 2)
			deliver(late, 1)
			if wasApplied { // otherwise the file cannot be told from a new one
				late.wantProblem("would disable e, remove f")
				r.wantPasswords("e", "b")
				r.wantPasswords("f", "a")
			}
			deliver(late, 2)
			late.wantProblem("")
			r.wantPasswords("e", "b")
			r.wantPasswords("f", "a")
		})
	}
}

func TestAccessSince_ChangesOnlyWhenAccessIsInterrupted(t *testing.T) {
	for rules, changes := range map[string]bool{
		"resetpass >b": false, "+set ~c:* &*": false, "allkeys alldbs": false, "-set": false, "db=0,1,2": false,
		"off": true, "-get": true, "-scan": true, "resetkeys ~a:*": true, "resetkeys ~a:* %W~b?": true, "db=0": true,
	} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			n := r.add(opsWith("a"), "")
			n.setUser("app on >a ~a:* ~b? db=0,1 +get +scan +set")
			before := n.Find("app").AccessSince()
			n.setUser("app " + rules)
			n.setUser("other on")
			after := r.add("", "").Find("app").AccessSince()
			if before == 0 || (after != before) != changes {
				t.Errorf("after %q, AccessSince() went from %d to %d, want a change: %t", rules, before, after, changes)
			}
		})
	}
}

func TestFile_OmittingDefaultUserDoesNotGrantItPermissions(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		const ops = "user ops on >a ~* &* +@all\n"
		n := r.add("user default on nopass +ping\n"+ops, "")
		n.edit(ops)
		apply(n)
		r.wantPasswords(DefaultName, "")
	})
}

func TestRecord_CorruptionBlocksEdits(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		n := r.add(opsWith("a"), "")
		// Without a valid record, the node cannot tell a new edit from a stale file. The problem
		// must persist across restarts.
		n.record = "nonsense"
		n.edit(opsWith("b"))
		for range 2 {
			n.restart()
			n.wantProblem("corrupt")
		}
	})
}

// An edit reaches one node late. A client has deleted the user that the edit added, and the late
// node must not add the user again.
func TestFile_AnEditIsAppliedAtMostOnce(t *testing.T) {
	edited := opsWith("a") + "user visitor on >a ~* &* +@all\n"
	for name, beforeEdit := range map[string]func(*testNode){
		"the node keeps running":           func(*testNode) {},
		"it restarts with its old file":    (*testNode).restart,
		"its record is from release 0.1.0": nil,
	} {
		withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
			t.Log(name)
			first := r.add(opsWith("a"), "")
			late := r.add(opsWith("a"), "")
			first.edit(edited)
			apply(first)
			r.wantPasswords("visitor", "a")
			_, err := first.Delete(t.Context(), everybody, []string{"visitor"})
			must(t, err)
			synctest.Wait()
			// Simulate a record from release 0.1.0 by removing its comments.
			if beforeEdit == nil {
				late.record = regexp.MustCompile("(?m)^# .*\n").ReplaceAllString(late.record, "")
				apply = (*testNode).restart
			} else {
				beforeEdit(late)
			}
			// The edit finally reaches the late node, which must reject it every time.
			late.edit(edited)
			for range 2 {
				apply(late)
				late.wantProblem("would add visitor")
				r.wantPasswords("visitor", "")
			}

			late.edit(opsWith("a"))
			apply(late)
			late.edit(opsWith("b")) // a new edit, to a different user
			apply(late)
			late.wantProblem("")
			r.wantPasswords("ops", "b")
		})
	}
}

func TestFile_DeletedUserDoesNotReturnAfterOtherEditsOrALoad(t *testing.T) {
	const bob, visitor = "user bob on >b\n", "user visitor on >a ~* &* +@all\n"
	for name, beforeEdit := range map[string]func(t *testing.T, late *testNode) (file string){
		"ACL LOAD reads the old file": func(t *testing.T, late *testNode) string {
			must(t, late.Load(t.Context(), everybody))
			return opsWith("a")
		},
		"another edit arrives first": func(_ *testing.T, late *testNode) string {
			late.edit(opsWith("a") + bob)
			late.restart()
			return opsWith("a") + bob
		},
	} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			t.Log(name)
			first := r.add(opsWith("a"), "")
			late := r.add(opsWith("a"), "")
			first.edit(opsWith("a") + visitor)
			first.restart()
			_, err := first.Delete(t.Context(), everybody, []string{"visitor"})
			must(t, err)
			synctest.Wait()
			// The edit that adds visitor reaches the late node only after a client has deleted that
			// user. Whatever the node did in between, it must reject the edit.
			late.edit(beforeEdit(t, late) + visitor)
			late.restart()
			late.wantProblem("would add visitor")
			r.wantPasswords("visitor", "")
		})
	}
}

func TestFile_TemporaryUsersDoNotBlockOtherEdits(t *testing.T) {
	withRestartAndReload(t, func(t *testing.T, r *fakeMeta, apply func(*testNode)) {
		n := r.add(opsWith("a"), "")
		// Clients create and delete many users that the file never mentions.
		for i := range 200 {
			name := "temporary-" + strconv.Itoa(i)
			n.setUser(name + " on")
			_, err := n.Delete(t.Context(), everybody, []string{name})
			must(t, err)
		}
		synctest.Wait()
		n.edit(opsWith("a") + "user app on >c\n")
		apply(n)
		n.wantProblem("")
		r.wantPasswords("app", "c")
	})
}

// A node that skipped revisions of the users cannot tell whether its edit was applied and then
// undone in the meantime, so it must not apply the edit.
func TestFile_EditIsNotAppliedAfterSkippedRevisions(t *testing.T) {
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		first := r.add(opsWith("a"), "")
		late := r.add(opsWith("a"), "")
		late.isolated = true
		first.setUser("ops resetpass >b")
		// Now the users look as if the password had never been "b".
		first.setUser("ops resetpass >c")
		late.applied = len(r.revisions) // as if by installing a snapshot
		late.edit(opsWith("b"))
		late.restart()
		late.reconnect()
		late.wantProblem("may already have applied this edit")
		r.wantPasswords("ops", "c")
	})
}
