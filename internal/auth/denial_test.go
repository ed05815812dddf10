package auth

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// A permission error starts with the text that Redis uses, so that clients recognize it, and then
// names the user, the command and the key, channel or database. Keys come from the client, so they
// are escaped and truncated. The table maps each expected message to the error that should produce
// it.
func TestDenial_HasRedisPrefixAndNamesUserCommandAndKey(t *testing.T) {
	// userWith builds a user named "u" from ACL rules. This one may run every command except DEL,
	// but only in database 0 and only on keys and channels that start with "a".
	u := userWith(t, "+@all -del ~a* &a* db=0")
	authorize := func(line string) error {
		spec, args := resolve(t, line)
		return u.Authorize(spec, args, 0)
	}
	// keyDenial is the common start of the errors about keys. An error shows only the first
	// maxShownBytes of a key. DenyKey and Deny, used below, build the errors for requests in
	// VegaDB's own (native) protocol, and database.Prefix(3) marks a key as belonging to database 3.
	const keyDenial, long = "NOPERM No permissions to access a key (user u may not run ", maxShownBytes
	for want, got := range map[string]error{
		keyDenial + `'mget' on the key "b")`: authorize("MGET a b"),
		keyDenial +
			`'object|encoding' on the key "\x1b[2J\xff\"")`: authorize("OBJECT ENCODING \x1b[2J\xff\""),
		keyDenial + `'get' on the key "` + strings.Repeat("b",
			long) + `"...)`: authorize("GET " + strings.Repeat("b", 1<<20)),
		keyDenial + `'native.PUT' on the key "b\r\n" in database 3)`: u.DenyKey("native.PUT",
			[]byte(string(database.Prefix(3))+"b\r\n")),

		`NOPERM No permissions to access a channel (user u may not run 'publish' on the channel "b")`:         authorize("PUBLISH b m"),
		"NOPERM No permissions to access database (user u may not run 'select' in database 2)":                authorize("SELECT 2"),
		"NOPERM No permissions to access database (user u may not run 'flushall' in a database that it uses)": authorize("FLUSHALL"),

		// Clients compare these two messages in full, so nothing may be appended to them.
		"NOPERM User u has no permissions to run the 'del' command":         authorize("DEL a"),
		"ERR BY option of SORT denied due to insufficient ACL permissions.": authorize("SORT a BY b*"),

		// Requests of the native protocol have no ACL rules of their own, so the message names the
		// Redis rules that would allow them.
		"NOPERM User u has no permissions to run the 'native.DELETE' command (it needs +del)":                u.Deny("native.DELETE", Delete),
		"NOPERM User u has no permissions to run the 'native.FLUSH' command (it needs +flushall and alldbs)": u.Deny("native.FLUSH", Flush),
	} {
		if got == nil || got.Error() != want {
			t.Errorf("wrong denial message:\ngot  %.300v\nwant %s", got, want)
		}
	}
}
