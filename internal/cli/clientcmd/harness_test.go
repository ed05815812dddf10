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

// result is the output and the exit code of a run of vega-client.
type result struct {
	code     int
	out, err string
}

// world builds an Env; its zero value is a run with pipes everywhere.
type world struct {
	stdin    string
	flags    []string // before the arguments of each run
	env      map[string]string
	terminal bool // all three streams
	editor   *fakeEditor
	password string
	free     func() int64 // the free memory; nil: no limit
}

func (w world) run(t testing.TB, args ...string) result {
	t.Helper()
	var out, errOut bytes.Buffer
	env := w.build(&out, &errOut, slices.Concat(w.flags, args))
	env.Dial = bubble.Dialer(t)
	code := Run(t.Context(), env)
	return result{code, out.String(), errOut.String()}
}

func (w world) build(out, errOut io.Writer, args []string) *Env {
	return &Env{
		Args: args, In: strings.NewReader(w.stdin), Out: out, Err: errOut,
		InTerminal: w.terminal, OutTerminal: w.terminal, ErrTerminal: w.terminal,
		Getenv: func(name string) string { return w.env[name] },
		Width:  func() int { return 100 }, Now: time.Now, Seed: func() uint64 { return 42 << 12 },
		ReadPassword:  func(string) (string, error) { return w.password, nil },
		GuardMemory:   func() func() int64 { return w.free },
		NewLineEditor: func(typingAids) lineEditor { return w.editor.ReadLine },
		Interruptible: func(ctx context.Context) (context.Context, context.CancelFunc) { return context.WithCancel(ctx) },
	}
}

// fakeEditor types lines; each may be preceded by Ctrl-C ("^C").
type fakeEditor struct {
	lines   []string
	prompts []string
	before  map[string]func() // runs when this line is typed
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

// want compares a result: "" for a stream means that it must be empty, a text
// that starts with ~ that it must contain the rest.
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
