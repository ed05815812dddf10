//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Most of these tests check that a change to a user's permissions also applies to work that is
// already in progress, such as subscriptions, blocked commands, open transactions and logins.
//
// newAuthHarness starts a server whose users include root (an administrator), viewer (read-only)
// and shop (limited to keys that match shop:*). Each password equals the user's name. A [2]string
// holds a name and that user's ACL rules, and authtest.Reader(prefix) and authtest.Writer(prefix)
// return the rules for reading or writing keys with a prefix.
//
// The clients have no socket. Try sends a command without waiting for its reply, and Pushed waits
// for the outstanding replies and returns them along with any push messages.

// connectAs returns a RESP3 connection that is authenticated as one of the users from testUsers.
func connectAs(h *harness.Harness, user string) *harness.Conn {
	c := h.Connect()
	c.Do("HELLO 3 AUTH " + user + " " + user)
	return c
}

// connectNativeAs is like connectAs, but uses the native protocol.
func connectNativeAs(h *harness.Harness, user string) *harness.Conn {
	c := h.Connect()
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: user, Password: user}
	c.Exchange(string(hello.Append(nil)))
	return c
}

// setUsers replaces all users except root.
func setUsers(h *harness.Harness, users ...[2]string) {
	h.T.Helper()
	writeUsers(h.T, h.UsersFile, append(users, [2]string{"root", authtest.Admin}))
	if err := h.Server.UserManager.Reload(h.T.Context()); err != nil {
		h.T.Fatal(err)
	}
}

// A client starts listening for one kind of push message and then loses access to the key or
// channel. It must not receive the message, even if the message was already queued. A tracking
// client must still receive an invalidation, without the key's name, so that it does not keep a
// stale value.
func TestPushes_CheckPermissionsAtDelivery(t *testing.T) {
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
		for change, apply := range map[string]func(h *harness.Harness, c *harness.Conn){
			"unchanged": func(*harness.Harness, *harness.Conn) {},
			"removed":   func(h *harness.Harness, _ *harness.Conn) { setUsers(h) },
			// Bob keeps access to the notification channels, but not to the key that they would
			// reveal.
			"narrowed": func(h *harness.Harness, _ *harness.Conn) {
				setUsers(h, [2]string{"bob", authtest.Reader("shop:") + " %R~__key* &__key**"})
			},
			// A new user with the same name must not inherit the old user's connections.
			"recreated": func(h *harness.Harness, _ *harness.Conn) {
				setUsers(h)
				setUsers(h, [2]string{"bob", authtest.Admin})
			},
			"another login": func(_ *harness.Harness, c *harness.Conn) { c.Exchange(resptest.Inline("AUTH shop shop")) },
		} {
			for _, queued := range []bool{false, true} { // whether the message is queued before the change
				if queued && change == "another login" {
					continue
				}
				t.Run(fmt.Sprint(name, "/", change, "/", queued), func(t *testing.T) {
					h := newAuthHarness(t, harness.Options{Settings: func(c *config.Server) {
						c.KeyspaceEvents = "KEA"
					}})
					setUsers(h, [2]string{"bob", authtest.Admin},
						[2]string{"shop", authtest.Writer("shop:")})
					c := connectAs(h, "bob")
					root := connectAs(h, "root")
					c.Exchange(resptest.Inline(listen))
					if !queued {
						apply(h, c)
					}
					root.Exchange(resptest.Inline("SET secret 1", "PUBLISH secret 1", "SPUBLISH secret 1"))
					if queued {
						apply(h, c)
					}
					got := c.Pushed()
					if strings.Contains(got, "secret") != (change == "unchanged") {
						t.Errorf("the client received %q, want it to contain the name only if the "+
							"permissions are unchanged", got)
					}
					if name == "tracking" && !strings.Contains(got, "invalidate") {
						t.Errorf("the client received %q, want an invalidation", got)
					}
				})
			}
		}
	}
}

func TestTracking_RedirectsOnlyToTheSameUser(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	for _, test := range []struct {
		user   string
		target *harness.Conn
		want   string
	}{
		// Each row holds the tracking user, the connection to redirect to, and the expected reply.
		// The target must use RESP and belong to the same user, except that root, an administrator,
		// may redirect to another user.
		{"shop", connectAs(h, "shop"), "+OK"}, {"root", connectAs(h, "shop"), "+OK"},
		{"shop", connectAs(h, "root"), "-ERR"}, {"shop", h.Connect(), "-ERR"},
		{"root", connectNativeAs(h, "root"), "-ERR"},
	} {
		got := connectAs(h, test.user).Do(fmt.Sprintf("CLIENT TRACKING ON BCAST REDIRECT %d", test.target.Session.ID))
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("REDIRECT by %s to connection %d = %q, want %s",
				test.user, test.target.Session.ID, got, test.want)
		}
	}
}

