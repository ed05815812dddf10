package auth

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/types"
)

var testTable = newCommandTable(types.Table())

// fastParser returns a rule parser that hashes passwords with SHA-256 instead of the slower PBKDF2.
func fastParser() dialect { return dialect{commands: testTable} }

// userWith returns a user named "u" built from space-separated ACL rules.
func userWith(t testing.TB, rules string) *User {
	t.Helper()
	u, err := fastParser().edit("u", nil, strings.Fields(rules))
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// hashOfP is the SHA-256 hash of the password "p".
const hashOfP = "148de9c5a7a44d19e56cd9ae1a554bf67847afb0c58f6e12fa29ac7ddfca9940"

// The table maps the rules given to ACL SETUSER to the normalized form that ACL LIST prints. The
// expected lines are the output of Valkey 9.1.2.
func TestRules_ListingMatchesValkey(t *testing.T) {
	for rules, want := range map[string]string{
		"":                                    "off resetchannels -@all",
		"on nopass allkeys allchannels +@all": "on nopass ~* &* +@all",
		"on >p >p sanitize-payload alldbs":    "on #" + hashOfP + " resetchannels -@all",
		// "#" adds a password by its hash, ">" adds a password and "<" removes one. Adding q
		// cancels nopass, so the user ends up with neither.
		"#" + hashOfP + " <p nopass >q <q":     "off resetchannels -@all",
		"on >p ~a +get (+set) reset":           "off resetchannels -@all",
		"%R~a %W~a %r~b %RW~c ~* resetkeys %W": "off %W~ resetchannels -@all",
		// Read and write grants for the same pattern are merged, and duplicates are removed.
		"%R~a %W~a %r~b &x &x &y*":         "off ~a %R~b resetchannels &x &y* -@all",
		"+@all -@hash -@slow +HGET -@hash": "off resetchannels +@all -@slow +hget -@hash",
		// A rule for a whole command replaces earlier rules for its subcommands.
		"+config|get +acl|list +config -acl": "off resetchannels -@all +config -acl",
		"+select|0 +select|0 +debug|sleep":   "off resetchannels -@all +select|0 +debug|sleep",
		"+@all -@array -ft.create -psync":    "off resetchannels +@all -@array -ft.create -psync",
		"DB=3,1,1 ( db=2 +get) (resetdbs)": "off resetchannels db=1,3 -@all " +
			"(resetchannels db=2 -@all +get) (resetchannels resetdbs -@all)",
		"(+get) clearselectors ()": "off resetchannels -@all (resetchannels -@all)",
	} {
		if got := userWith(t, rules).Line(); got != "user u "+want {
			t.Errorf("with rules %q, Line() = %s, want the rules %s", rules, got, want)
		}
	}
}

func TestRules_AreRejectedWithRedisErrors(t *testing.T) {
	for rules, want := range map[string]error{
		"nonsense": errSyntax, "%X~a": errSyntax, "%~": errSyntax, "(on)": errSyntax, ")": errSyntax,
		"db=": errSyntax, "db=1,": errSyntax, "+get|": errSyntax, "db=-1": errDatabase,
		"+": errUnknown, "-flushal": errUnknown, "+@nope": errUnknown, "-get|x": errUnknown,
		"+config|nope": errUnknown, "+get|a|b": errUnknown, "+config|get|dir": errFirstArg,
		// As in Redis, a pattern may not follow one that already matches everything.
		"~* ~a": errAfterKey, "&* &a": errAfterChannel, "(+get": errUnmatched,
		"<p": errNoPassword, ">q !" + hashOfP: errNoPassword, "#00": errHash, "#" + strings.ToUpper(hashOfP): errHash,
		strings.Repeat("+get ", maxRules+1): errTooManyRules,
		"~" + strings.Repeat("[a]", 50_000): errTooManyRules,
	} {
		_, err := fastParser().edit("u", nil, strings.Fields(rules))
		if e, ok := errors.AsType[*RuleError](err); !ok || e.Err != want {
			t.Errorf("edit(%.40q) = %.200v, want %v", rules, err, want)
		}
	}
}

// randomRules returns a mix of valid and invalid rules. Some contain bytes that need quoting or
// escaping in an ACL file.
func randomRules(random *rand.Rand) (rules []string) {
	words := []string{
		"on", "off", "nopass", ">p", "reset", "~*", "~a*", "%R~*", "%W~*", "%R~a*", "%W~b?", "~a)", "~\xff*", `~"`, "~\u00a0",
		`~a\x20*`, "resetkeys", "&*", "&a*", "&a**", "resetchannels", "db=0", "db=1,2", "resetdbs", "alldbs",
		"+@all", "-@all", "+@read", "+@write", "-@dangerous", "+@fast", "+get", "-set", "+select|1", "+config", "-config|set",
	}
	pick := func() string { return words[random.IntN(len(words))] }
	for range random.IntN(8) {
		rules = append(rules, pick())
		if random.IntN(5) == 0 {
			rules = append(rules, fmt.Sprintf("(%s %s %s)", pick(), pick(), pick()))
		}
	}
	return rules
}

// Users are stored and replicated as text. A user built from random rules must have the same
// permissions after it has been formatted and parsed again.
func TestStoredUsers_KeepTheirPermissions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	d := fastParser()
	reader := d
	// The node that loads the users may have a different acl-pubsub-default.
	reader.allChannels = true
	for range 1000 {
		rules := randomRules(random)
		user, err := d.edit("u", nil, rules)
		if err != nil {
			continue
		}
		text := userSet{"u": user}.String()
		doc, err := reader.parse(text)
		if err != nil || len(doc) != 1 || text != strings.ToValidUTF8(text, "") {
			t.Fatalf("rules %q: parse(%q) returned the error %v, want one user and valid UTF-8", rules, text, err)
		}
		loaded := doc["u"]
		if loaded.CanLogIn() != user.CanLogIn() || len(loaded.selectors) != len(user.selectors) {
			t.Fatalf("rules %q: the loaded user is %s, want the same login state and selectors", rules, loaded.Line())
		}
		for _, line := range []string{"GET a", "SET b1 1", "INCR a)", "SELECT 1", "CONFIG SET a b", "PUBLISH a b", "KEYS *"} {
			if want, got := verdict(t, user, line), verdict(t, loaded, line); got != want {
				t.Fatalf("rules %q: after loading, verdict(%s) = %s, want %s", rules, line, got, want)
			}
		}
	}
}

