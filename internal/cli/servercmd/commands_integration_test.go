//go:build integration || long

package servercmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file continues commands_test.go with tests that are too slow to run by default.

func TestHashPassword_PrintsARuleForTheUsersFile(t *testing.T) {
	// typed returns a fake ReadPassword that supplies the given inputs, one per call.
	typed := func(inputs ...string) func() (string, error) {
		return func() (string, error) {
			a := inputs[0]
			inputs = inputs[1:]
			return a, nil
		}
	}
	for name, tc := range map[string]struct {
		set func(*testEnv)
		// fail is a substring of the expected error, or "" if the command must succeed.
		fail string
	}{
		"pipe":              {func(w *testEnv) { w.Stdin = strings.NewReader("s3cret\nrest") }, ""},
		"pipe, no newline":  {func(w *testEnv) { w.Stdin = strings.NewReader("s3cret") }, ""},
		"pipe, with a mark": {func(w *testEnv) { w.Stdin = strings.NewReader("\uFEFFs3cret\r\n") }, ""},
		"pipe, stray space": {func(w *testEnv) { w.Stdin = strings.NewReader("s3cret \n") }, "a space"},
		"terminal":          {func(w *testEnv) { w.ReadPassword = typed("s3cret", "s3cret") }, ""},
		"typo":              {func(w *testEnv) { w.ReadPassword = typed("s3cret", "s3cert") }, "differ"},
		"nothing":           {func(w *testEnv) {}, "empty"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestEnv("hash-password")
			tc.set(w)
			code := Run(&w.Env)
			if tc.fail != "" {
				if code != 1 || !strings.Contains(w.err.String(), tc.fail) || w.out.String() != "" {
					t.Errorf("Run() = %d with output %q and errors %q, want 1 and only the error %q",
						code, w.out.String(), w.err.String(), tc.fail)
				}
				return
			}
			if code != 0 || strings.Count(w.out.String(), "\n") != 1 {
				t.Fatalf("Run() = %d with output %q and errors %q, want 0 and one line",
					code, w.out.String(), w.err.String())
			}
			// The output must not reveal the password, yet a users file that contains the output
			// must accept that password.
			if strings.Contains(w.out.String()+w.err.String(), "s3cret") {
				t.Error("the output contains the plaintext password")
			}
			f, err := w.FS.Create("users")
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(f, "user default off\nuser a on %s %s\n", authtest.Admin, strings.TrimSpace(w.out.String()))
			f.Close()
			users, err := auth.NewManager(types.Table(), w.FS, &config.Server{UsersFile: "users", InMemory: true}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := users.Authenticate("a", "s3cret"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestExamples_UsersFileIsAccepted(t *testing.T) {
	data, err := os.ReadFile(filepath.Join("..", "..", "..", "packaging", "users.acl"))
	if err != nil {
		t.Fatal(err)
	}
	w := newTestEnv()
	f, err := w.FS.Create("users")
	if err != nil {
		t.Fatal(err)
	}
	f.Write(data)
	f.Close()
	users, err := auth.NewManager(types.Table(), w.FS, &config.Server{UsersFile: "users", InMemory: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	// Each pair holds whether the user may write and whether it may run admin commands.
	for name, want := range map[string][2]bool{"default": {}, "shop": {true, false}, "ops": {true, true}} {
		if u, err := users.Authenticate(name, "change-me"); err != nil {
			t.Errorf("Authenticate(%q) with the password documented in the file = %v, want nil", name, err)
		} else if u.MayWrite() != want[0] || u.MayAdmin() != want[1] {
			t.Errorf("user %s = %+v, want write and admin permissions %v", name, u, want)
		}
	}
}
