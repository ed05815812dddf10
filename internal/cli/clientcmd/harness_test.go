//go:build integration || long

package clientcmd

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file contains the harness that runs vega-client in process, with fake streams and
// environment variables. A typical test line runs one command and checks its exit code, standard
// output and standard error:
//
//	w.run(t, "get", "k").want(t, exitOK, "v\n", "")

// result holds the output and exit code of one run of vega-client.
type result struct {
	code     int
	out, err string
}

// testEnv describes the simulated environment in which a test runs vega-client. In the zero value,
// all three streams are pipes.
type testEnv struct {
	stdin      string
	flags      []string // prepended to the arguments of every run
	env        map[string]string
	terminal   bool // whether the three streams are terminals
	editor     *fakeEditor
	password   string
	freeMemory func() int64 // reports free memory; nil means no limit
}

// run executes vega-client with the given arguments and captures the result.
func (w testEnv) run(t testing.TB, args ...string) result {
	t.Helper()
	var out, errOut bytes.Buffer
	env := w.newEnv(&out, &errOut, slices.Concat(w.flags, args))
	env.Dial = bubble.Dialer(t)
	code := Run(t.Context(), env)
	return result{code, out.String(), errOut.String()}
}

// newEnv returns the Env for one run. The terminal is 100 characters wide, and the default seed is
// 42 (commands discard the low 12 bits of Env.Seed).
func (w testEnv) newEnv(out, errOut io.Writer, args []string) *Env {
	return &Env{
		Args: args, In: strings.NewReader(w.stdin), Out: out, Err: errOut,
		InTerminal: w.terminal, OutTerminal: w.terminal, ErrTerminal: w.terminal,
		Getenv: func(name string) string { return w.env[name] },
		Width:  func() int { return 100 }, Now: time.Now, Seed: func() uint64 { return 42 << 12 },
		ReadPassword:  func(string) (string, error) { return w.password, nil },
		GuardMemory:   func() func() int64 { return w.freeMemory },
		NewLineEditor: func(editorHooks) lineEditor { return w.editor.ReadLine },
		Interruptible: func(ctx context.Context) (context.Context, context.CancelFunc) { return context.WithCancel(ctx) },
	}
}

// fakeEditor is a line editor that returns scripted lines. The line "^C" simulates pressing Ctrl-C.
type fakeEditor struct {
	lines   []string
	prompts []string
	before  map[string]func() // hooks that run just before the given line is returned
}

func (e *fakeEditor) ReadLine(prompt string) (string, error) {
	e.prompts = append(e.prompts, prompt)
	if len(e.lines) == 0 {
		return "", io.EOF
	}
	line := e.lines[0]
	e.lines = e.lines[1:]
	if line == "^C" {
		return "", errLineAborted
	}
	if do := e.before[line]; do != nil {
		do()
	}
	return line, nil
}

// want checks the exit code and the output of a run. An expected text that starts with "~" matches
// any output that contains the rest of the text. Any other text, including "", must match exactly.
func (r result) want(t testing.TB, code int, out, errOut string) {
	t.Helper()
	if r.code != code || !matches(r.out, out) || !matches(r.err, errOut) {
		t.Errorf("exit code %d, want %d\n stdout %q\n   want %q\n stderr %q\n   want %q", r.code, code, r.out, out, r.err, errOut)
	}
}

func matches(got, want string) bool {
	if part, ok := strings.CutPrefix(want, "~"); ok {
		return strings.Contains(got, part)
	}
	return got == want
}
