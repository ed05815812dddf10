package redisconf

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
	"github.com/prakashpandey/vegadb/internal/types"
)

// convert converts a Redis configuration in which semicolons separate the lines. extraFiles holds
// alternating paths and contents of additional files.
func convert(text string, extraFiles ...string) (*Result, error) {
	files := map[string]string{"redis.conf": text}
	for pair := range slices.Chunk(extraFiles, 2) {
		files[pair[0]] = pair[1]
	}
	return Convert("redis.conf", Options{
		UsersFile: "users.acl",
		ReadFile: func(name string) ([]byte, error) {
			text, ok := files[name]
			if !ok {
				return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
			}
			return []byte(strings.ReplaceAll(text, ";", "\n")), nil
		},
		Glob: func(pattern string) ([]string, error) {
			return slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool {
				matches, _ := path.Match(filepath.ToSlash(pattern), name)
				return !matches
			}), nil
		},
	})
}

// summary returns the changed settings, and one character for each line's verdict: 't' for Taken,
// '-' for NotNeeded, and '!' for NotPossible.
func summary(r *Result) (settings, verdicts string) {
	settings = strings.NewReplacer(" = ", "=", `"`, "", "\n", " ").Replace(config.ServerTable().ChangedText(&r.Settings))
	for _, line := range r.Lines {
		verdicts += map[Verdict]string{Taken: "t", NotNeeded: "-", NotPossible: "!"}[line.Verdict]
	}
	return strings.TrimSpace(settings), verdicts
}

