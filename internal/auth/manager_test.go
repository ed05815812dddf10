package auth

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/types"
)

// register stands for the meta group: the revisions of the users, and the nodes that get them.
type register struct {
	t         *testing.T
	mu        sync.Mutex
	revisions []string
	nodes     []*testNode
}

// testNode is a machine with a users file and a data directory. It implements Store.
type testNode struct {
	*Manager
	r        *register
	files    vfs.FS
	settings config.Server
	log      strings.Builder
	stop     func()
	ended    chan error // gets the result of Run

	applied int    // revision of its replica
	record  string // the file USERS
	cutOff  bool
}

func inBubble(t *testing.T, test func(*testing.T, *register)) {
	synctest.Test(t, func(t *testing.T) { test(t, &register{t: t}) })
}

// add starts a new node. file and password may be empty. The first node begins the cluster.
func (r *register) add(file, password string) *testNode {
	n := &testNode{r: r, files: vfs.NewMem(), stop: func() {}}
	n.settings = config.Server{RequirePass: password, ACLPasswordHash: config.HashSHA256}
	if len(r.nodes) > 0 {
		n.settings.Join = "first:1"
	}
	if file != "" {
		n.edit(file)
	}
	r.nodes = append(r.nodes, n)
	r.t.Cleanup(func() { n.stop() })
	n.restart()
	return n
}

func (n *testNode) edit(file string) {
	n.settings.UsersFile = "users.acl"
	writeFile(n.r.t, n.files, "users.acl", file)
}

func (n *testNode) restart() {
	n.stop()
	synctest.Wait()
	n.log.Reset()
	m, err := NewManager(types.Table(), n.files, new(n.settings), slog.New(slog.NewTextHandler(&n.log, nil)))
	must(n.r.t, err)
	n.Manager = m
	m.Attach(n)
	if len(n.r.revisions) == 0 {
		n.r.revisions = []string{m.FirstUsers()}
	}
	if n.applied > 0 {
		m.Changed(n.r.revisions[n.applied-1], uint64(n.applied))
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	n.ended = make(chan error, 1)
	go func(ended chan<- error) { ended <- m.Run(ctx) }(n.ended)
	synctest.Wait()
}

// reconnect ends cutOff, and waits for a starting node to notice.
func (n *testNode) reconnect() {
	n.r.mu.Lock()
	n.cutOff = false
	n.r.mu.Unlock()
	<-time.After(time.Second)
	synctest.Wait()
}

// deliver lets all nodes apply the revisions. The caller holds mu.
func (r *register) deliver() {
	for _, n := range r.nodes {
		for ; !n.cutOff && n.applied < len(r.revisions); n.applied++ {
			n.Changed(r.revisions[n.applied], uint64(n.applied+1))
		}
	}
}

func (n *testNode) SyncUsers(context.Context) error {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	if n.cutOff {
		return errors.New("no majority")
	}
	n.r.deliver()
	return nil
}

func (n *testNode) SwapUsers(_ context.Context, seen uint64, document string) (bool, error) {
	n.r.mu.Lock()
	defer n.r.mu.Unlock()
	defer n.r.deliver()
	if int(seen) != len(n.r.revisions) {
		return false, nil
	}
	n.r.revisions = append(n.r.revisions, document)
	return true, nil
}

func (n *testNode) LoadUsersRecord() (string, error)     { return n.record, nil }
func (n *testNode) NewOperatorPassword() (string, error) { return "from-the-disk", nil }

func (n *testNode) SaveUsersRecord(_ context.Context, lines string) error {
	n.record = lines
	return nil
}

// set executes ACL SETUSER.
func (n *testNode) set(line string) {
	n.r.t.Helper()
	words := strings.Fields(line)
	must(n.r.t, n.SetUser(context.Background(), everybody, words[0], words[1:]))
	synctest.Wait()
}

// want checks at all nodes with which of the passwords a, b and c a user logs in.
func (r *register) want(name, passwords string) {
	r.t.Helper()
	for i, n := range r.nodes {
		accepted := ""
		for _, password := range []string{"a", "b", "c"} {
			if _, err := n.Authenticate(name, password); err == nil {
				accepted += password
			}
		}
		if accepted != passwords {
			r.t.Errorf("node %d lets %s in with %q, want %q", i, name, accepted, passwords)
		}
	}
}

// wantProblem checks that Problem contains a text, or is empty.
func (n *testNode) wantProblem(text string) {
	n.r.t.Helper()
	synctest.Wait()
	if got := n.Problem(); !strings.Contains(got, text) || (text == "" && got != "") {
		n.r.t.Errorf("the problem is %q, want %q", got, text)
	}
}

func opsWith(password string) string {
	return "user default off\nuser ops on >" + password + " ~* &* +@all\n"
}

// bothWays runs a test with a restart and with SIGHUP as the way to apply a file.
func bothWays(t *testing.T, test func(t *testing.T, r *register, apply func(*testNode))) {
	inBubble(t, func(t *testing.T, r *register) { test(t, r, (*testNode).restart) })
	inBubble(t, func(t *testing.T, r *register) {
		test(t, r, func(n *testNode) {
			if err := n.Reload(t.Context()); (err != nil) != (n.Problem() != "") {
				t.Errorf("the error is %v, but the problem %q", err, n.Problem())
			}
		})
	})
}

func TestStart_AcceptsNoLoginUntilAMajorityConfirmsTheUsers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		first := r.add(opsWith("a"), "")
		second := r.add(opsWith("a"), "")
		first.set("ops resetpass >b")
		second.cutOff = true
		first.set("ops resetpass >c")
		second.restart()
		for _, password := range []string{"a", "b", "c"} {
			if _, err := second.Authenticate("ops", password); err != ErrLoading {
				t.Errorf("password %s: %v", password, err)
			}
		}
		if u := second.Anonymous(netip.Addr{}); u != nil {
			t.Errorf("a client without a login is %+v", u)
		}
		second.wantProblem("majority")
		second.reconnect()
		r.want("ops", "c")
		second.wantProblem("")
	})
}