func TestACLFile_LoadsWhatRedisAndValkeySave(t *testing.T) {
	doc, err := fastParser().parse("# a comment\r\n\r\n" +
		"user ann on sanitize-payload #" + hashOfP + " ~* ~app:* resetchannels alldbs +@all -debug -@search\r\n" +
		"user bob on >p (+set %W~w*) (+get %R~r*)\n")
	if err != nil {
		t.Fatal(err)
	}
	want := "user ann on #" + hashOfP + " ~* resetchannels +@all -debug -@search\n" +
		"user bob on #" + hashOfP + " resetchannels -@all (%W~w* resetchannels -@all +set) (%R~r* resetchannels -@all +get)\n"
	if got := doc.String(); got != want {
		t.Errorf("wrong users after parsing:\ngot:\n%s\nwant:\n%s", got, want)
	}
	// Invalid files map to their exact errors, which must not quote the stray password "hunter2".
	for text, want := range map[string]string{
		"user a on\nuser a off": "line 2: Duplicate user 'a' found",
		"user a on hunter2":     "line 1: rule 2: Syntax error",
		"user a on -flushal":    "line 1: rule 2: " + string(errUnknown),
		"user a on\nhunter2 is set": `line 2: each line must begin with the word "user" and a name, as in ` +
			"a Redis ACL file, for example: user shop on #HASH ~shop:* +@all",
	} {
		if _, err := fastParser().parse(text); err == nil || err.Error() != want {
			t.Errorf("parse(%q) = %v, want the error %s", text, err, want)
		}
	}
}