// TestConvert_GivesSettingsVerdictsAndWarnings converts small configurations. Each case lists the
// input, the settings that must differ from the defaults, one verdict character per directive (see
// summary), and a fragment of an expected warning.
func TestConvert_GivesSettingsVerdictsAndWarnings(t *testing.T) {
	const local, tls = "addr=127.0.0.1:6379", "tls-port 6380;tls-cert-file c;tls-key-file k;"
	for _, test := range []struct{ text, settings, verdicts, warning string }{
		// General directives. In the second case, "-t!-!" says that the first maxmemory is replaced
		// by the second, the second is taken, the policy is unsupported, hz is not needed, and
		// "nonsense" is unknown. Comments and blank lines have no verdict.
		{"", local, "", "no password"},
		{"MaxMemory 1g;maxmemory 010;# x;;maxmemory-policy allkeys-lrm;hz 10;nonsense 1", local + " memory-limit=10", "-t!-!", ""},
		// As in Redis, "#" starts a comment only at the beginning of a line. VegaDB has at least 16
		// databases.
		{"maxmemory 1gb # a comment;maxclients 1k;databases 16", local, "!!-", ""},
		{"databases 65537", local, "!", ""},
		{"databases 1025", local + " databases=1025", "t", "no password"},
		{"aof-load-truncated yes;unixsocketperm 0;stream-idmp-maxsize 100;stream-idmp-duration 5", local, "---!", ""},
		// These directives change which entries are trimmed and how scripts order strings.
		{"stream-node-max-entries 5;stream-node-max-entries 100;stream-node-max-bytes 4kb;locale-collate ''", local, "----", ""},
		{"stream-node-max-entries 5;stream-node-max-bytes 0;locale-collate de_DE.UTF-8", local, "!!!", ""},
		// VegaDB's own settings are not Redis directives.
		{"in-memory yes;allow-no-auth yes", local, "!!", ""},
		{"daemonize no;daemonize yes;logfile '';replicaof a 1;repl-timeout 3", local, "-!-!-", ""},
		{
			"loadmodule /m/rejson.so;loadmodule /m/redisearch.so;loadmodule /m/redistimeseries.so;loglevel warning",
			local + " log-level=warn", "--!t", "",
		},
		{"loadmodule redisbloom.so;loadmodule redisbloom.so ERROR_RATE 0.0001;loadmodule rejson.so a 1", local, "-!!", ""},
		// Bloom filter settings are accepted only at their default values.
		{"bf-error-rate 0.010;bf-initial-size 100;bf-initial-size 5;bf-expansion-factor 0", local, "--!!", ""},
		// Search settings are ignored, unless they would change the result of a query.
		{"search-workers 8;search-timeout 100;search-default-scorer bm25std;search-default-dialect 2", local, "---!", ""},
		{"search-min-prefix 1;search-min-prefix 2;search-ext-load a.so;search-worker 8", local, "--!!", ""},
		// The related limits are raised to fit a value of this size.
		{"proto-max-bulk-len 512mb", local + " max-value-bytes=512MiB max-query-bytes=524352KiB output-limit=524352KiB buffer-limit=2GiB", "t", ""},
		{"client-output-buffer-limit pubsub 32mb 8mb 60;client-output-buffer-limit normal 1gb 0 0", local + " output-limit=1GiB", "-t", ""},

		// Durability. The server runs in memory only if both the append-only file and snapshots are
		// off.
		{"appendonly yes;save ''", local, "-t", ""},
		{"save '';save 60 1;dir /d", local + " data-dir=/d/vega-data save=60 1", "ttt", ""},
		{"save 60 1;save '';appendfsync no", local + " in-memory=true", "tt-", "durability is off"},
		{"appendfsync everysec", local + " fsync=everysec", "t", "last second of acknowledged writes"},
		{"appendonly yes;appendfsync no", local + " fsync=never", "-t", "any number"},

		// Addresses and TLS.
		{"bind 127.0.0.1 -::1;port 7000", "addr=127.0.0.1:7000", "tt", ""},
		// Without a password, Redis's protected mode rejects remote clients, so the address stays
		// on loopback.
		{"bind 10.0.0.1", local, "t", "no password"},
		{
			"bind * -::*;protected-mode no", "addr=0.0.0.0:6379 protected-mode=no", "tt",
			"other machines can access all data",
		},
		{"protected-mode no;requirepass \"a\\x41\"", "addr=0.0.0.0:6379 users-file=users.acl", "-t", ""},
		{"bind 127.0.0.1 10.0.0.1;requirepass p", "addr=10.0.0.1:6379 users-file=users.acl", "!t", ""},
		{"port 0;protected-mode no;dir /d;unixsocket s;unixsocketperm 770", "unix-socket=/d/s unix-socket-mode=770 data-dir=/d/vega-data", "!-ttt", "no TCP port"},
		{"tls-cert-file c;tls-key-file k", local, "--", ""},
		{tls + "port 0;tls-ca-cert-file ca;protected-mode no", "addr=0.0.0.0:6380 tls-cert=c tls-key=k tls-client-ca=ca tls-min-version=1.2", "ttt-t-", ""},
		// Redis requires client certificates, which VegaDB cannot verify from a directory, so only
		// loopback is open.
		{tls + "tls-ca-cert-dir d;protected-mode no", local + " tls-addr=127.0.0.1:6380 tls-cert=c tls-key=k tls-min-version=1.2",
			"ttt!-", "clients do not need a certificate"},
		{tls + "tls-auth-clients no;tls-protocols TLSv1.3;port 6380", "addr=127.0.0.1:6380 tls-cert=c tls-key=k", "!tt-t-", ""},
		// Client certificates do not protect the plaintext port, which Redis opens by default.
		{tls + "tls-ca-cert-file ca;tls-protocols TLSv1.3;protected-mode no",
			"addr=0.0.0.0:6379 tls-addr=0.0.0.0:6380 protected-mode=no tls-cert=c tls-key=k tls-client-ca=ca",
			"tttttt", "6379 accepts clients without TLS"},

		// Users. ">p" sets the password p. requirepass is taken only if the default user has no
		// password of its own.
		{"user a on >p;protected-mode no", "addr=0.0.0.0:6379 allow-no-auth=true users-file=users.acl", "tt", "allow-no-auth"},
		{"user default on >p;requirepass q", "addr=0.0.0.0:6379 users-file=users.acl", "t-", ""},
		{"user default on nopass;requirepass q", "addr=0.0.0.0:6379 users-file=users.acl", "tt", ""},
	} {
		r, err := convert(test.text)
		if err != nil {
			t.Errorf("converting %s returned %v, want no error", test.text, err)
			continue
		}
		if r.Settings.RedisClusterAddr != config.RedisClusterNone {
			t.Errorf("converting %s opens the Redis Cluster port, want only Redis's ports", test.text)
		}
		r.Settings.RedisClusterAddr = config.RedisClusterAuto
		settings, verdicts := summary(r)
		settings = strings.ReplaceAll(settings, `\\`, "/") // the quoted path separator of Windows
		if settings != test.settings || verdicts != test.verdicts || !strings.Contains(strings.Join(r.Warnings, ""), test.warning) {
			t.Errorf("converting %s: settings, verdicts and warnings are\n%s, %s, %q; want\n%s, %s, %q",
				test.text, settings, verdicts, r.Warnings, test.settings, test.verdicts, test.warning)
		}
	}
}

