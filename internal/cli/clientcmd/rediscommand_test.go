//go:build integration || long

package clientcmd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover vega-client's role as a replacement for redis-cli: telling Redis commands from
// built-in ones, accepting redis-cli's flags, and formatting replies. The arguments of want are the
// expected exit code, standard output and standard error, where a leading "~" means "contains".

func TestRedisCommands_AreNotShadowedByBuiltInCommands(t *testing.T) {
	root := (&session{Env: testEnv{}.newEnv(nil, nil, nil)}).tree()
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		// FullName separates a subcommand with "|". Add one argument, as in "CONFIG GET 0", because
		// RESTORE without arguments is the built-in command.
		words := append(strings.Split(strings.ToUpper(spec.FullName()), "|"), "0")
		if len(spec.Subs) == 0 && !isRedisCommand(root, words) {
			t.Errorf("the Redis command %s is shadowed by a built-in command", words)
		}
	}
}

func TestRedisCommands_RunFromAScript(t *testing.T) {
	w := serveTLS(t)
	w.run(t, "HSET", "user", "name", "Ann", "age", "-1").want(t, exitOK, "2\n", "")
	w.run(t, "hmget", "user", "name", "none", "age").want(t, exitOK, "Ann\n\n-1\n", "")
	w.run(t, "--json", "hgetall", "user").want(t, exitOK, `~"name":"Ann"`, "")
	// -r 2 runs the command twice. After the command name, "-h" and "--json" are values to push
	// rather than flags, as the LRANGE (with -d setting the delimiter) confirms.
	w.run(t, "-r", "2", "-c", "rpush", "list", "-h").want(t, exitOK, "1\n2\n", "")
	w.run(t, "--", "rpush", "list", "--json").want(t, exitOK, "3\n", "")
	w.run(t, "-d", ",", "lrange", "list", "0", "-1").want(t, exitOK, "-h,-h,--json\n", "")
	w.run(t, "scan", "0", "type", "list", "count", "1000").want(t, exitOK, "0\nlist\n", "")
	w.run(t, "-3", "unsubscribe", "a", "b").want(t, exitOK, "unsubscribe\na\n0\nunsubscribe\nb\n0\n", "")
	w.run(t, "--timeout", "1m", "blpop", "none", "0.01").want(t, exitOK, "\n", "")
	// Errors go to standard error, even with --json.
	w.run(t, "incr", "user").want(t, exitError, "", "~vega-client: WRONGTYPE")
	w.run(t, "--json", "incr", "user").want(t, exitError, "", `~{"error":{"exit":1,"status":"WRONGTYPE"`)
	w.run(t, "rm", "k").want(t, exitError, "", "~did you mean del?")
	// --help right after the command name prints its syntax. After an argument it is ambiguous, and
	// is rejected.
	w.run(t, "hget", "--help").want(t, exitOK, "~HGET key field", "")
	w.run(t, "config", "get", "--help").want(t, exitOK, "~CONFIG GET", "")
	w.run(t, "set", "k", "--help").want(t, exitUsage, "", "~write -- before the command")
	w.run(t, "-h").want(t, exitOK, "~Usage:", "")
}

func TestRedisCommands_RestrictedUserReachesItsKeysAtEveryNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addresses := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.ACLPasswordHash = "sha256" }).Addrs()
		for _, address := range addresses {
			admin := testEnv{flags: []string{"--addr", address, "--timeout", "1m"}}
			admin.run(t, "mset", "a:1", "x", "b:1", "y").want(t, exitOK, "OK\n", "")
			admin.run(t, "acl", "setuser", "al", "on", ">pw", "~a:*", "+@read").want(t, exitOK, "OK\n", "")
			w := testEnv{flags: append(admin.flags, "--user", "al"), env: map[string]string{"VEGA_PASSWORD": "pw"}}
			// The user al may only read keys that match a:*, so KEYS must hide b:1.
			w.run(t, "keys", "*").want(t, exitOK, "a:1\n", "")
			w.run(t, "get", "a:1").want(t, exitOK, "x\n", "")
			for _, forbidden := range [][]string{{"get", "b:1"}, {"del", "a:1"}} {
				if r := w.run(t, forbidden...); !strings.Contains(r.err, "NOPERM") {
					t.Errorf("%v at %s = %+v, want a NOPERM error", forbidden, address, r)
				}
			}
		}
	})
}