func TestWaitingCommands_CheckPermissionsWhenTheyRun(t *testing.T) {
	for change, users := range map[string][][2]string{"removed": nil, "demoted": {{"shop", authtest.Reader("")}}} {
		h := newAuthHarness(t, harness.Options{})
		blocked := connectAs(h, "shop")
		multi := connectAs(h, "shop")
		root := connectAs(h, "root")
		blocked.Try("BLPOP shop:q 0")
		multi.DoAll("MULTI", "SET shop:k 1")
		setUsers(h, users...)
		root.Do("RPUSH shop:q job")
		if got := blocked.Pushed(); !strings.HasPrefix(got, "-NO") {
			t.Errorf("user %s: BLPOP = %q, want NOPERM or NOAUTH", change, got)
		}
		if got := multi.Do("EXEC"); !strings.HasPrefix(got, "-EXECABORT") {
			t.Errorf("user %s: EXEC = %q, want EXECABORT", change, got)
		}
		root.Pipelined(func(p *resptest.Pipeline) {
			p.Want(1, "LLEN shop:q")
			p.Want(0, "EXISTS shop:k")
		})
	}
}

// A watch is a native-protocol request that waits for changes to a key and returns them. It is
// unrelated to the Redis command WATCH. The user loses access to k while the request is waiting, so
// the next write must produce a permission error instead of revealing the value.
func TestWatch_HidesChangesAfterPermissionIsRevoked(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	c := connectNativeAs(h, "viewer")
	body := wire.WatchBody{Key: []byte("k"), WaitMs: 30_000}
	begun := c.Call(wire.OpWatch, wire.WatchBegin, body.Append(nil))
	body.From.Index = begun.Version + 1 // just after the entry that started the watch
	c.TryRaw(string((&wire.Request{ID: 9, Op: wire.OpWatch, Body: body.Append(nil)}).Append(nil)))
	suite.Eventually(t, "the watch is waiting", func() bool {
		waiting, _, _ := h.Engine.FeedStats()
		return waiting == 1
	})
	setUsers(h, [2]string{"viewer", authtest.Reader("shop:")})
	connectAs(h, "root").Do("SET k secret")
	if got := c.Exchange(""); strings.Contains(got, "secret") ||
		!strings.Contains(got, `(user viewer may not run 'native.WATCH' on the key "k")`) {
		t.Errorf("the watcher received %q, want a permission error and no value", got)
	}
}

func TestNativeSession_SurvivesChangesAfterItsUserWasRemoved(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	c := connectNativeAs(h, "viewer")
	// The first reload removes viewer. The second must cope with a session that no longer has a
	// user.
	for range 2 {
		setUsers(h)
		if r := c.Call(wire.OpGet, 0, []byte("k")); r.Status != wire.Unauthenticated {
			t.Errorf("GET returned %v, want UNAUTHENTICATED", r.Status)
		}
	}
}

func TestLogin_AppliesPermissionChangesMadeDuringThePasswordCheck(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	c := h.Connect()
	c.Send("AUTH shop shop")
	// The password check has finished, but the session has not seen the result yet. Demote the user
	// in that window.
	checked := <-c.Delivered
	setUsers(h, [2]string{"shop", authtest.Reader("")})
	c.Session.Complete(checked)
	if got := c.Do("SET shop:k 1") + c.Receive(); !resptest.Match(got, "+OK", "-NOPERM...") {
		t.Errorf("replies to AUTH and SET = %q, want OK and NOPERM", got)
	}
}

// beforeLoad puts the server in the state that it has before its data is loaded. An administrator
// can already log in, but must not be able to change settings yet.
func TestAdministrators_WaitUntilTheStoredUsersAreLoaded(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	beforeLoad(h)
	got := resptest.Format(connectAs(h, "root").DoAll("ACL WHOAMI", "CONFIG SET console write"))
	if !strings.Contains(got, "root lost") {
		t.Errorf("ACL WHOAMI and CONFIG SET returned %q, want root and a closed connection", got)
	}
}

func TestFunctionStats_ShowsArgumentsOnlyToAdministrators(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	root := connectAs(h, "root")
	busy := connectAs(h, "root")
	root.Do(`FUNCTION LOAD "#!lua name=l\nredis.register_function('spin', function() while true do end end)"`)
	busy.Try("FCALL spin 1 secret")
	suite.Eventually(t, "the function is running",
		func() bool { return strings.Contains(root.Do("FUNCTION STATS"), "secret") })
	got := connectAs(h, "shop").Do("FUNCTION STATS")
	if !strings.Contains(got, "spin") || strings.Contains(got, "secret") {
		t.Errorf("FUNCTION STATS returned %q, want the function's name but not its arguments", got)
	}
	root.Do("FUNCTION KILL")
	busy.Settle()
}
