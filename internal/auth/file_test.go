package auth

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/savedas"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover the parser for the users file, which has the format of a Redis ACL file: one
// line per user, consisting of "user", the name and the rules. The rule ">x" adds the password x,
// and "#x" adds a password by its hash. fastParser (in rules_test.go) returns a parser that uses a
// cheap password hash.

// hash returns the stored form of password, using the minimum number of iterations to keep tests
// fast.
func hash(t testing.TB, password string) string {
	t.Helper()
	text, err := HashIterations(password, minIterations)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// A malformed users file may contain a plaintext password where the parser expects something else.
// Each parse error must fit on one line and identify the problem without quoting that password.
func TestUsersFile_ErrorsExplainTheProblemWithoutLeakingSecrets(t *testing.T) {
	const secret = "hunter2-hunter2"
	// text is the users file, and want is a substring of the expected error. Rules are counted from
	// the word after the user name, so "on" is rule 1.
	for name, tc := range map[string]struct{ text, want string }{
		"TOML":              {"[users.a]\npassword = \"" + secret + "\"\n", "line 1: each line must begin"},
		"password as hash":  {"# users\nuser a on #" + secret, "line 2: rule 2: The password hash"},
		"password as rule":  {"user a on " + secret, "rule 2"},
		"corrupt hash":      {"user a on #pbkdf2-sha256$" + secret, "hash-password"},
		"unclosed quote":    {`user a ">` + secret, "quote"},
		"unclosed selector": {"user a (>" + secret, "rule 1"},
		"duplicate user":    {"user a\nuser a", "line 2: Duplicate user"},
		"name with space":   {`user "a b"`, "Usernames"},
		"huge":              {strings.Repeat("#\n", maxFileBytes), "too large"},
	} {
		_, err := fastParser().parse(tc.text)
		switch {
		case err == nil:
			t.Errorf("%s: parse succeeded, want an error", name)
		case !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "\n"):
			t.Errorf("%s: parse error = %q, want a single line containing %q", name, err, tc.want)
		case strings.Contains(err.Error(), "hunter2"):
			t.Errorf("%s: the parse error reveals the secret: %v", name, err)
		}
	}
}

// FuzzUsersFile checks that no input makes the parser panic or allocate an unbounded amount of
// memory, and that accepted users survive a round trip through the form in which the cluster stores
// them.
func FuzzUsersFile(f *testing.F) {
	h := hash(f, "x")
	f.Add([]byte("user a on #" + h + " ~x* ~y* +@write\n"))
	f.Add([]byte("user a on >p %R~a?* &b** db=1 +@all -get +select|0 (~c +set) \"(~d) +get)\"\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		doc, err := fastParser().parse(string(data))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 64<<20 {
			t.Errorf("parsing %d bytes allocated %d bytes, want at most 64 MiB", len(data), allocated)
		}
		if err != nil && strings.ContainsAny(err.Error(), "\r\n") {
			t.Errorf("parse error = %q, want a single line", err)
		}
		// Skip the round trip for large inputs, because the stored form is longer than the input
		// and may exceed a size limit.
		if err != nil || len(data) > 1000 {
			return
		}
		reparsed, err := fastParser().parse(doc.String())
		if err != nil || reparsed.String() != doc.String() {
			t.Errorf("parse(%q) failed or returned different users (error: %v), want the same users", doc, err)
		}
	})
}

func TestUsersFile_MeansTheSameInEveryOrdinaryForm(t *testing.T) {
	const text = "# users\nuser default on >pässword +@all\n"
	read := func(data string) (string, error) {
		files := vfs.NewMem()
		writeFile(t, files, "users.acl", data)
		settings := config.Default()
		settings.UsersFile = "users.acl"
		m, err := NewManager(types.Table(), files, &settings, slog.New(slog.DiscardHandler))
		if err != nil {
			return "", err
		}
		return m.file.String(), nil
	}
	want, err := read(text)
	must(t, err)
	for form, data := range savedas.Ordinary(text) {
		if got, err := read(data); got != want {
			t.Errorf("%s: the users are %q, %v, want %q", form, got, err, want)
		}
	}
	for cause, data := range savedas.Ambiguous(text) {
		if _, err := read(data); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("reading the users returned %v, want an error about %q", err, cause)
		}
	}
}