func TestStart_GuestsStayOnlyIfTheClusterStillNeedsNoPassword(t *testing.T) {
	for rules, stays := range map[string]bool{"default on": true, "app on >a": false, "default >a": false} {
		inBubble(t, func(t *testing.T, r *register) {
			first := r.add("", "")
			second := r.add("", "")
			second.cutOff = true
			first.set(rules)
			second.restart()
			guest := second.Anonymous(netip.Addr{})
			if guest == nil || !guest.Guest || guest.MayAdmin() || guest.MayReceive(Subscribe, []byte("news")) {
				t.Fatalf("the guest is %+v", guest)
			}
			if _, err := second.Authenticate(DefaultName, "any"); err != ErrLoading {
				t.Errorf("a login: %v", err)
			}
			second.reconnect()
			if now := second.Current(guest); (now != nil) != stays || (stays && now.Guest) {
				t.Errorf("after %q, the guest is %+v", rules, now)
			}
			second.cutOff = true
			second.restart()
			if guest := second.Anonymous(netip.Addr{}); (guest != nil) != stays {
				t.Errorf("a node that knows of %q has the guest %+v", rules, guest)
			}
		})
	}
}

func TestFile_AnEditReachesAllNodesAndNoOldFileUndoesIt(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		first := r.add(opsWith("a"), "")
		second := r.add(opsWith("a"), "")
		second.edit(opsWith("b"))
		apply(second)
		r.want("ops", "b")
		apply(first)
		r.want("ops", "b")
		for _, password := range []string{"b", "c"} { // the same edit, then the next one
			first.edit(opsWith(password))
			apply(first)
			r.want("ops", password)
			first.wantProblem("")
		}
	})
}

func TestFile_AnEditThatWouldUndoAChangeIsAnErrorUntilAPersonDecides(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		file := opsWith("a") + "user former on >a\n"
		first := r.add(file, "")
		second := r.add(file, "")
		first.set("ops resetpass >b")
		for range 2 {
			for _, n := range r.nodes {
				n.edit(opsWith("a"))
				apply(n)
				n.wantProblem("would remove former, change the login of ops")
			}
			r.want("ops", "b")
			r.want("former", "a")
		}
		must(t, first.Load(t.Context(), everybody))
		r.want("former", "")
		first.wantProblem("")
		second.wantProblem("")
		if log := first.log.String(); !strings.Contains(log, `changes="remove former, change the login of ops"`) {
			t.Errorf("ACL LOAD logs: %s", log)
		}
		second.edit(opsWith("a") + "user app on >c\n")
		apply(second)
		r.want("app", "c")
	})
}

