package auth

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover how a user's Redis ACL rules decide which commands, keys, channels and
// databases the user may access. They build users with userWith (in rules_test.go), which parses
// space-separated rules as ACL SETUSER would. types.Table is the table of all commands that the
// server implements.

// resolve splits a command line into arguments and looks up the command's specification.
func resolve(t testing.TB, line string) (spec *command.Spec, args [][]byte) {
	t.Helper()
	for word := range strings.FieldsSeq(line) {
		args = append(args, []byte(word))
	}
	spec, err := types.Table().Resolve(args)
	if err != nil {
		t.Fatalf("Resolve(%q) failed: %v", line, err)
	}
	return spec, args
}

// verdict authorizes a command line for u in database 0. It returns "ok" if the command is allowed,
// and otherwise the denial's reason and object, such as "key b".
func verdict(t testing.TB, u *User, line string) string {
	t.Helper()
	spec, args := resolve(t, line)
	if d, ok := errors.AsType[*Denial](u.Authorize(spec, args, 0)); ok {
		return d.Reason.String() + " " + d.Object
	}
	return "ok"
}

// wantVerdicts checks the verdict for each command line in verdicts, which maps a line to its
// expected result.
func wantVerdicts(t *testing.T, u *User, verdicts map[string]string) {
	t.Helper()
	for line, want := range verdicts {
		if got := verdict(t, u, line); got != want {
			t.Errorf("with rules %q, verdict(%q) = %q, want %q", u.perms, line, got, want)
		}
	}
}

// The table maps a user's ACL rules to command lines and their expected verdicts. In the rules, "~"
// grants access to a key pattern ("%R~" for reading only, "%W~" for writing only) and "&" to a
// channel pattern. Parentheses enclose a selector, which is an alternative set of permissions.
func TestAuthorize_MatchesRedis(t *testing.T) {
	for rules, verdicts := range map[string]map[string]string{
		// A verdict is "ok" or names what was denied. For example, a user without rules is denied
		// the command in "GET a", but may always run AUTH and RESET.
		"": {"GET a": "command get", "PING": "command ping", "AUTH p": "ok", "RESET": "ok"},
		// Keys r* are read-only and keys w* are write-only. SET with GET and INCR also read their
		// key, so both are denied on w1.
		"+@all %R~r* %W~w* ~b?": {
			"GET r1": "ok", "GET w1": "key w1", "SET w1 1": "ok", "SET w1 1 GET": "key w1", "INCR w1": "key w1",
			"INCR b1": "ok", "INCR b12": "key b12", "EXISTS r1 w1": "ok", "COPY r1 w1": "ok", "COPY w1 r1": "key w1",
			"EVAL s 1 r1": "key r1", "EVAL_RO s 1 r1": "ok", "BITFIELD r1 GET u4 0": "ok",
			"SORT r1 STORE w1": "ok", "SORT r1 BY r*": "key r*", "SORT r1 BY nosort": "ok",
		},
		// A command that reads and writes a key needs a single pattern that grants both.
		"+@all %R~a* %W~a?": {"INCR a1": "key a1"},
		// A single selector must allow both the command and all of its keys.
		"+mget ~a (+mget ~a ~b) (+set ~c)": {
			"MGET a b": "ok", "MGET a b c": "key c", "SET c 1": "ok", "SET a 1": "key a", "GET a": "command get",
		},
		"+@all -config +config|get -select +select|1 -move ~*": {
			"CONFIG GET a": "ok", "CONFIG SET a b": "command config|set", "SELECT 1": "ok", "SELECT 2": "command select",
			"VEGA MOVE a b": "command move",
		},
		// PSUBSCRIBE normally requires exactly the granted pattern. A grant that ends in "**" also
		// allows narrower patterns, so b1* is allowed but a1* is not.
		"+@all &a* &b**": {
			"PUBLISH a1 m": "ok", "SUBSCRIBE a1 c": "channel c", "PSUBSCRIBE a*": "ok", "PSUBSCRIBE a1*": "channel a1*",
			"PSUBSCRIBE b1*": "ok", "PSUBSCRIBE *b": "channel *b", "UNSUBSCRIBE c": "ok", "PUBSUB NUMSUB c": "channel c",
		},
		// The commands run in database 0, which this user may not access.
		"+@all ~* db=1,2": {
			"GET a": "database get", "DBSIZE": "database dbsize", "EVAL s 0": "database eval", "PING": "ok",
			"SELECT 1": "ok", "SELECT 3": "database 3", "SWAPDB 1 2": "ok", "FLUSHALL": "database flushall",
		},
		// The number of databases can be raised, so no list covers all of them.
		"+@all ~* db=0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,300": {
			"SELECT 300": "ok", "SELECT 257": "database 257", "MOVE a 16": "database 16", "FLUSHALL": "database flushall",
		},
		"+@all ~* db=0": {"GET a": "ok", "MOVE a 1": "database 1", "COPY a b DB 1": "database 1"},
	} {
		wantVerdicts(t, userWith(t, rules), verdicts)
	}
}

