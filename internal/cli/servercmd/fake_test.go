package servercmd

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// This file contains the fakes that let tests run a whole vega-server command in-process. A test
// creates a testEnv, passes its Env to Run, and inspects the captured output and the configuration
// that the fakeNode was launched with.

// syncBuffer is a bytes.Buffer that is safe for concurrent use.
type syncBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// fakeNode is a Node whose behavior tests control through its fields.
type fakeNode struct {
	loaded    chan error            // WaitReady returns the value sent here
	close     func() error          // if nil, Close succeeds immediately
	reload    func() error          // if nil, Reload succeeds
	reloads   chan struct{}         // receives one value per call to Reload
	progress  func() (int64, int64) // if nil, Progress reports 0 of 0
	cfg       vegadb.Config
	cluster   *stats.Cluster
	closeOnce sync.Once
	closed    chan struct{}
}

func newFakeNode() *fakeNode {
	return &fakeNode{loaded: make(chan error, 1), reloads: make(chan struct{}, 10), closed: make(chan struct{})}
}

func (n *fakeNode) Addr() string             { return "127.0.0.1:8342" }
func (n *fakeNode) AdminAddr() string        { return n.cfg.AdminAddr }
func (n *fakeNode) PeerAddr() string         { return "127.0.0.1:8344" }
func (n *fakeNode) TLSAddr() string          { return n.cfg.TLSAddr }
func (n *fakeNode) RedisClusterAddr() string { return "127.0.0.1:8345" }

func (n *fakeNode) Facts() stats.Facts {
	return stats.Facts{Node: stats.Node{Keys: 1, Partitions: 64, NodeID: "0b7d"}, Cluster: n.cluster}
}
func (n *fakeNode) Progress() (string, int64, int64) {
	if n.progress == nil {
		return "log", 0, 0
	}
	done, total := n.progress()
	return "snapshots", done, total
}
func (n *fakeNode) WaitReady(ctx context.Context) error {
	select {
	case err := <-n.loaded:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
func (n *fakeNode) Reload() error {
	defer func() { n.reloads <- struct{}{} }()
	if n.reload != nil {
		return n.reload()
	}
	return nil
}
func (n *fakeNode) Close(context.Context) error {
	n.closeOnce.Do(func() { close(n.closed) })
	if n.close != nil {
		return n.close()
	}
	return nil
}

// testEnv is an Env whose files, streams and signals the test controls. Env.ReadFile reads from the
// files map, and Env.Exit sends the exit code to the exits channel instead of exiting.
type testEnv struct {
	Env
	out, err syncBuffer
	signals  chan os.Signal
	node     *fakeNode
	files    map[string]string
	exits    chan int
}

// newTestEnv returns an environment that has the given command-line arguments, an in-memory file
// system and a fakeNode.
func newTestEnv(args ...string) *testEnv {
	w := &testEnv{signals: make(chan os.Signal, 4), node: newFakeNode(), files: map[string]string{},
		exits: make(chan int, 1)}
	w.Env = Env{
		Process: commandline.Process{
			Args: args, Stdin: strings.NewReader(""), Stdout: &w.out, Stderr: &w.err, Signals: w.signals,
			ReadFile: func(path string) ([]byte, error) {
				if text, ok := w.files[filepath.ToSlash(path)]; ok {
					return []byte(text), nil
				}
				if path == "/proc/meminfo" { // large enough for all defaults
					return []byte("MemTotal: 67108864 kB\n"), nil
				}
				return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
			},
		},
		FS:   vfs.NewMem(),
		Exit: func(code int) { w.exits <- code },
		Launch: func(c vegadb.Config) (Node, error) {
			w.node.cfg = c
			return w.node, nil
		},
	}
	return w
}

// start runs the command in a goroutine and returns a channel that receives its exit code.
func (w *testEnv) start() <-chan int {
	done := make(chan int, 1)
	go func() { done <- Run(&w.Env) }()
	return done
}

var errBoom = errors.New("boom")

// wantOneLine checks that standard error is a single line from vega-server that contains all of
// parts, apart from the log line about the memory budget.
func wantOneLine(t *testing.T, w *testEnv, parts ...string) {
	t.Helper()
	text := regexp.MustCompile(`.*memory_budget=.*\n`).ReplaceAllString(w.err.String(), "")
	if !strings.HasPrefix(text, "vega-server: ") || strings.Count(text, "\n") != 1 || !strings.HasSuffix(text, "\n") {
		t.Errorf(`stderr = %q, want a single line that starts with "vega-server: "`, text)
	}
	for _, p := range parts {
		if !strings.Contains(text, p) {
			t.Errorf("stderr = %q, want it to contain %q", text, p)
		}
	}
}

func (n *fakeNode) Users() (summary string, open bool) {
	if n.cfg.HasPasswords() {
		return "ops", false
	}
	return "default (no password)", true
}

// loadSettings resolves the server's settings from the given flags, environment and files.
func loadSettings(args, env []string, readFile func(string) ([]byte, error)) (c config.Server, err error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.ServerTable().AddFlags(flags)
	if err = flags.Parse(args); err == nil {
		c, _, err = config.ServerTable().Resolve(flags, env, readFile)
	}
	return c, err
}