func TestFile_CanBeEditedAfterACLSave(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		n := r.add(opsWith("a"), "")
		n.set("app on >b")
		must(t, n.Save(t.Context()))
		n.set("unsaved on >b")
		must(t, n.Load(t.Context(), everybody))
		r.want("app", "b")
		r.want("unsaved", "")
		n.set("app >c")
		must(t, n.Save(t.Context()))
		n.edit(opsWith("a"))
		apply(n)
		r.want("app", "")
	})
}

func TestFile_NeverOpensTheClusterOrLocksItsAdministratorsOut(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		const ops = "user ops on >a ~* &* +@all\n"
		n := r.add("user default on >a ~* +@all\n"+ops, "")
		for file, problem := range map[string]string{
			"user default on nopass ~* +@all\n": "no password",
			"":                                  "no administrator",
		} {
			n.edit(file)
			apply(n)
			n.wantProblem(problem)
			r.want(DefaultName, "a")
		}
		n.edit(ops)
		apply(n)
		n.wantProblem("")
		r.want(DefaultName, "")

		n.settings.UsersFile = ""
		n.restart()
		r.want(DefaultName, "")
		r.want("ops", "a")
	})
}

func TestJoin_NeverAppliesTheUsersOfTheNewNode(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		r.add(opsWith("a"), "")
		for _, n := range []*testNode{r.add(opsWith("b"), ""), r.add("", "b"), r.add("", "")} {
			n.restart()
			n.wantProblem("")
		}
		r.want("ops", "a")
		r.want(DefaultName, "")
	})
	inBubble(t, func(t *testing.T, r *register) {
		r.add("", "")
		n := r.add(opsWith("a"), "")
		n.restart()
		n.wantProblem("the cluster needs no password")
		r.want("ops", "")
	})
}

func TestRequirePass_IsAppliedWhenItIsEditedAndNeverReturnsByItself(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		first := r.add("", "")
		second := r.add("", "")
		for _, n := range r.nodes {
			n.settings.RequirePass = "a"
			n.restart()
			r.want(DefaultName, "a")
		}
		first.set("app on")
		live := first.settings
		live.RequirePass = "b"
		first.Configure(&live)
		must(t, first.RequirePass(t.Context(), everybody, "b"))
		for _, password := range []string{"a", "", "b"} { // as before, forgotten, and after CONFIG REWRITE
			first.settings.RequirePass = password
			first.restart()
			r.want(DefaultName, "b")
			first.wantProblem("")
		}
		second.settings.RequirePass = "c"
		second.restart()
		second.wantProblem("CONFIG SET requirepass")
		r.want(DefaultName, "b")
	})
}

func TestRequirePass_IsAppliedAfterAClientHasAddedAUser(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		n := r.add("", "")
		n.set("app on >a")
		for _, password := range []string{"b", "c", "c"} {
			n.settings.RequirePass = password
			n.restart()
			n.wantProblem("")
			r.want(DefaultName, password)
			r.want("app", "a")
		}
	})
}

func TestRequirePass_WithASaltedHashIsNoEdit(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		n := r.add("user default on #"+hash(t, "a")+" ~* &* +@all", "")
		n.settings.UsersFile = ""
		n.settings.RequirePass = "a"
		n.restart()
		if len(r.revisions) != 1 {
			t.Errorf("the users have changed: %q", r.revisions)
		}
	})
}

func TestSetBack_AnOldMachineBringsNoOldPassword(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		r.add(opsWith("a"), "")
		n := r.add(opsWith("a"), "")
		record := n.record
		applied := n.applied
		n.edit(opsWith("b"))
		n.restart()
		for _, n.record = range []string{record, ""} {
			n.applied = applied
			n.edit(opsWith("a"))
			n.restart()
			r.want("ops", "b")
		}
	})
}