// Authorization has a fast path that compares a key with a literal prefix instead of matching glob
// patterns. This test checks that comparison for every combination of prefix length, key length and
// position of a mismatched byte.
func TestFastPath_ComparesEachByteOfAPrefix(t *testing.T) {
	const letters = "abcdefghijklmnopqrst"
	spec, _ := resolve(t, "GET k")
	for size := range len(letters) {
		prefix := letters[:size]
		u := userWith(t, "+get ~"+prefix+"*")
		for length := range len(letters) {
			// The extra iteration, in which changed equals length, leaves the key intact.
			for changed := range length + 1 {
				key := []byte(letters[:length])
				if changed < length {
					key[changed] = 'X'
				}
				args := [][]byte{nil, key}
				want := strings.HasPrefix(string(key), prefix)
				// AllowsOnFastPath leaves the empty key to the full check.
				if u.allowsOneKey(spec, args) != want || u.AllowsOnFastPath(spec, args) != (want && length > 0) {
					t.Fatalf("prefix %q, key %q: got a wrong result from allowsOneKey or AllowsOnFastPath, "+
						"want allowed: %t",
						prefix, key, want)
				}
			}
		}
	}
}

// eachCommand calls f for every command in the table, passing key for each required argument.
func eachCommand(key []byte, f func(spec *command.Spec, args [][]byte)) {
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		args := [][]byte{[]byte(spec.Name)}
		// A negative arity means at least that many arguments.
		for len(args) < max(spec.Arity, -spec.Arity) {
			args = append(args, key)
		}
		if spec.Parent != nil {
			args[0] = []byte(spec.Parent.Name)
			args[1] = []byte(spec.Name)
		}
		if spec, err := types.Table().Resolve(args); err == nil {
			f(spec, args)
		}
	}
}

// For randomly generated rules, the fast path must never allow a command that the full check,
// authorizeBySelectors, would deny.
func TestFastPath_AllowsOnlyWhatTheSelectorsAllow(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for range 40 {
		rules := append([]string{"+@all", `%W~\x00*`, "%R~b*"}, randomRules(random)...)
		user, err := fastParser().edit("u", nil, rules)
		if err != nil {
			continue
		}
		for _, key := range [][]byte{[]byte("a1"), []byte("b1"), []byte("1"), database.AppendKey(nil, 3, []byte("c"))} {
			eachCommand(key, func(spec *command.Spec, args [][]byte) {
				fastPathAllows := user.AllowsOnFastPath(spec, args) || user.allowsOneKey(spec, args)
				if fastPathAllows && user.authorizeBySelectors(spec, args, 0) != nil {
					t.Fatalf("with rules %q, the fast path allows %q but the selectors deny it", rules, args)
				}
			})
		}
	}
}

// This test checks that every command's ACL categories match its access level, using a reader
// (level 1), a writer (level 2) and an administrator (level 3). A new command that affects all
// clients must be in @admin, so that -@admin denies it to applications. The commands that the
// writer's rules exclude by name also affect all clients, but Redis does not put them in @admin.
func TestCategories_MatchEachCommandsAccessLevel(t *testing.T) {
	const writer = `&* +@all -@admin -flushall -flushdb -swapdb -migrate -memory|purge +role
		-script|flush -script|kill -function|flush -function|kill -function|restore`
	const reader = writer + " %R~* -@write -publish -spublish +sort +bitfield +georadius +georadiusbymember " +
		"(~* +eval +evalsha +fcall)"
	minLevel := map[command.Access]int{
		command.AccessRead: 1, command.AccessRun: 1, command.AccessWrite: 2, command.AccessLibrary: 2,
	}
	for rules, level := range map[string]int{reader: 1, writer + " ~*": 2, "~* &* +@all": 3} {
		u := userWith(t, rules)
		if u.MayWrite() != (level >= 2) || u.MayAdmin() != (level == 3) || u.Unrestricted() != (level == 3) {
			t.Errorf("level %d: MayWrite() = %v, MayAdmin() = %v, Unrestricted() = %v, want writes from "+
				"level 2 and the other two only at level 3",
				level, u.MayWrite(), u.MayAdmin(), u.Unrestricted())
		}
		eachCommand([]byte("1"), func(spec *command.Spec, args [][]byte) {
			err := u.Authorize(spec, args, 0)
			requiredLevel := cmp.Or(minLevel[spec.Access], 3)
			// These are administrative commands. They are declared as writes only because they
			// would otherwise flood the audit log.
			if spec.Name == "replay" || spec.Name == "stage" || spec.Name == "install" {
				requiredLevel = 3
			}
			if spec.Name == "ft._list" { // as in Redis
				requiredLevel = 3
			}
			if (err == nil) != (level >= requiredLevel) {
				t.Errorf("level %d: Authorize(%q) = %v, want it to be allowed from level %d",
					level, args, err, requiredLevel)
			}
		})
	}
}