func TestConvert_FollowsIncludesFromTheLastDir(t *testing.T) {
	r, err := convert("dir /etc;maxclients 1;include conf.d/*.conf;include none/*;timeout 3",
		"/etc/conf.d/a.conf", "maxclients 2;timeout 2", "/etc/conf.d/b.conf", "maxclients 3")
	if err != nil || r.Settings.MaxConnections != 3 || r.Settings.IdleTimeout.Seconds() != 3 {
		t.Fatalf("convert() = %+v, %v, want 3 connections and a timeout of 3 s", r, err)
	}
	// Lines[3] is the first included line, after dir, maxclients and include.
	if got, want := r.Lines[3].String(), "/etc/conf.d/a.conf:1: maxclients: not needed: /etc/conf.d/b.conf:1 replaces it"; got != want {
		t.Errorf("Lines[3] = %s, want %s", got, want)
	}
}

// Skipping any of these invalid directives could leave the server less protected than Redis, so the
// conversion must fail. The error must not reveal a password.
func TestConvert_FailsWhereItCouldGiveMoreAccess(t *testing.T) {
	for _, text := range []string{
		`requirepass "secret`, "requirepass secret # a comment", "aclfile missing", "include missing",
		"requirepass " + strings.Repeat("secret", 200),
		"include redis.conf", "protected-mode perhaps", "appendonly", "port x", "tls-port 1", "rename-command get",
		"user a on;user a off", "user",
	} {
		if _, err := convert(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("converting %s returned %v, want an error without the secret", text, err)
		}
	}
}

// The configuration hides FLUSHALL and KEYS with rename-command, and defines three users: "quoted"
// and "shop", whose parenthesized selectors allow all commands, and "default", which has an invalid
// rule.
func TestConvert_UsersKeepTheirPasswordsAndLoseRenamedCommands(t *testing.T) {
	r, err := convert(`aclfile old.acl;rename-command FLUSHALL "";rename-command KEYS secret-name;`+
		`user quoted on nopass "(~* +@all)"`,
		"old.acl", "# users;user shop on >secret sanitize-payload %R~* ~app:* %W~* alldbs +@all (~x +@all);user default on >secret +nonsense|x|y")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range r.Lines {
		if strings.Contains(line.String()+r.Users, "secret") {
			t.Errorf("the output contains the secret, want it hidden:\n%s\n%s", line, r.Users)
		}
	}
	// Load the generated ACL file as a server would.
	r.Settings.UsersFile = filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(r.Settings.UsersFile, []byte(r.Users), 0o600); err != nil {
		t.Fatal(err)
	}
	settings := r.Settings
	settings.InMemory = true
	users, err := auth.NewManager(types.Table(), vfs.OS(), &settings, nil)
	if err != nil {
		t.Fatalf("NewManager() returned %v, want it to accept these users:\n%s", err, r.Users)
	}
	if users.Find("default").CanLogIn() {
		t.Error("the default user can log in despite an invalid rule, want it disabled")
	}
	if _, err := users.Authenticate("shop", "secret"); err != nil {
		t.Error(err)
	}
	// The renamed commands must be denied, even through a selector.
	for _, name := range []string{"shop", "quoted"} {
		for command, want := range map[string]bool{"flushall": false, "keys": false, "get": true} {
			args := [][]byte{[]byte(command), []byte("x")}
			if err := users.Find(name).Authorize(types.Table().Find(command), args, 0); (err == nil) != want {
				t.Errorf("Authorize(%s, %s) = %v, want allowed: %v", name, command, err, want)
			}
		}
	}
}

