package syntax

import (
	"bytes"
	"strings"
	"testing"
)

// The syntaxes are modeled on real commands, and the requests omit the command name. Many requests
// use an option's name as a key or value. In "nx xx", for example, the two words are the key and
// value of SET, so no token is found.
func TestTokens_FindsOptionsButNotValuesThatLookLikeThem(t *testing.T) {
	const (
		set   = "key value [NX | XX | IFEQ old] [GET] [EX seconds | KEEPTTL]"
		zadd  = "key [NX | XX] [CH] (score member)..."
		union = "destination numkeys key... [WEIGHTS weight...] [AGGREGATE (SUM | MIN)]"
		field = "key [FNX] FIELDS numfields (field value)... [LATER]"
		xadd  = "key [NOMKSTREAM] [(MAXLEN | MINID) [= | ~] threshold [LIMIT count]] (* | id) (field value)..."
		sort  = "key [BY pattern] [GET pattern]... [STORE destination]"
	)
	for _, c := range []struct{ syntax, request, want string }{
		{set, "nx xx", ""},
		{set, "k v keepttl Get nx", "KEEPTTL GET NX"},
		{set, "k v IFEQ get EX 1", "IFEQ EX"},
		// Matching stops at the first word that does not fit the syntax.
		{set, "k v nonsense GET", ""},
		{set, "k v EX", "EX"},
		// The first "ch" is the key. The final "xx" and "ch" are members.
		{zadd, "ch ch nx 1 xx 2 ch", "CH NX"},
		// numkeys is 2, so "weights" and "aggregate" are keys.
		{union, "d 2 weights aggregate AGGREGATE min", "AGGREGATE MIN"},
		{union, "d 1 k WEIGHTS 1 AGGREGATE SUM", "WEIGHTS AGGREGATE SUM"},
		{union, "d 99 k", ""},
		// numfields is 2, so the next four words are fields and values.
		{field, "k FIELDS 2 later later fnx v LATER", "FIELDS LATER"},
		{xadd, "k maxlen ~ 5 limit 1 nomkstream * limit v", "MAXLEN ~ LIMIT NOMKSTREAM *"},
		// After the ID, "maxlen" is a field name.
		{xadd, "k 1-1 maxlen 5", ""},
		{sort, "k GET store GET by STORE get", "GET GET STORE"},
	} {
		args, err := Parse(c.syntax)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(Tokens(args, bytes.Fields([]byte(c.request))), " "); got != c.want {
			t.Errorf("tokens of request %q with syntax %q = %q, want %q", c.request, c.syntax, got, c.want)
		}
	}
}