func TestPatterns_LimitAUserToAPrefix(t *testing.T) {
	wantVerdicts(t, userWith(t, "%R~a:* &a:** +@all (~a:* +eval)"), map[string]string{
		"GET a:1": "ok", "GET b": "key b", "EVAL s 1 a:1": "ok", "EVAL s 1 b": "key b", "SORT a:1": "ok",
		"SORT a:1 STORE a:2": "key a:2", "BITFIELD a:1 SET u4 0 1": "key a:1", "PSUBSCRIBE a:news:*": "ok",
		"PSUBSCRIBE a*": "channel a*",
	})
	// pattern matches the names that start with odd, by escaping its glob characters, space and
	// zero byte.
	const odd, pattern = "[a] b*\\\x00?", `\[a]\x20b\*\\\x00\?*`
	u := userWith(t, "+@all ~"+pattern+" &"+pattern)
	if !u.MayOnPrefix(Get, []byte(odd)) || u.SeesKey([]byte("a b*\\\x00?")) || !u.SeesChannel([]byte(odd+"x")) {
		t.Errorf("the user's rules are %q, want access only to keys and channels that start with %q", u.perms, odd)
	}
}

// Requests that are not Redis commands are authorized as actions, such as Get or Set, which require
// the same permissions as the equivalent command. Every expression in the table must be true.
//
// The checks operate on stored keys, which carry a prefix that identifies their database, so in(1,
// "r1") is the key r1 in database 1. The last argument of MayOnKey is a permission required in
// addition to the action's own, or 0 for none. MayOnPrefix requires access to every key with the
// prefix, and SeesKey reports whether the user may learn that a key exists.
func TestActions_RequirePermissionsOfEquivalentCommands(t *testing.T) {
	u := userWith(t, "+get +set +incrby %R~r* %W~w* ~g? db=0,1 (+del ~d*)")
	in := func(db int, key string) []byte { return database.AppendKey(nil, db, []byte(key)) }
	for name, ok := range map[string]bool{
		"get":                        u.MayOnKey(Get, in(1, "r1"), 0),
		"get in another database":    !u.MayOnKey(Get, in(2, "r1"), 0),
		"get without read access":    !u.MayOnKey(Get, in(0, "w1"), 0),
		"set":                        u.MayOnKey(Set, in(0, "w1"), 0),
		"set with the old value":     !u.MayOnKey(Set, in(0, "w1"), UseRead),
		"increment":                  u.MayOnKey(Increment, in(0, "g1"), 0) && !u.MayOnKey(Increment, in(0, "w1"), 0),
		"one selector must allow it": u.MayOnKey(Delete, in(5, "d1"), 0) && !u.MayOnKey(Delete, in(0, "w1"), 0),
		"prefix":                     u.MayOnPrefix(Get, in(0, "r1")) && !u.MayOnPrefix(Get, in(0, "g1")),
		"prefix in all databases":    !userWith(t, "+get ~* db=0").MayOnPrefix(Get, nil),
		"names":                      u.SeesKey(in(0, "w1")) && !u.SeesKey(in(2, "w1")) && !u.SeesKey(in(0, "x")),
		"write on read-only keys":    userWith(t, "+xreadgroup %R~*").MayWrite(),
		"flush needs all databases":  !userWith(t, "+@all db=0").May(Flush),
		"nil":                        !(*User)(nil).May(Get) && !new(User).SeesKey(nil),
	} {
		if !ok {
			t.Errorf("%s: the permission check returned the wrong result", name)
		}
	}
}