func TestDisabledCommands_MustExistAndNeedALogin(t *testing.T) {
	for _, list := range []string{"flushal", "get,hello"} {
		settings := config.Server{InMemory: true, DisabledCommands: list}
		if _, err := auth.NewManager(types.Table(), vfs.OS(), &settings, nil); err == nil {
			t.Errorf("NewManager() accepted disabled-commands = %q, want an error", list)
		}
	}
}

func TestConvert_RequirePassBecomesAHashInTheUsersFile(t *testing.T) {
	for _, more := range []string{"", `rename-command FLUSHALL ""`, "user default on nopass ~* +@all (~a +get)"} {
		r, err := convert(`requirepass "secret \x41)";` + more)
		if err != nil {
			t.Fatal(err)
		}
		settings, _ := summary(r)
		// \x41 is "A". In an ACL file, "#" introduces the SHA-256 hash of a password.
		want := fmt.Sprintf("user default on #%x ", sha256.Sum256([]byte("secret A)")))
		if !strings.HasPrefix(r.Users, want) || strings.Count(r.Users, "\n") != 1 ||
			strings.Contains(settings, "secret") {
			t.Errorf("converting with %s gave these settings and users, want only a password hash:\n%s\n%s",
				more, settings, r.Users)
		}
	}
}

// FuzzConvert checks that a successful conversion warns about unsafe settings, and gives every line
// a verdict and a reason.
func FuzzConvert(f *testing.F) {
	f.Add("bind * -::*;protected-mode no;save '';user a on (~x +get);rename-command get '';tls-port 0")
	f.Fuzz(func(t *testing.T, text string) {
		r, err := convert(strings.ReplaceAll(text, ">", "")) // hashing passwords is slow
		if err != nil {
			return
		}
		if s := r.Settings; (s.InMemory || s.AllowNoAuth || s.Unprotected() || s.Fsync != config.FsyncAlways) &&
			len(r.Warnings) == 0 {
			t.Errorf("got no warning for the unsafe settings %+v, want one", s)
		}
		for _, line := range r.Lines {
			if line.Verdict == "" || line.Reason == "" {
				t.Errorf("the line is %q, want a verdict and a reason", line)
			}
		}
	})
}

func TestConvert_JoinsTheQuotedPartsOfAWordAsValkeyDoes(t *testing.T) {
	// Escapes such as \x41 are expanded within double quotes, but not within single quotes.
	for word, want := range map[string]string{
		`"ab"cd`: "abcd", `a"b c"d`: "ab cd", `"a\x41"'\x41 '""b`: `aA\x41 b`, `'ab'"cd"`: "abcd",
	} {
		r, err := convert("unixsocket /" + word)
		if err != nil || r.Settings.UnixSocket != "/"+want {
			t.Errorf("converting the word %s returned %+v, %v, want the socket /%s", word, r, err, want)
		}
	}
	if _, err := convert(`unixsocket "ab"c"d`); err == nil {
		t.Error("converting a word with an unclosed quote succeeded, want an error")
	}
}

func TestConvert_ReadsOrdinaryFormsAndRejectsAmbiguousOnes(t *testing.T) {
	const text = "# cache\nmaxclients 7\naclfile acl\n"
	const users = "# users\nuser shop on nopass +get\n"
	for form, data := range savedas.Ordinary(text) {
		r, err := convert(data, "acl", savedas.Ordinary(users)[form])
		if err != nil || r.Settings.MaxConnections != 7 || !strings.Contains(r.Users, "user shop") {
			t.Errorf("%s: convert() = %+v, %v, want 7 connections and the user shop", form, r, err)
		}
	}
	for cause, data := range savedas.Ambiguous(text) {
		_, err := convert(data, "acl", users)
		_, usersErr := convert(text, "acl", savedas.Ambiguous(users)[cause])
		for _, err := range []error{err, usersErr} {
			if err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("convert() returned %v, want an error about %q", err, cause)
			}
		}
	}
}
