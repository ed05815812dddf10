package auth

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file is the fixture for the tests of Manager, which keeps a node's ACL users in sync with
// the rest of the cluster. The cluster stores all users as one document in ACL file format, and
// each change creates a new numbered revision of it. The fixture runs real Managers, but replaces
// Raft and the disk with in-memory fakes. For example:
//
//	inBubble(t, func(t *testing.T, r *fakeMeta) {
//		n := r.add(opsWith("a"), "") // start a node on which ops has the password "a"
//		n.edit(opsWith("b"))         // an operator edits the users file
//		n.restart()                  // the node applies the edit
//		r.wantPasswords("ops", "b")  // every node now accepts only "b"
//	})

// fakeMeta is a fake of the meta group, the Raft group that replicates cluster metadata, including
// the users. It stores every revision of the users and delivers the revisions to its nodes in
// order.
type fakeMeta struct {
	t         *testing.T
	mu        sync.Mutex
	revisions []string
	nodes     []*testNode
	derive    deriveFunc // replaces PBKDF2 if it is not nil
}

// testNode simulates a node with its own users file and data directory. It implements Store, the
// interface through which a Manager reads and changes the replicated users. Setting isolated
// simulates a network partition: the node stops receiving revisions and cannot reach a majority.
type testNode struct {
	*Manager
	meta     *fakeMeta
	files    vfs.FS
	settings config.Server
	log      strings.Builder
	stop     func()
	runErr   chan error // receives the result of Run

	applied int // last revision that the node has applied
	// record holds the contents of the USERS file, in which the Manager saves the configuration
	// that it last saw.
	record   string
	isolated bool
}

// inBubble runs test with an empty fake meta group in a testing/synctest bubble, where time is
// simulated and synctest.Wait blocks until every Manager is idle.
func inBubble(t *testing.T, test func(*testing.T, *fakeMeta)) {
	synctest.Test(t, func(t *testing.T) { test(t, &fakeMeta{t: t}) })
}

// add starts a new node with the given users file contents and requirepass, either of which may be
// empty. The first node bootstraps the cluster, and later nodes join it.
func (r *fakeMeta) add(file, password string) *testNode {
	n := &testNode{meta: r, files: vfs.NewMem(), stop: func() {}}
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

// edit replaces the contents of the node's users file. The change takes effect at the next restart
// or reload.
func (n *testNode) edit(file string) {
	n.settings.UsersFile = "users.acl"
	writeFile(n.meta.t, n.files, "users.acl", file)
}

// restart replaces the node's Manager with a new one that uses the current settings and files, and
// waits until it is idle. Like a real node, it starts from the last revision that it had applied.
func (n *testNode) restart() {
	n.stop()
	synctest.Wait()
	n.log.Reset()
	// Pass a copy of the settings, so that a test's later changes take effect only at the next
	// restart.
	m, err := NewManager(types.Table(), n.files, new(n.settings), slog.New(slog.NewTextHandler(&n.log, nil)))
	must(n.meta.t, err)
	if n.meta.derive != nil {
		m.derive = n.meta.derive
	}
	n.Manager = m
	m.Attach(n)
	// The first node to start supplies revision 1. Revision r is stored at index r-1.
	if len(n.meta.revisions) == 0 {
		n.meta.revisions = []string{m.FirstUsers()}
	}
	if n.applied > 0 {
		m.Changed(n.meta.revisions[n.applied-1], uint64(n.applied))
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.stop = cancel
	n.runErr = make(chan error, 1)
	go func(result chan<- error) { result <- m.Run(ctx) }(n.runErr)
	synctest.Wait()
}

// reconnect ends the node's isolation and waits long enough for a node that is starting up to
// notice.
func (n *testNode) reconnect() {
	n.meta.mu.Lock()
	n.isolated = false
	n.meta.mu.Unlock()
	<-time.After(time.Second)
	synctest.Wait()
}

// deliver applies all outstanding revisions on every node that is not isolated. The caller must
// hold mu.
func (r *fakeMeta) deliver() {
	for _, n := range r.nodes {
		for ; !n.isolated && n.applied < len(r.revisions); n.applied++ {
			n.Changed(r.revisions[n.applied], uint64(n.applied+1))
		}
	}
}

// SyncUsers delivers the outstanding revisions. It fails if the node is isolated.
func (n *testNode) SyncUsers(context.Context) error {
	n.meta.mu.Lock()
	defer n.meta.mu.Unlock()
	if n.isolated {
		return wire.NewError(wire.Unavailable, "no majority")
	}
	n.meta.deliver()
	return nil
}

// SwapUsers appends document as a new revision, provided that seen is still the latest revision.
func (n *testNode) SwapUsers(_ context.Context, seen uint64, document string) (bool, error) {
	n.meta.mu.Lock()
	defer n.meta.mu.Unlock()
	defer n.meta.deliver()
	if int(seen) != len(n.meta.revisions) {
		return false, nil
	}
	n.meta.revisions = append(n.meta.revisions, document)
	return true, nil
}

func (n *testNode) LoadUsersRecord() (string, error)     { return n.record, nil }
func (n *testNode) NewOperatorPassword() (string, error) { return "from-the-disk", nil }

func (n *testNode) SaveUsersRecord(_ context.Context, lines string) error {
	n.record = lines
	return nil
}

// setUser runs ACL SETUSER with the space-separated arguments in line.
func (n *testNode) setUser(line string) {
	n.meta.t.Helper()
	words := strings.Fields(line)
	must(n.meta.t, n.SetUser(context.Background(), everybody, words[0], words[1:]))
	synctest.Wait()
}

// wantPasswords tries the passwords "a", "b" and "c" for a user on every node, and checks that
// exactly those listed in passwords are accepted. For example, "ab" means that "a" and "b" work but
// "c" does not.
func (r *fakeMeta) wantPasswords(name, passwords string) {
	r.t.Helper()
	for i, n := range r.nodes {
		accepted := ""
		for _, password := range []string{"a", "b", "c"} {
			if _, err := n.Authenticate(name, password); err == nil {
				accepted += password
			}
		}
		if accepted != passwords {
			r.t.Errorf("node %d: user %s can log in with passwords %q, want %q", i, name, accepted, passwords)
		}
	}
}

// wantProblem checks that Problem, the Manager's report of anything that needs an operator's
// attention, contains text. If text is empty, it checks that there is no problem.
func (n *testNode) wantProblem(text string) {
	n.meta.t.Helper()
	synctest.Wait()
	if got := n.Problem(); !strings.Contains(got, text) || (text == "" && got != "") {
		n.meta.t.Errorf("Problem() = %q, want %q", got, text)
	}
}

// opsWith returns a users file that disables the default user and defines an administrator named
// ops with the given password.
func opsWith(password string) string {
	return "user default off\nuser ops on >" + password + " ~* &* +@all\n"
}

// withRestartAndReload runs test twice, once for each way of applying a users file: restarting the
// node, and reloading the file as SIGHUP does.
func withRestartAndReload(t *testing.T, test func(t *testing.T, r *fakeMeta, apply func(*testNode))) {
	inBubble(t, func(t *testing.T, r *fakeMeta) { test(t, r, (*testNode).restart) })
	inBubble(t, func(t *testing.T, r *fakeMeta) {
		test(t, r, func(n *testNode) {
			if err := n.Reload(t.Context()); (err != nil) != (n.Problem() != "") {
				t.Errorf("Reload() = %v and Problem() = %q, want both or neither to report a failure",
					err, n.Problem())
			}
		})
	})
}