// checkServesAllData checks that a connection to a single node can reach keys in every partition,
// even in a database other than 0.
func checkServesAllData(t *testing.T, w testEnv) {
	w.stdin = "select 2\nmset a 1 b 2 c 3 d 4\nmget a b c d\ndbsize\nmulti\nincr a\nexec\nflushdb\n"
	w.run(t).want(t, exitOK, "OK\nOK\n1\n2\n3\n4\n4\nOK\nQUEUED\n2\nOK\n", "")
	w.run(t, "cluster", "info").want(t, exitError, "", "~cluster support disabled")
	w.run(t, "CLUSTER", "NODES").want(t, exitError, "", "~cluster support disabled")
}

func TestRestore_IsTheRedisCommandIfGivenAKeyAndAValue(t *testing.T) {
	tree := (&session{Env: testEnv{}.newEnv(nil, nil, nil), shell: true}).tree()
	// Each line maps to true if it is Redis's RESTORE, and to false if it is the built-in command
	// that restores a backup directory.
	for line, want := range map[string]bool{
		"restore k 0 payload":         true,
		"restore k 0":                 true, // the value comes from -x
		"RESTORE -k 0 payload":        true,
		"restore":                     false,
		"restore dir":                 false,
		"restore dir --overwrite":     false,
		"restore --concurrency 2 dir": false,
	} {
		if got := isRedisCommand(tree, strings.Fields(line)); got != want {
			t.Errorf("isRedisCommand(%s) = %v, want %v", line, got, want)
		}
	}
}

func TestRedisFlags_SelectServerUserAndDatabase(t *testing.T) {
	hash, err := auth.HashIterations("right", 10_000)
	if err != nil {
		t.Fatal(err)
	}
	users := filepath.Join(t.TempDir(), "users.acl")
	writeFile(t, users, fmt.Sprintf("user default off\nuser ann on %s #%s\n", authtest.Writer(""), hash), 0o600)
	address := serve(t, func(c *vegadb.Config) { c.UsersFile = users }).env["VEGA_ADDR"]
	host, port, _ := net.SplitHostPort(address)
	// Nothing listens on port 1, so the commands succeed only if the flags override VEGA_ADDR.
	w := testEnv{flags: []string{"--timeout", "1m"}, env: map[string]string{"VEGA_ADDR": "127.0.0.1:1"}}
	w.run(t, "-h", host, "-p", port, "--user", "ann", "-a", "right", "-n", "3", "set", "k", "three").
		want(t, exitOK, "OK\n", "~other users can see a password")
	// The key is in database 3, so only the URL that ends in /3 finds it.
	url := "redis://ann:right@" + address
	w.run(t, "--no-auth-warning", "-u", url+"/3", "--scan").want(t, exitOK, "k\n", "")
	w.run(t, "--no-auth-warning", "-u", url, "--scan").want(t, exitOK, "", "")
	// The GETs in lines 1 and 7 are denied: the first precedes AUTH, and the last follows RESET,
	// which logs the user out.
	w.stdin = "get k\nauth ann right\nselect 3\nget k\nscan\nreset\nget k\n"
	w.run(t, "-p", port).want(t, exitDenied, "OK\nOK\nthree\nk\tthree\nRESET\n", "~in line 7")
}

