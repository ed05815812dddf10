//go:build integration || long

package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover the ACL command and the effects of changing users. newAuthHarness starts a
// server with the users root (admin), viewer (read-only), shop (limited to keys that match shop:*)
// and default, each with its name as its password. An expected reply that ends in "..." is matched
// as a prefix.

// The expected error messages are taken from Redis 7.4.
func TestACL_SubcommandsMatchRedis(t *testing.T) {
	h := newAuthHarness(t, harness.Options{})
	shop := h.Connect()
	c := h.Connect()
	shop.Want("-WRONGPASS...", "AUTH shop wrong")
	shop.Want("+OK", "AUTH shop shop")
	shop.Want("-NOPERM...", "GET other")
	shop.Want("-NOPERM...", "CONFIG GET save")
	shop.Want("shop", "ACL WHOAMI")
	shop.Want("-NOPERM...", "ACL USERS")
	c.Do("AUTH root root")
	c.Want("root", "ACL WHOAMI")
	c.Want([]any{"default", "root", "shop", "viewer"}, "ACL USERS")
	c.Want(nil, "ACL GETUSER none")
	c.Want("-ERR Unknown category 'x'", "ACL CAT x")
	c.Want("-ERR User 'none' not found", "ACL DRYRUN none get a")
	c.Want("-ERR wrong number of arguments for 'get' command", "ACL DRYRUN shop get")
	c.Want("-ERR Command 'nosuch' not found", "ACL DRYRUN shop nosuch")
	c.Want("+OK", "ACL DRYRUN shop get shop:1")
	c.Want("User shop has no permissions to access the 'x' key", "ACL DRYRUN shop get x")
	c.Want("User viewer has no permissions to run the 'set' command", "ACL DRYRUN viewer set x 1")
	c.Want("-ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096", "ACL GENPASS 0")
	c.Want("-ERR value is not an integer or out of range", "ACL GENPASS x")
	c.Want("-ERR value is not an integer or out of range", "ACL LOG x")
	c.Want("+OK", "ACL LOAD")
	if got := c.Do("ACL LIST"); !strings.Contains(got, "user shop on #pbkdf2-sha256$10000$") ||
		!strings.Contains(got, " ~shop:* resetchannels &shop:** +@all -@admin -flushall ") {
		t.Errorf("ACL LIST returned %q, want the user shop with its password hash and rules", got)
	}
	// The log must hold shop's four denials from above: the wrong password, the key, CONFIG GET and
	// ACL USERS.
	log := c.Do("ACL LOG")
	resptest.Check(t, log, slices.Repeat([]any{resptest.Any}, 4))
	for _, part := range []string{
		"reason auth", "object AUTH", "reason key", "object other", "object config|get", "username shop",
	} {
		if !strings.Contains(resptest.Words(log), part+" ") {
			t.Errorf("ACL LOG does not contain %q: %q", part, log)
		}
	}
	// GENPASS takes a number of bits, and 5 bits need two hex digits.
	if got := c.DoAll("ACL LOG RESET", "ACL LOG", "ACL GENPASS 5"); !strings.HasPrefix(got, "+OK\r\n*0\r\n$2\r\n") {
		t.Errorf("ACL LOG RESET, LOG and GENPASS 5 returned %q, want OK, an empty log and two digits", got)
	}
}

func TestACL_ChangesUsers(t *testing.T) {
	t.Parallel()
	h := newAuthHarness(t, harness.Options{})
	c := h.Connect()
	bob := h.Connect()
	c.Do("AUTH root root")
	for _, test := range []struct {
		request string
		want    any
	}{
		{"CONFIG SET acl-password-hash sha256", "+OK"},
		{"ACL SETUSER bob on +got", "-ERR Error in ACL SETUSER modifier '+got': Unknown command..."},
		{"ACL GETUSER bob", nil},
		{"ACL SETUSER bob on >pw ~a* +@read", "+OK"},
		{"ACL DRYRUN bob get a1", "+OK"},
		{"ACL DRYRUN bob set a1 x", "User bob has no permissions to run the 'set' command"},
		{"ACL SETUSER bob ~b* +@write", "+OK"},
		{"ACL DRYRUN bob set b1 x", "+OK"},
		{"ACL DRYRUN bob get c1", "User bob has no permissions to access the 'c1' key"},
		{"ACL DELUSER default", "-ERR The 'default' user cannot be removed"},
	} {
		c.Want(test.want, test.request)
	}
	bob.Pipelined(func(p *resptest.Pipeline) {
		p.Want("+OK", "AUTH bob pw")
		p.Want("+OK", "SET a1 x")
	})
	c.Want(1, "ACL DELUSER bob nobody")
	// Deleting a user logs out its open connections.
	bob.Want("-NOAUTH...", "GET a1")
}