func TestChange_OfADeletedAdministratorAtALaggingNodeIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		file := opsWith("a") + "user gone on >a ~* &* +@all\n"
		first := r.add(file, "")
		second := r.add(file, "")
		second.cutOff = true
		_, err := first.Delete(t.Context(), everybody, []string{"gone"})
		must(t, err)
		gone, err := second.Authenticate("gone", "a")
		must(t, err)
		if second.Load(t.Context(), gone) == nil || second.Reload(t.Context()) == nil || second.Save(t.Context()) == nil {
			t.Error("a node without a majority reports that its file and the users are equal")
		}
		second.reconnect()
		if err := second.SetUser(t.Context(), gone, "heir", []string{"on", ">a"}); err != errAuthorChanged {
			t.Errorf("ACL SETUSER: %v", err)
		}
		r.want("heir", "")
	})
}

func TestOperator_LogsInWithoutAMajorityButOnlyFromTheSameMachine(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		n := r.add(opsWith("a"), "")
		n.cutOff = true
		n.restart()
		here := netip.MustParseAddr("127.0.0.1")
		there := netip.MustParseAddr("203.0.113.77")
		if u, _ := n.Login(nil, there, OperatorName, "from-the-disk"); u != nil {
			t.Error("another machine gets in")
		}
		if u, _ := n.Login(nil, here, OperatorName, ""); u != nil {
			t.Error("a wrong password gets in")
		}
		u, err := n.Login(nil, here, OperatorName, "from-the-disk")
		must(t, err)
		n.reconnect()
		must(t, n.SetUser(t.Context(), u, "ops", []string{"resetpass", ">b"}))
		r.want("ops", "b")
	})
}

func TestFile_AnEditThatAClientHasUndoneIsNotAppliedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		first := r.add(opsWith("a"), "")
		running := r.add(opsWith("a"), "")
		down := r.add(opsWith("a"), "")
		down.cutOff = true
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
			down.wantProblem("may have applied this edit before")
			r.want("tmp", "")
		}
	})
}

func TestFile_EachEditCanBeAppliedAtAnotherNode(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		r.add(opsWith("a"), "")
		r.add(opsWith("a"), "")
		for i, password := range []string{"b", "a", "c"} {
			for _, n := range r.nodes {
				n.edit(opsWith(password))
			}
			apply(r.nodes[i%2])
			synctest.Wait()
			r.want("ops", password)
		}
	})
}

func TestFile_WithoutItsLineDefaultGainsNoRights(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		const ops = "user ops on >a ~* &* +@all\n"
		n := r.add("user default on nopass +ping\n"+ops, "")
		n.edit(ops)
		apply(n)
		r.want(DefaultName, "")
	})
}

func TestRecord_IfItIsDamagedAnEditIsAnError(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		n := r.add(opsWith("a"), "")
		n.record = "nonsense"
		n.edit(opsWith("b"))
		for range 2 {
			n.restart()
			n.wantProblem("damaged")
		}
	})
}

func TestRequirePass_AfterConfigSet(t *testing.T) {
	const file = "user ops on >a ~* &* +@all\n"
	// A letter is a restart with that setting. The node begins with a, and CONFIG SET has made it b.
	for steps, want := range map[string]string{
		"save edit": "b", "save edit a": "b", "load edit a": "b", "replace a": "b",
		"rewrite a": "b", "rewrite b": "b", "rewrite c": "c", "rewrite edit b": "b", "rewrite set-a b": "a",
	} {
		inBubble(t, func(t *testing.T, r *register) {
			t.Log(steps)
			n := r.add(file, "a")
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
					r.want("app", "a")
				default:
					n.settings.RequirePass = step
					n.restart()
				}
				n.wantProblem("")
			}
			r.want(DefaultName, want)
		})
	}
}

