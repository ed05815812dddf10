//go:build integration || long

package clientcmd

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
)

// These tests cover the shell, both in script mode (lines piped to standard input) and in
// interactive mode (lines supplied by a fakeEditor). The arguments of want are the expected exit
// code, standard output and standard error, where a leading "~" means "contains".

func TestShell_RunsTheLinesOfAPipe(t *testing.T) {
	w := serve(t)
	// Line 5 increments a string. The error is reported, and the script continues until quit. The
	// prefix "2" runs INCRBY twice.
	w.stdin = "set k \"a b\"\n\n# a comment\nGET k\nincr k\n2 incrby n -2\nquit\nset never done\n"
	w.run(t).want(t, exitError, "OK\na b\n-2\n-4\n", "~out of range\n  in line 5: incr\n")
	w.run(t, "exists", "never").want(t, exitOK, "0\n", "")
	w.stdin = "cas k2 0 v\nget k2\n"
	w.run(t, "--json").want(t, exitOK, `~}`+"\n"+`"v"`+"\n", "")
	// "-" means "read the value from standard input", which here is the script itself.
	w.stdin = "cas k 0 -\n"
	w.run(t).want(t, exitUsage, "", "~the shell cannot read a value from standard input")
	// cas is a built-in command, so MULTI cannot queue it. It must not run either.
	w.stdin = "multi\ncas k3 0 v\nexec\n"
	w.run(t).want(t, exitUsage, "OK\n", "~cannot be part of a transaction")
	w.run(t, "exists", "k3").want(t, exitOK, "0\n", "")
	// A failed SELECT stops the script, because the DEL would otherwise run in the wrong database.
	w.stdin = "select 99\ndel k\n"
	w.run(t).want(t, exitError, "", "~in line 1")
}

func TestShell_RunsLinesUntilQuit(t *testing.T) {
	state := t.TempDir()
	w := serve(t)
	w.terminal = true
	w.env["XDG_STATE_HOME"] = state
	w.env["NO_COLOR"] = "1"
	// "^C" stands for Ctrl-C. The two lines that contain "secret" must stay out of the history: one
	// starts with a space, and the other is an AUTH command.
	w.editor = &fakeEditor{lines: []string{
		`set k "a b"`, "^C", "get k", "", "gte k", "hset k", " set secret value", "AUTH me secret", "help INCR",
		"help", "help @set", "help scan", "^C", "^C", "exit", "get k",
	}}
	r := w.run(t)
	r.want(t, exitOK, "~OK\n\"a b\"\n", "~did you mean get?")
	r.want(t, exitOK, "~INCR key\n    ", "~to exit the shell, type quit or press Ctrl-D")
	r.want(t, exitOK, "~@hash", "~usage: HSET key field value [field value ...]")
	for _, help := range []string{"SADD key member", "--keys-only", "SCAN cursor"} {
		r.want(t, exitOK, "~"+help, "~")
	}
	if len(w.editor.lines) != 1 {
		t.Errorf("unread lines = %q, want only the line after exit", w.editor.lines)
	}
	if !strings.HasSuffix(w.editor.prompts[0], "> ") || !strings.Contains(w.editor.prompts[0], w.env["VEGA_ADDR"]) {
		t.Errorf(`prompt = %q, want the server's address followed by "> "`, w.editor.prompts[0])
	}
	name := filepath.Join(state, "vegadb", "client_history")
	text, err := os.ReadFile(name)
	if err != nil || strings.Contains(string(text), "secret") || !strings.Contains(string(text), `set k "a b"`) {
		t.Errorf("reading the history returned %v and %q, want the typed lines except those with secrets", err, text)
	}
	if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("Stat(history file): error %v, mode %v; want mode 0600", err, info.Mode())
	}
}

func TestShell_ExitsOnCtrlDAndReportsAnUnreachableServer(t *testing.T) {
	w := serve(t)
	w.terminal = true
	w.editor = &fakeEditor{}
	w.run(t).want(t, exitOK, "~Type a Redis command", "")
	testEnv{terminal: true, editor: &fakeEditor{}, env: map[string]string{"VEGA_ADDR": "127.0.0.1:1"}}.run(t).
		want(t, exitUnreachable, "", "~cannot reach 127.0.0.1:1")
}

func TestShell_EachLineMaySetItsTimeout(t *testing.T) {
	w := serve(t)
	w.env["VEGA_ADDR"], _ = startDroppingProxy(t, w.env["VEGA_ADDR"], "unanswered")
	// The proxy drops requests for the key "unanswered", so they time out. A read then fails with
	// exitBusy, whereas a write fails with exitUnknown because it might have been applied.
	w.stdin = "set k v\n--timeout 20s get k\n--timeout 1ms get unanswered\nget k\n"
	w.run(t, "--timeout", "1h").want(t, exitBusy, "OK\nv\n", "~within 1ms\n  in line 3")
	w.stdin = "set k v\n--timeout 1ms incr unanswered\n"
	w.run(t).want(t, exitUnknown, "OK\n", "~may or may not have taken effect")
}

