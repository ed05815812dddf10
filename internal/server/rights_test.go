//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// as returns a RESP3 connection of a user of testUsers.
func (h *harness) as(user string) *testConn {
	c := h.connect()
	c.send("HELLO 3 AUTH " + user + " " + user + "\r\n")
	return c
}

// nativeAs returns a native connection of a user of testUsers.
func (h *harness) nativeAs(user string) *testConn {
	c := h.connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: user, Password: user}
	c.send(string(hello.Append(nil)))
	return c
}

// pushed returns what has arrived for the client so far.
func (c *testConn) pushed() string {
	for len(c.delivered) > 0 {
		c.ses.Complete(<-c.delivered)
	}
	c.settle()
	return words(c.take())
}

// setUsers replaces all users but root.
func (h *harness) setUsers(users ...[2]string) {
	h.t.Helper()
	writeUsers(h.t, h.users, append(users, [2]string{"root", authtest.Admin}))
	if err := h.srv.Shared.UserManager.Reload(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
}

func TestPushes_ObeyTheRightsAtTheMomentOfDelivery(t *testing.T) {
	for name, listen := range map[string]string{
		"channel":       "SUBSCRIBE secret",
		"pattern":       "PSUBSCRIBE *ecret",
		"shard channel": "SSUBSCRIBE secret",
		"key events":    "SUBSCRIBE __keyevent@0__:set",
		"keyspace":      "PSUBSCRIBE __keyspace@0__:*",
		"monitor":       "MONITOR",
		"tracking":      "CLIENT TRACKING ON\r\nGET secret",
		"broadcast":     "CLIENT TRACKING ON BCAST",
	} {
		for change, apply := range map[string]func(h *harness, c *testConn){
			"unchanged": func(*harness, *testConn) {},
			"removed":   func(h *harness, _ *testConn) { h.setUsers() },
			"narrowed": func(h *harness, _ *testConn) {
				h.setUsers([2]string{"bob", authtest.Reader("shop:") + " %R~__key* &__key**"})
			},
			"recreated": func(h *harness, _ *testConn) {
				h.setUsers()
				h.setUsers([2]string{"bob", authtest.Admin})
			},
			"another login": func(_ *harness, c *testConn) { c.send("AUTH shop shop\r\n") },
		} {
			for _, queued := range []bool{false, true} { // the message already waits when the rights change
				if queued && change == "another login" {
					continue
				}
				t.Run(fmt.Sprint(name, "/", change, "/", queued), func(t *testing.T) {
					h := guarded(t, harnessOptions{settings: func(c *config.Server) { c.KeyspaceEvents = "KEA" }})
					h.setUsers([2]string{"bob", authtest.Admin},
						[2]string{"shop", authtest.Writer("shop:")})
					c := h.as("bob")
					root := h.as("root")
					c.send(listen + "\r\n")
					if !queued {
						apply(h, c)
					}
					root.send("SET secret 1\r\nPUBLISH secret 1\r\nSPUBLISH secret 1\r\n")
					if queued {
						apply(h, c)
					}
					got := c.pushed()
					if strings.Contains(got, "secret") != (change == "unchanged") {
						t.Errorf("the client gets %q", got)
					}
					if name == "tracking" && !strings.Contains(got, "invalidate") {
						t.Errorf("the client keeps an old value: %q", got)
					}
				})
			}
		}
	}
}

func TestTracking_RedirectsOnlyToTheSameUser(t *testing.T) {
	h := guarded(t, harnessOptions{})
	for _, test := range []struct {
		user   string
		target *testConn
		want   string
	}{
		{"shop", h.as("shop"), "+OK"}, {"root", h.as("shop"), "+OK"},
		{"shop", h.as("root"), "-ERR"}, {"shop", h.connect(), "-ERR"}, {"root", h.nativeAs("root"), "-ERR"},
	} {
		got := h.as(test.user).send(fmt.Sprintf("CLIENT TRACKING ON BCAST REDIRECT %d\r\n", test.target.ses.ID))
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%s to connection %d: %q", test.user, test.target.ses.ID, got)
		}
	}
}

