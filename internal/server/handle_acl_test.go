//go:build integration || long

package server

import (
	"strings"
	"testing"
)

// The texts are those of Redis 7.4.
func TestACL_AnswersItsSubcommands(t *testing.T) {
	h := guarded(t, harnessOptions{})
	shop := h.connect()
	c := h.connect()
	if got := shop.send("AUTH shop wrong\r\nAUTH shop shop\r\nGET other\r\nCONFIG GET save\r\nACL WHOAMI\r\nACL USERS\r\n"); !strings.Contains(got, "$4\r\nshop\r\n") || strings.Count(got, "-NOPERM") != 3 {
		t.Fatalf("the commands of the user shop returned %q, want its name and three NOPERM errors", got)
	}
	c.send("AUTH root root\r\n")
	for _, test := range []struct{ request, want string }{
		{"ACL WHOAMI", "$4\r\nroot\r\n"},
		{"ACL USERS", "*4\r\n$7\r\ndefault\r\n$4\r\nroot\r\n$4\r\nshop\r\n$6\r\nviewer\r\n"},
		{"ACL GETUSER none", "$-1\r\n"},
		{"ACL CAT x", "-ERR Unknown category 'x'\r\n"},
		{"ACL DRYRUN none get a", "-ERR User 'none' not found\r\n"},
		{"ACL DRYRUN shop get", "-ERR wrong number of arguments for 'get' command\r\n"},
		{"ACL DRYRUN shop nosuch", "-ERR Command 'nosuch' not found\r\n"},
		{"ACL DRYRUN shop get shop:1", "+OK\r\n"},
		{"ACL DRYRUN shop get x", "$50\r\nUser shop has no permissions to access the 'x' key\r\n"},
		{"ACL DRYRUN viewer set x 1", "$55\r\nUser viewer has no permissions to run the 'set' command\r\n"},
		{"ACL GENPASS 0", "-ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096\r\n"},
		{"ACL GENPASS x", "-ERR value is not an integer or out of range\r\n"},
		{"ACL LOG x", "-ERR value is not an integer or out of range\r\n"},
		{"ACL LOAD", "+OK\r\n"},
	} {
		if got := c.send(test.request + "\r\n"); got != test.want {
			t.Errorf("%s: %q, want %q", test.request, got, test.want)
		}
	}
	if got := c.send("ACL LIST\r\n"); !strings.Contains(got, "user shop on #pbkdf2-sha256$10000$") ||
		!strings.Contains(got, " ~shop:* resetchannels &shop:** +@all -@admin -flushall ") {
		t.Errorf("ACL LIST returned %q, want the user shop with its password hash and rules", got)
	}
	log := c.send("ACL LOG\r\n")
	for _, part := range []string{"*4\r\n", "reason\r\n$4\r\nauth", "object\r\n$4\r\nAUTH", "reason\r\n$3\r\nkey", "object\r\n$5\r\nother", "object\r\n$10\r\nconfig|get", "username\r\n$4\r\nshop"} {
		if !strings.Contains(log, part) {
			t.Errorf("ACL LOG has no %q: %q", part, log)
		}
	}
	if got := c.send("ACL LOG RESET\r\nACL LOG\r\nACL GENPASS 5\r\n"); !strings.HasPrefix(got, "+OK\r\n*0\r\n$2\r\n") {
		t.Errorf("ACL LOG RESET, LOG and GENPASS 5 returned %q, want OK, an empty log and two digits", got)
	}
}

func TestACL_ChangesUsers(t *testing.T) {
	t.Parallel()
	h := guarded(t, harnessOptions{})
	c := h.connect()
	bob := h.connect()
	c.send("AUTH root root\r\n")
	for _, test := range []struct{ request, want string }{
		{"CONFIG SET acl-password-hash sha256", "+OK\r\n"},
		{"ACL SETUSER bob on +got", "-ERR Error in ACL SETUSER modifier '+got': Unknown command"},
		{"ACL GETUSER bob", "$-1\r\n"},
		{"ACL SETUSER bob on >pw ~a* +@read", "+OK\r\n"},
		{"ACL DRYRUN bob get a1", "+OK\r\n"},
		{"ACL DRYRUN bob set a1 x", "$52\r\nUser bob has no permissions to run the 'set' command\r\n"},
		{"ACL SETUSER bob ~b* +@write", "+OK\r\n"},
		{"ACL DRYRUN bob set b1 x", "+OK\r\n"},
		{"ACL DRYRUN bob get c1", "$50\r\nUser bob has no permissions to access the 'c1' key\r\n"},
		{"ACL DELUSER default", "-ERR The 'default' user cannot be removed\r\n"},
	} {
		if got := c.send(test.request + "\r\n"); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %q, want %q", test.request, got, test.want)
		}
	}
	if got := bob.send("AUTH bob pw\r\nSET a1 x\r\n"); got != "+OK\r\n+OK\r\n" {
		t.Errorf("bob: %q", got)
	}
	if got := c.send("ACL DELUSER bob nobody\r\n"); got != ":1\r\n" {
		t.Errorf("ACL DELUSER bob nobody returned %q, want 1", got)
	}
	if got := bob.send("GET a1\r\n"); !strings.HasPrefix(got, "-NOAUTH") {
		t.Errorf("a removed user gets %q", got)
	}
}