// Under systemd, a node sees a copy of its file from its start. So it never sees that the cluster has got the
// edit that it will find next.
func TestFile_AnEditIsAppliedAtMostOnce(t *testing.T) {
	edited := opsWith("a") + "user visitor on >a ~* &* +@all\n"
	for name, meanwhile := range map[string]func(*testNode){
		"the node runs":                    func(*testNode) {},
		"it restarts with its old file":    (*testNode).restart,
		"it has a record of release 0.1.0": nil,
	} {
		bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
			t.Log(name)
			first := r.add(opsWith("a"), "")
			late := r.add(opsWith("a"), "")
			first.edit(edited)
			apply(first)
			r.want("visitor", "a")
			_, err := first.Delete(t.Context(), everybody, []string{"visitor"})
			must(t, err)
			synctest.Wait()
			if meanwhile == nil {
				late.record = regexp.MustCompile("# changed .*\n").ReplaceAllString(late.record, "")
				apply = (*testNode).restart
			} else {
				meanwhile(late)
			}
			late.edit(edited)
			for range 2 {
				apply(late)
				late.wantProblem("It would add visitor")
				r.want("visitor", "")
			}

			late.edit(opsWith("a"))
			apply(late)
			late.edit(opsWith("b")) // a new edit of another user
			apply(late)
			late.wantProblem("")
			r.want("ops", "b")
		})
	}
}

func TestFile_DeletedUserDoesNotReturnAfterOtherEditsOrALoad(t *testing.T) {
	const bob, visitor = "user bob on >b\n", "user visitor on >a ~* &* +@all\n"
	for name, meanwhile := range map[string]func(t *testing.T, late *testNode) (file string){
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
		inBubble(t, func(t *testing.T, r *register) {
			t.Log(name)
			first := r.add(opsWith("a"), "")
			late := r.add(opsWith("a"), "")
			first.edit(opsWith("a") + visitor)
			first.restart()
			_, err := first.Delete(t.Context(), everybody, []string{"visitor"})
			must(t, err)
			synctest.Wait()
			late.edit(meanwhile(t, late) + visitor)
			late.restart()
			late.wantProblem("It would add visitor")
			r.want("visitor", "")
		})
	}
}

func TestFile_TemporaryUsersDoNotBlockOtherEdits(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		n := r.add(opsWith("a"), "")
		for i := range 200 {
			name := "temporary-" + strconv.Itoa(i)
			n.set(name + " on")
			_, err := n.Delete(t.Context(), everybody, []string{name})
			must(t, err)
		}
		synctest.Wait()
		n.edit(opsWith("a") + "user app on >c\n")
		apply(n)
		n.wantProblem("")
		r.want("app", "c")
	})
}

func TestFile_NoEditIsAppliedAfterRevisionsThatTheNodeHasSkipped(t *testing.T) {
	inBubble(t, func(t *testing.T, r *register) {
		first := r.add(opsWith("a"), "")
		late := r.add(opsWith("a"), "")
		late.cutOff = true
		first.set("ops resetpass >b")
		first.set("ops resetpass >a")
		late.applied = len(r.revisions) // by a snapshot
		late.edit(opsWith("b"))
		late.restart()
		late.reconnect()
		late.wantProblem("may have applied this edit before")
		r.want("ops", "a")
	})
}

func TestFile_AfterAChangedPasswordIsRefusedUntilItHasThatPassword(t *testing.T) {
	bothWays(t, func(t *testing.T, r *register, apply func(*testNode)) {
		const app = "user app on >c\n"
		n := r.add(opsWith("a"), "")
		n.set("ops resetpass >b")
		n.edit(opsWith("a") + app)
		apply(n)
		n.wantProblem("Correct the file")
		if strings.Contains(n.Problem(), "ACL LOAD") {
			t.Errorf("the advice would bring back the old password: %s", n.Problem())
		}
		n.edit(opsWith("b") + app)
		apply(n)
		n.wantProblem("")
		r.want("ops", "b")
		r.want("app", "c")
	})
}

func TestDifferingUsers_NamesEachKindOfDifferenceOnce(t *testing.T) {
	const same, source = "user same on #1 +get\n", "user gone on\nuser password on #1\nuser rights on +get\n"
	const standby = "user extra on\nuser password on #2\nuser rights on +set\n"
	if got, want := DifferingUsers(same+source, same+standby), "extra, gone, password, rights"; got != want {
		t.Errorf("the differing users are %q, want %q", got, want)
	}
	if got := DifferingUsers(source, source); got != "none" {
		t.Errorf("equal users differ in %q, want none", got)
	}
}