func TestWaitingCommands_ObeyTheRightsWhenTheyRun(t *testing.T) {
	for change, users := range map[string][][2]string{"removed": nil, "demoted": {{"shop", authtest.Reader("")}}} {
		h := guarded(t, harnessOptions{})
		blocked := h.as("shop")
		multi := h.as("shop")
		root := h.as("root")
		blocked.input("BLPOP shop:q 0\r\n")
		multi.send("MULTI\r\nSET shop:k 1\r\n")
		h.setUsers(users...)
		root.send("RPUSH shop:q job\r\n")
		if got := blocked.pushed(); !strings.HasPrefix(got, "-NO") {
			t.Errorf("%s, BLPOP: %q", change, got)
		}
		if got := multi.send("EXEC\r\n"); !strings.HasPrefix(got, "-EXECABORT") {
			t.Errorf("%s, EXEC: %q", change, got)
		}
		if got := words(root.send("LLEN shop:q\r\nEXISTS shop:k\r\n")); got != ":1 :0" {
			t.Errorf("%s: the data has changed: %s", change, got)
		}
	}
}

func TestWatch_ShowsNoChangeToAUserWhoHasLostTheKey(t *testing.T) {
	h := guarded(t, harnessOptions{})
	c := h.nativeAs("viewer")
	body := wire.WatchBody{Key: []byte("k"), WaitMs: 30_000}
	c.do(wire.OpWatch, wire.WatchBegin, body.Append(nil))
	body.From.Index = 2 // behind the entry that has begun the watch
	c.input(string((&wire.Request{ID: 9, Op: wire.OpWatch, Body: body.Append(nil)}).Append(nil)))
	h.await("the watch waits", func() bool {
		waiting, _, _ := h.engine().FeedStats()
		return waiting == 1
	})
	h.setUsers([2]string{"viewer", authtest.Reader("shop:")})
	h.as("root").send("SET k secret\r\n")
	if got := c.send(""); strings.Contains(got, "secret") || !strings.Contains(got, `(user viewer may not run 'native.WATCH' on the key "k")`) {
		t.Errorf("the watcher received %q, want a permission error and no value", got)
	}
}

func TestNativeSession_SurvivesChangesAfterItsUserWasRemoved(t *testing.T) {
	h := guarded(t, harnessOptions{})
	c := h.nativeAs("viewer")
	for range 2 {
		h.setUsers()
		if r := c.do(wire.OpGet, 0, []byte("k")); r.Status != wire.Unauthenticated {
			t.Errorf("GET returned %v, want UNAUTHENTICATED", r.Status)
		}
	}
}

func TestLogin_GetsTheRightsOfAChangeDuringThePasswordCheck(t *testing.T) {
	h := guarded(t, harnessOptions{})
	c := h.connect()
	c.ses.Input([]byte("AUTH shop shop\r\n"))
	checked := <-c.delivered
	h.setUsers([2]string{"shop", authtest.Reader("")})
	c.ses.Complete(checked)
	if got := c.send("SET shop:k 1\r\n"); !strings.HasPrefix(got, "+OK\r\n-NOPERM") {
		t.Errorf("the output after SET is %q, want OK and NOPERM", got)
	}
}

func TestAdministrators_WaitUntilTheStoredUsersAreLoaded(t *testing.T) {
	h := guarded(t, harnessOptions{})
	h.beforeLoad()
	got := words(h.as("root").send("ACL WHOAMI\r\nCONFIG SET console write\r\n"))
	if !strings.Contains(got, "root -LOADING") {
		t.Errorf("ACL WHOAMI and CONFIG SET returned %q, want root and LOADING", got)
	}
}

func TestFunctionStats_ShowsArgumentsOnlyToAdministrators(t *testing.T) {
	h := guarded(t, harnessOptions{})
	root := h.as("root")
	busy := h.as("root")
	root.send(`FUNCTION LOAD "#!lua name=l\nredis.register_function('spin', function() while true do end end)"` + "\r\n")
	busy.input("FCALL spin 1 secret\r\n")
	h.await("the function runs", func() bool { return strings.Contains(root.send("FUNCTION STATS\r\n"), "secret") })
	got := h.as("shop").send("FUNCTION STATS\r\n")
	if !strings.Contains(got, "spin") || strings.Contains(got, "secret") {
		t.Errorf("FUNCTION STATS returned %q, want the function's name but not its arguments", got)
	}
	root.send("FUNCTION KILL\r\n")
	busy.settle()
}
