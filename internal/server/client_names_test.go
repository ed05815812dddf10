//go:build integration || long

package server_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// As in Redis, a client name or library attribute may contain only printable ASCII characters other
// than a space. A rejected value must leave the previous one in place. An expected reply that ends
// in "..." is matched as a prefix.
func TestClientSetName_AcceptsOnlyValidNames(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want(nil, "CLIENT GETNAME")
	c.Want("+OK", "CLIENT SETNAME me")
	c.Want("+OK", "CLIENT SETINFO LIB-NAME lib")
	c.Want("+OK", "CLIENT SETINFO lib-ver 1")
	for _, name := range []string{"a b", "a\n", "é", "\x7f"} {
		c.Want("-ERR Client names cannot contain spaces...", "CLIENT SETNAME", name)
		c.Want("-ERR lib-ver cannot contain spaces...", "CLIENT SETINFO lib-ver", name)
	}
	c.Want("-ERR Unrecognized option 'lib-age'", "CLIENT SETINFO lib-age 3")
	c.Want("me", "CLIENT GETNAME")
	c.Want(resptest.Contains(" lib-name=lib lib-ver=1 "), "CLIENT INFO")
}

// AUTH with two arguments logs in as the named user, and AUTH with one argument logs in as the
// default user.
func TestAuth_AcceptsAPasswordAndAnOptionalUsername(t *testing.T) {
	c := harness.New(t, harness.Options{}).Connect()
	c.Want("+OK", "ACL SETUSER ann on >hers +@all")
	c.Want("+OK", "ACL SETUSER default >secret")
	c.Want("+OK", "AUTH ann hers")
	c.Want("ann", "ACL WHOAMI")
	c.Want("+OK", "AUTH secret")
	c.Want("default", "ACL WHOAMI")
	c.Want("-ERR syntax error", "AUTH a b c")
}