func TestSubscribeAndMonitor_PrintUntilInterrupted(t *testing.T) {
	w := serve(t)
	long := strings.Repeat("x", 100_000)
	// first is the line that confirms the command, and then is the text that must appear after the
	// PUBLISH.
	for _, c := range []struct{ args, first, then string }{
		{"--json subscribe news", `["subscribe","news",1]`, `["message","news","` + long + `"]`},
		{"monitor", "OK", `"publish" "news" "xxx`},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		output, out := io.Pipe()
		code := make(chan int, 1)
		go func() {
			defer out.Close()
			code <- Run(ctx, w.newEnv(out, io.Discard, strings.Fields(c.args)))
		}()
		lines := bufio.NewReader(output)
		if line, _ := lines.ReadString('\n'); line != c.first+"\n" {
			t.Fatalf("%s printed %q first, want %q", c.args, line, c.first)
		}
		w.run(t, "publish", "news", long)
		for found := false; !found; {
			line, err := lines.ReadString('\n')
			if err != nil {
				t.Fatalf("%s exited with code %d before printing the message", c.args, <-code)
			}
			found = strings.Contains(line, c.then)
		}
		interrupt()
		if got := <-code; got != exitInterrupted {
			t.Errorf("%s: exit code after Ctrl-C = %d, want %d", c.args, got, exitInterrupted)
		}
	}
}

// Each case gives a RESP reply, with "|" standing for CRLF, and its expected form in the three
// output modes.
func TestReplies_AreReadableRawOrJSON(t *testing.T) {
	for _, c := range []struct{ reply, readable, raw, json string }{
		// The rows are a binary string, an empty array, a nested array with a null and doubles, a
		// map that holds a boolean and a set, and a verbatim string.
		{"$3|\x1b\xff\"|", `"\x1b\xff\""`, "\x1b\xff\"", `{"base64":"G/8i"}`},
		{"*0|", "(empty array)", "", "[]"},
		{"*3|:1|_|*2|,1.5|,inf|", "1) (integer) 1\n2) (nil)\n3) 1) (double) 1.5\n   2) (double) inf", "1\n\n1.5\ninf",
			`[1,null,[1.5,"inf"]]`},
		{"%2|+a|#t|+b|~2|+x|-ERR y|", "1# a => (true)\n2# b => \n   1~ x\n   2~ (error) ERR y", "a (true)\nb x\nERR y\n",
			`{"a":true,"b":["x",{"error":"ERR y"}]}`},
		{"=8|txt:a|\n|", "a", "a\r\n", `"a\r\n\n"`},
	} {
		v, err := resp.NewReplyReader(strings.NewReader(strings.ReplaceAll(c.reply, "|", "\r\n"))).ReadValue()
		if err != nil {
			t.Fatalf("ReadValue(%q) returned %v, want a reply", c.reply, err)
		}
		for i, want := range []string{c.readable, c.raw, c.json} {
			s := &session{Env: &Env{}, replies: replyFormat{raw: i == 1, delimiter: "\n", terminator: "\n"}}
			a := &app{session: s, json: i == 2}
			if got := string(a.formatReply(nil, &v)); got != want+"\n" {
				t.Errorf("formatReply(%q) = %q, want %q", c.reply, got, want)
			}
		}
	}
}

func TestReplies_CtrlCStopsALongReplyOnATerminal(t *testing.T) {
	w := serve(t)
	w.run(t, "set", "big", strings.Repeat("x", 10*printChunkBytes)).want(t, exitOK, "OK\n", "")
	w.terminal = true
	ctx, interrupt := context.WithCancel(t.Context())
	output, out := io.Pipe()
	code := make(chan int, 1)
	go func() {
		defer out.Close()
		code <- Run(ctx, w.newEnv(out, io.Discard, []string{"get", "big"}))
	}()
	_, _ = output.Read(make([]byte, 1)) // wait until printing has started
	interrupt()
	rest, _ := io.ReadAll(output)
	if got := <-code; got != exitInterrupted || len(rest) > printChunkBytes {
		t.Errorf("after Ctrl-C: exit code %d and %d more bytes, want exit code 130 and at most one more chunk",
			got, len(rest))
	}
}