func TestACLLog_SaysWhereACommandWasRefused(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	root := h.connect()
	c := h.connect()
	root.send("ACL SETUSER bob on nopass ~a +get +eval +multi +discard\r\n")
	c.send("AUTH bob any\r\n")
	for _, test := range []struct{ requests, reply, entry string }{
		{"GET b", "-NOPERM No permissions to access a key", "count :1 reason key context toplevel object b username bob"},
		{"GET b", "-NOPERM No permissions to access a key", "count :2 reason key context toplevel object b username bob"},
		{"MULTI\r\nGET b\r\nDISCARD", "+OK\r\n-NOPERM", "count :1 reason key context multi object b username bob"},
		{`EVAL "redis.call('del', 'a')" 0`, "-ERR ACL failure in script: User bob has no permissions to run the 'del'",
			"count :1 reason command context lua object del username bob"},
	} {
		if got := c.send(test.requests + "\r\n"); !strings.HasPrefix(got, test.reply) {
			t.Errorf("%q returned %q, want the prefix %q", test.requests, got, test.reply)
		}
		if got := words(root.send("ACL LOG 1\r\n")); !strings.Contains(got, test.entry) {
			t.Errorf("ACL LOG after %q returned %s, want %q", test.requests, got, test.entry)
		}
	}
	if got := root.send("INFO stats\r\n"); !strings.Contains(got, "denied_cmd:1\r\nacl_access_denied_key:3\r\n") {
		t.Errorf("INFO stats returned %q, want 1 denied command and 3 denied keys", got)
	}
}

func TestSetUser_EndsTheSubscribersThatLoseAChannel(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	root := h.connect()
	keeps := h.connect()
	loses := h.connect()
	root.send("ACL SETUSER bob on nopass +@all &a &b*\r\n")
	keeps.send("AUTH bob any\r\nSUBSCRIBE a\r\n")
	loses.send("AUTH bob any\r\nPSUBSCRIBE b*\r\n")
	root.send("ACL SETUSER bob resetchannels &a\r\n")
	if keeps.ses.Disconnecting.Load() || !loses.ses.Disconnecting.Load() {
		t.Error(root.send("CLIENT LIST\r\n"))
	}
	if got := root.send("AUTH bob any\r\nACL DELUSER bob\r\nPING\r\n"); got != "+OK\r\n:1\r\n" || !root.ses.Closing {
		t.Errorf("a client that removes its own user: %q", got)
	}
}

func TestRequirePass_LocksOutNewConnectionsOnly(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	old := h.connect()
	if got := old.send("AUTH pw\r\nAUTH default pw\r\nAUTH ann pw\r\n"); !strings.HasPrefix(got, "-ERR AUTH <password> called") ||
		!strings.Contains(got, "\r\n+OK\r\n-WRONGPASS") {
		t.Errorf("without a password: %q", got)
	}
	const set = "CONFIG SET acl-password-hash sha256 requirepass pw\r\nCONFIG GET requirepass\r\n"
	if got := words(old.send(set)); got != "+OK *2 requirepass pw" {
		t.Fatal(got)
	}
	c := h.connect()
	waiting := h.connect()
	got := c.send("PING\r\nAUTH wrong\r\nAUTH pw\r\nPING\r\nRESET\r\nPING\r\n")
	if want := "-NOAUTH Authentication required.\r\n"; !strings.HasPrefix(got, want+"-WRONGPASS") ||
		!strings.HasSuffix(got, "+OK\r\n+PONG\r\n+RESET\r\n"+want) {
		t.Errorf("the replies are %q, want NOAUTH before the login and again after RESET", got)
	}
	if got := old.send("CONFIG SET requirepass \"\"\r\n") + waiting.send("PING\r\n"); got != "+OK\r\n+PONG\r\n" {
		t.Errorf("removing requirepass and a PING without a login returned %q, want OK and PONG", got)
	}
}

func TestSubkeyEvents_NeedTheRightToReadTheKey(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	root := h.connect()
	c := h.connect()
	root.send("CONFIG SET notify-keyspace-events KEASTIV\r\nACL SETUSER bob on nopass +@all &* %R~r %W~w\r\n")
	c.send("AUTH bob any\r\nPSUBSCRIBE *\r\n")
	root.send("HSET w hidden 1\r\nHSET r shown 1\r\n")
	c.ses.Complete(<-c.delivered)
	c.collect()
	got := c.take()
	if strings.Contains(got, "hidden") || !strings.Contains(got, "shown") || !strings.Contains(got, "__keyspace@0__:w") {
		t.Errorf("the subscriber received %q, want only the messages that its user may see", got)
	}
}