func TestACLLog_RecordsTheContextOfADenial(t *testing.T) {
	h := harness.New(t, harness.Options{})
	root := h.Connect()
	c := h.Connect()
	root.Do("ACL SETUSER bob on nopass ~a +get +eval +multi +discard")
	c.Do("AUTH bob any")
	// entry is the expected newest ACL LOG entry. Repeating a denial increments the count of its
	// entry.
	for _, test := range []struct{ requests, reply, entry string }{
		{"GET b", "-NOPERM No permissions to access a key",
			"count 1 reason key context toplevel object b username bob"},
		{"GET b", "-NOPERM No permissions to access a key",
			"count 2 reason key context toplevel object b username bob"},
		{"MULTI\r\nGET b\r\nDISCARD", "+OK\r\n-NOPERM", "count 1 reason key context multi object b username bob"},
		{`EVAL "redis.call('del', 'a')" 0`, "-ERR ACL failure in script: User bob has no permissions to run the 'del'",
			"count 1 reason command context lua object del username bob"},
	} {
		if got := c.DoAll(test.requests); !strings.HasPrefix(got, test.reply) {
			t.Errorf("%q returned %q, want the prefix %q", test.requests, got, test.reply)
		}
		if got := resptest.Words(root.Do("ACL LOG 1")); !strings.Contains(got, test.entry) {
			t.Errorf("ACL LOG after %q returned %s, want %q", test.requests, got, test.entry)
		}
	}
	if got := root.Do("INFO stats"); !strings.Contains(got, "denied_cmd:1\r\nacl_access_denied_key:3\r\n") {
		t.Errorf("INFO stats returned %q, want 1 denied command and 3 denied keys", got)
	}
}

func TestSetUser_DisconnectsSubscribersThatLoseAChannel(t *testing.T) {
	h := harness.New(t, harness.Options{})
	root := h.Connect()
	allowed := h.Connect()
	revoked := h.Connect()
	root.Do("ACL SETUSER bob on nopass +@all &a &b*")
	allowed.DoAll("AUTH bob any", "SUBSCRIBE a")
	revoked.DoAll("AUTH bob any", "PSUBSCRIBE b*")
	root.Do("ACL SETUSER bob resetchannels &a")
	if allowed.Session.Disconnecting.Load() || !revoked.Session.Disconnecting.Load() {
		t.Errorf("want only the client that lost its channel to be disconnected; CLIENT LIST = %q",
			root.Do("CLIENT LIST"))
	}
	if got := root.Exchange(resptest.Inline("AUTH bob any", "ACL DELUSER bob", "PING")); got != "+OK\r\n:1\r\n" ||
		!root.Session.Closing() {
		t.Errorf("a client that deleted its own user received %q, want OK, 1 and a closed connection", got)
	}
}

func TestRequirePass_LocksOutNewConnectionsOnly(t *testing.T) {
	h := harness.New(t, harness.Options{})
	// Without requirepass, the default user accepts any password, but the one-argument form of AUTH
	// is an error.
	old := h.Connect()
	old.Want("-ERR AUTH <password> called...", "AUTH pw")
	old.Want("+OK", "AUTH default pw")
	old.Want("-WRONGPASS...", "AUTH ann pw")
	old.Want("+OK", "CONFIG SET acl-password-hash sha256 requirepass pw")
	old.Want([]any{"requirepass", "pw"}, "CONFIG GET requirepass")
	c := h.Connect()
	waiting := h.Connect()
	got := c.DoAll("PING", "AUTH wrong", "AUTH pw", "PING", "RESET", "PING")
	// A new connection must log in, and RESET logs it out again. Removing the password then admits
	// a connection that never logged in.
	const noAuth = "-NOAUTH Authentication required."
	resptest.Check(t, got, noAuth, "-WRONGPASS...", "+OK", "+PONG", "+RESET", noAuth)
	resptest.Check(t, old.Do(`CONFIG SET requirepass ""`)+waiting.Do("PING"), "+OK", "+PONG")
}

// Subkey notifications reveal the names of hash fields. The subscriber may read the key r but only
// write the key w, so it must see r's field name but not w's. It still receives the ordinary
// keyspace event for w.
func TestSubkeyEvents_RequireReadPermissionOnTheKey(t *testing.T) {
	h := harness.New(t, harness.Options{})
	root := h.Connect()
	c := h.Connect()
	root.DoAll("CONFIG SET notify-keyspace-events KEASTIV", "ACL SETUSER bob on nopass +@all &* %R~r %W~w")
	c.DoAll("AUTH bob any", "PSUBSCRIBE *")
	root.DoAll("HSET w hidden 1", "HSET r shown 1")
	c.Session.Complete(<-c.Delivered)
	c.Collect()
	got := c.Take()
	if strings.Contains(got, "hidden") || !strings.Contains(got, "shown") ||
		!strings.Contains(got, "__keyspace@0__:w") {
		t.Errorf("the subscriber received %q, want only the messages that its user is permitted to see", got)
	}
}
