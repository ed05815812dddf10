package server

import (
	"strings"
	"testing"
)

// The texts are those of Redis 7.4.
func TestACL_AnswersItsSubcommands(t *testing.T) {
	h := guarded(t, harnessOptions{})
	shop, c := h.connect(), h.connect()
	if got := shop.send("AUTH shop wrong\r\nAUTH shop shop\r\nGET other\r\nCONFIG GET save\r\nACL WHOAMI\r\nACL USERS\r\n"); !strings.Contains(got, "$4\r\nshop\r\n") || strings.Count(got, "-NOPERM") != 3 {
		t.Fatalf("%q", got)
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
	if got := c.send("ACL LIST\r\n"); !strings.Contains(got, "user shop on ~shop:* &shop:* +@all -@admin\r\n") || !strings.Contains(got, "user viewer on ~* &* +@all -@admin -@write\r\n") {
		t.Errorf("%q", got)
	}
	log := c.send("ACL LOG\r\n")
	for _, part := range []string{"*4\r\n", "reason\r\n$4\r\nauth", "object\r\n$4\r\nAUTH", "reason\r\n$3\r\nkey", "object\r\n$5\r\nother", "object\r\n$10\r\nconfig|get", "username\r\n$4\r\nshop"} {
		if !strings.Contains(log, part) {
			t.Errorf("ACL LOG has no %q: %q", part, log)
		}
	}
	if got := c.send("ACL LOG RESET\r\nACL LOG\r\nACL GENPASS 5\r\n"); !strings.HasPrefix(got, "+OK\r\n*0\r\n$2\r\n") {
		t.Errorf("%q", got)
	}
}

func TestACL_ChangesUsers(t *testing.T) {
	t.Parallel()
	h := guarded(t, harnessOptions{})
	c, bob := h.connect(), h.connect()
	c.send("AUTH root root\r\n")
	for _, test := range []struct{ request, want string }{
		{"ACL SETUSER bob on", "-ERR Error in ACL SETUSER modifier 'nopass': a user needs a password: >password\r\n"},
		{"ACL SETUSER bob >pw ~a* +@read", "-ERR Error in ACL SETUSER modifier 'off': a new user needs the rule on\r\n"},
		{"ACL SETUSER bob on >pw ~a* +get", "-ERR Error in ACL SETUSER modifier '+get': VegaDB knows"},
		{"ACL SETUSER bob on >pw ~a*b +@read", "-ERR Error in ACL SETUSER modifier '~a*b': keys are given"},
		{"ACL SETUSER bob on >pw ~a* +@all", "-ERR users: user \"bob\": an admin has access to all keys"},
		{"ACL SETUSER bob on >pw ~a* +@read", "+OK\r\n"},
		{"ACL DRYRUN bob get a1", "+OK\r\n"},
		{"ACL DRYRUN bob set a1 x", "$52\r\nUser bob has no permissions to run the 'set' command\r\n"},
		{"ACL SETUSER bob ~b* +@write", "+OK\r\n"},
		{"ACL DRYRUN bob set b1 x", "+OK\r\n"},
		{"ACL DRYRUN bob get c1", "$50\r\nUser bob has no permissions to access the 'c1' key\r\n"},
		{"ACL DELUSER default", "-ERR The 'default' user cannot be removed\r\n"},
		{"ACL DELUSER root", "-ERR at least one user must have +@all and all keys"},
		{"ACL SAVE", "+OK\r\n"},
	} {
		if got := c.send(test.request + "\r\n"); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: %q, want %q", test.request, got, test.want)
		}
	}
	if got := bob.send("AUTH bob pw\r\nSET a1 x\r\n"); got != "+OK\r\n+OK\r\n" {
		t.Errorf("bob: %q", got)
	}
	if got := c.send("ACL DELUSER bob nobody\r\n"); got != ":1\r\n" {
		t.Errorf("%q", got)
	}
	if got := bob.send("GET a1\r\n"); !strings.HasPrefix(got, "-NOAUTH") {
		t.Errorf("a removed user gets %q", got)
	}
}