// After losing its connection, the shell must reconnect and select the same database. If the loss
// happens inside MULTI, it must report that the transaction was discarded.
func TestShell_KeepsItsStateAcrossALostConnection(t *testing.T) {
	w := serve(t)
	var disconnect func()
	w.env["VEGA_ADDR"], disconnect = startDroppingProxy(t, w.env["VEGA_ADDR"], "unanswered")
	w.terminal = true
	w.env["NO_COLOR"] = "1"
	w.editor = &fakeEditor{
		lines: []string{"select 3", "multi", "select 4", "set k four", "exec", "get k", "MULTI", "del k", "exists k"},
		// Disconnect just before these lines. The GET must still find the key in database 4, and
		// the DEL must not run, so EXISTS returns 1.
		before: map[string]func(){"get k": disconnect, "del k": disconnect},
	}
	w.run(t).want(t, exitOK, "~1) OK\n2) OK\n\"four\"\nOK\n(integer) 1\n", "~the transaction was discarded")
	// Each prompt shows the selected database in brackets, and (TX) inside MULTI. The queued SELECT
	// 4 takes effect only at EXEC.
	prompts := strings.ReplaceAll(strings.Join(w.editor.prompts, ""), w.env["VEGA_ADDR"], "")
	if want := "> [3]> [3](TX)> [3](TX)> [3](TX)> [4]> [4]> [4](TX)> [4]> [4]> "; prompts != want {
		t.Errorf("prompts = %q, want %q", prompts, want)
	}
}

func TestHints_ShowTheRemainingArguments(t *testing.T) {
	s := &session{Env: testEnv{}.newEnv(nil, nil, nil)}
	for line, want := range map[string]string{
		"hset":                      " key field value [field value ...]",
		"HSET k ":                   "field value [field value ...]",
		"hset k f v f2":             " value [field value ...]",
		`get "a b" `:                "",
		"scan 0 count ":             "count [MATCH pattern] [TYPE type]",
		"scan 0 type hash count 5 ": "[MATCH pattern]",
		"client setname ":           "connection-name",
		"cas k ":                    "VERSION [VALUE]",
		"nonsense ":                 "",
	} {
		if got := s.hint(line); got != want {
			t.Errorf("hint(%q) = %q, want %q", line, got, want)
		}
	}
}

// startDroppingProxy starts a proxy for server that silently drops any data containing word, and
// returns its address. Calling disconnect closes the most recent connection.
func startDroppingProxy(t *testing.T, server, word string) (address string, disconnect func()) {
	var newest atomic.Value
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	relay := func(from, to net.Conn) {
		defer to.Close()
		buf := make([]byte, 64<<10)
		for n, err := from.Read(buf); err == nil; n, err = from.Read(buf) {
			if !bytes.Contains(buf[:n], []byte(word)) {
				to.Write(buf[:n])
			}
		}
	}
	go func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			if out, err := net.Dial("tcp", server); err == nil {
				newest.Store(in)
				go relay(in, out)
				go relay(out, in)
			}
		}
	}()
	return l.Addr().String(), func() { newest.Load().(net.Conn).Close() }
}

func TestShell_QuitIsCaseInsensitive(t *testing.T) {
	w := serve(t)
	w.stdin = "QUIT\nget missing\n"
	w.run(t).want(t, exitOK, "", "")
}

func TestShell_ConnectionFlagsBelongToTheSession(t *testing.T) {
	w := serve(t)
	w.stdin = "scan --addr 127.0.0.1:1\n"
	w.run(t).want(t, exitUsage, "", "~unknown flag: --addr")
}

func TestCompletion_OffersCommandsFlagsAndFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"data.csv", "data.tsv", "other"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "dir"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := &session{Env: testEnv{}.newEnv(nil, nil, nil), shell: true}
	// Each key is the text before the cursor, and its value lists the completions of the last word.
	// A completion ends in a space, or in a slash for a directory.
	for before, want := range map[string][]string{
		"pers":                       {"persist "},
		"HGETA":                      {"HGETALL "},
		"qu":                         {"quit "},
		"help @ha":                   {"@hash "},
		"client setn":                {"setname "},
		"cluster res":                {"resume "},
		"und":                        {"undo "},
		"undo --dr":                  {"--dry-run "},
		"restore " + dir + "/di":     {dir + "/dir/"},
		"set k v ex 1 N":             {"NX "},
		"set k v nx x":               nil,
		"scan --pre":                 {"--prefix "},
		"scan --prefix a --k":        {"--keys-only "},
		"scan --js":                  {"--json "},
		"get k":                      nil,
		"nonsense ":                  nil,
		"load " + dir + "/da":        {dir + "/data.csv ", dir + "/data.tsv "},
		"dump " + dir + "/di":        {dir + "/dir/"},
		"bench --plot " + dir + "/o": {dir + "/other "},
	} {
		head, got := s.complete(before)
		if !strings.HasPrefix(before, head) || !reflect.DeepEqual(got, want) {
			t.Errorf("complete(%q) = %q, %q, want candidates %q", before, head, got, want)
		}
	}
	if _, all := s.complete(""); len(all) < 18 {
		t.Errorf("candidates for an empty line = %q, want at least 18", all)
	}
}

func TestHistory_FollowsTheXDGDirectories(t *testing.T) {
	// state and home are the values of XDG_STATE_HOME and HOME. The XDG specification requires a
	// relative path to be ignored.
	for _, c := range []struct{ state, home, want string }{
		{"/s", "/h", "/s/vegadb/client_history"},
		{"", "/h", "/h/.local/state/vegadb/client_history"},
		{"relative", "/h", "/h/.local/state/vegadb/client_history"},
		{"", "", ""},
	} {
		got := historyFile(func(name string) string { return map[string]string{"XDG_STATE_HOME": c.state, "HOME": c.home}[name] })
		if got != c.want {
			t.Errorf("historyFile() for %+v = %q, want %q", c, got, c.want)
		}
	}
}