// When a server forwards a request on behalf of a user, the request may do only what both the
// sender and the user are allowed to do. The restriction must survive a second hop.
//
// The forward function simulates one hop. Delegation encodes the user's rules for the request,
// Delegated decodes them on the receiving node, and Narrow intersects them with the permissions of
// the sender's own login. Everybody is an unrestricted sender.
func TestDelegation_IntersectsPermissionsAtEachHop(t *testing.T) {
	node := newTestManager(t, vfs.NewMem(), nil)
	forward := func(sender, u *User) *User {
		delegated, err := node.Delegated(u.Name, u.Delegation())
		if err != nil {
			t.Fatal(err)
		}
		return sender.Narrow(delegated)
	}
	// The sender may use keys a* and b*, and the user b* and c*, which leaves only b*. Only the
	// user may run DEL, and only the sender may run SET.
	atProxy := forward(userWith(t, "+@all -del ~a* ~b*"), userWith(t, "+get +del +evalsha ~b* (+get ~c*)"))
	for _, u := range []*User{atProxy, forward(Everybody(), atProxy)} {
		wantVerdicts(t, u, map[string]string{
			"GET b": "ok", "GET a": "key a", "GET c": "key c", "DEL b": "command del", "SET b 1": "command set",
			"EVAL s 0": "ok", "EVAL_RO s 0": "command eval_ro",
		})
		if u.MayAdmin() || u.SeesKey([]byte("a")) || u.SeesKey([]byte("c")) || !u.SeesKey([]byte("b")) {
			t.Errorf("Delegation() = %q, want access to key b only and no admin permission",
				u.Delegation())
		}
	}
	if _, err := node.Delegated("u", [][]byte{[]byte(">slow")}); err == nil {
		t.Error("Delegated accepted a password rule, which would let a client make the node hash passwords")
	}
}

func TestAuthorize_DoesNotAllocate(t *testing.T) {
	u := userWith(t, "+get ~a* (+@all ~b? &c)")
	for _, line := range []string{"GET a1", "MSET b1 1 b2 2", "PUBLISH c m"} {
		spec, args := resolve(t, line)
		if n := testing.AllocsPerRun(10, func() {
			// The result of MayOnKey is ignored for PUBLISH, whose first argument is a channel.
			if u.Authorize(spec, args, 0) != nil || (!u.MayOnKey(Get, args[1], 0) && line[0] != 'P') {
				t.Fail()
			}
		}); n != 0 {
			t.Errorf("authorizing %s allocated %v times, want 0", line, n)
		}
	}
}

func BenchmarkAuthorize(b *testing.B) {
	spec, args := resolve(b, "GET shop:1")
	for name, rules := range map[string]string{
		"prefix": "+@read ~shop:*", "glob": "+@read ~*:?", "selector": "+set ~a (+get ~shop:*)",
	} {
		u := userWith(b, rules)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if u.Authorize(spec, args, 0) != nil {
					b.Fail()
				}
			}
		})
	}
}

func TestAuthorize_OnlyAdministratorsPublishSentinelEvents(t *testing.T) {
	application := userWith(t, "~* &* +@all -@dangerous")
	administrator := userWith(t, "&* +@all")
	for _, channel := range []string{"+switch-master", "+sentinel", "-sdown"} {
		publish := "PUBLISH " + channel + " forged"
		wantVerdicts(t, application, map[string]string{publish: "channel " + channel, "SUBSCRIBE " + channel: "ok"})
		wantVerdicts(t, administrator, map[string]string{publish: "ok"})
		name := []byte(channel)
		if application.MayOnChannel(Publish, name) || !application.MayOnChannel(Subscribe, name) {
			t.Errorf("in the native protocol, an application must be able only to subscribe to %s", channel)
		}
	}
	wantVerdicts(t, application, map[string]string{"PUBLISH +15550100 hello": "ok"})
}

func TestWithEval_AddsNothingButEval(t *testing.T) {
	plain := userWith(t, "%R~price:* ~shop:* +get +set")
	extended := plain.WithEval()
	for line, want := range map[string]bool{
		"EVAL s 1 shop:1": true, "SET shop:1 v": true, "GET price:1": true,
		"SET price:1 v": false, "GET other": false, "DEL shop:1": false, "EVALSHA s 0": false,
	} {
		if got := verdict(t, extended, line); (got == "ok") != want {
			t.Errorf("the verdict on %s is %q, want allowed: %v", line, got, want)
		}
	}
	if verdict(t, plain, "EVAL s 1 shop:1") == "ok" {
		t.Error("WithEval changed the original user")
	}
}
