//go:build integration || long

package routercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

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

// testEnv is an Env that captures the command's output and lets the test send signals. It also
// implements Router, and acts as the fake router that the command starts.
type testEnv struct {
	Env
	out, err syncBuffer
	signals  chan os.Signal
	options  app.RouterOptions
	reload   error
	reloads  int
	close    func() error
}

// newTestEnv returns an environment that has the given command-line arguments and no files.
func newTestEnv(args ...string) *testEnv {
	w := &testEnv{signals: make(chan os.Signal), close: func() error { return nil }}
	w.Env = Env{
		Process: commandline.Process{
			Args: args, Stdout: &w.out, Stderr: &w.err, Signals: w.signals,
			ReadFile: func(path string) ([]byte, error) {
				return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
			},
		},
		Start: func(o app.RouterOptions) (Router, error) {
			w.options = o
			return w, nil
		},
	}
	return w
}

func (w *testEnv) Addr() string                { return "127.0.0.1:8350" }
func (w *testEnv) TLSAddr() string             { return "" }
func (w *testEnv) AdminAddr() string           { return "127.0.0.1:8351" }
func (w *testEnv) Reload() error               { w.reloads++; return w.reload }
func (w *testEnv) Close(context.Context) error { return w.close() }

// start runs the command in a goroutine and returns a channel that receives its exit code.
func (w *testEnv) start() <-chan int {
	done := make(chan int, 1)
	go func() { done <- Run(&w.Env) }()
	return done
}

func TestSignals_ShutDownTheRouterGracefully(t *testing.T) {
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestEnv("--cluster=10.0.0.1:8342,10.0.0.2:8342")
			done := w.start()
			synctest.Wait()
			for _, want := range []string{"127.0.0.1:8350", "http://127.0.0.1:8351", "10.0.0.1:8342,10.0.0.2:8342", "redis-cli -p 8350"} {
				if !strings.Contains(w.out.String(), want) {
					t.Errorf("the banner does not contain %s: %s", want, w.out.String())
				}
			}
			w.signals <- sig
			if code := <-done; code != 0 {
				t.Errorf("after %s, exit code = %d, want 0; stderr: %s", sig, code, w.err.String())
			}
		})
	}
}

func TestReplacedCluster_MakesTheRouterExitWithAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--cluster=a:1")
		done := w.start()
		synctest.Wait()
		w.options.OnReplaced(errors.New("cluster 2 instead of cluster 1"))
		if code := <-done; code != 1 || !strings.Contains(w.err.String(), "restart this router") {
			t.Errorf("exit code = %d, want 1 and advice to restart; stderr: %s", code, w.err.String())
		}
	})
}

func TestSIGHUP_ReloadsWithoutStoppingTheRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--cluster=a:1", "--log-format=json")
		done := w.start()
		w.signals <- syscall.SIGHUP
		synctest.Wait()
		w.reload = errors.New("users.acl: line 3:\nnonsense")
		w.signals <- syscall.SIGHUP
		synctest.Wait()
		if w.reloads != 2 || !strings.Contains(w.err.String(), "reloaded the files") ||
			!strings.Contains(w.err.String(), "line 3:; nonsense") {
			t.Errorf("got %d reloads, want 2, with one success and one failure logged; stderr: %s",
				w.reloads, w.err.String())
		}
		w.signals <- syscall.SIGTERM
		if code := <-done; code != 0 {
			t.Errorf("after SIGTERM, exit code = %d, want 0", code)
		}
	})
}

func TestSignals_SecondSignalExitsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--cluster=a:1")
		never := make(chan struct{})
		defer close(never)
		w.close = func() error { <-never; return nil }
		done := w.start()
		w.signals <- syscall.SIGTERM
		synctest.Wait()
		w.signals <- syscall.SIGTERM // a duplicate of the first signal
		time.Sleep(commandline.DuplicateSignalWindow)
		w.signals <- syscall.SIGHUP // does not count as a second signal
		synctest.Wait()
		select {
		case code := <-done:
			t.Fatalf("the router exited with code %d before the second signal; stderr: %s", code, w.err.String())
		default:
		}
		w.signals <- syscall.SIGINT
		if code := <-done; code != 1 || !strings.Contains(w.err.String(), "second signal") {
			t.Errorf("exit code = %d with stderr %s, want 1 and an error about the second signal",
				code, w.err.String())
		}
	})
}

// The expected 8 seconds are the 3-second shutdown-timeout plus the 5 extra seconds that
// commandline.Stop allows.
func TestStop_TimesOutIfTheRouterHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--cluster=a:1", "--shutdown-timeout=3s")
		never := make(chan struct{})
		defer close(never)
		w.close = func() error { <-never; return nil }
		done := w.start()
		began := time.Now()
		w.signals <- syscall.SIGTERM
		if code := <-done; code != 1 || !strings.Contains(w.err.String(), "did not finish within 8s") {
			t.Errorf("exit code = %d with stderr %s, want 1 and a timeout error", code, w.err.String())
		}
		if took := time.Since(began); took != 8*time.Second {
			t.Errorf("the shutdown took %s, want 8s", took)
		}
	})
}

func TestFailures_AreOneLineAndExitCode1(t *testing.T) {
	for name, tc := range map[string]struct {
		args []string
		set  func(*testEnv)
		want string
	}{
		"no cluster":      {nil, nil, "--cluster"},
		"bad setting":     {[]string{"--cluster=a:1", "--max-requests=0"}, nil, "--max-requests"},
		"unknown flag":    {[]string{"--clster=a:1"}, nil, `did you mean "--cluster"?`},
		"unknown command": {[]string{"confg"}, nil, `did you mean "config"?`},
		"variable": {nil, func(w *testEnv) { w.Environ = []string{"VEGA_ROUTER_CLUTER=a:1"} },
			"VEGA_ROUTER_CLUSTER"},
		"missing file": {[]string{"--config=nowhere.toml"}, nil, "nowhere.toml"},
		// Listening on all interfaces without authentication requires an explicit opt-in.
		"exposed":          {[]string{"--cluster=a:1", "--addr=:8350"}, nil, "--allow-no-auth"},
		"version argument": {[]string{"version", "x"}, nil, `"x"`},
		"startup fails": {[]string{"--cluster=a:1"}, func(w *testEnv) {
			w.Start = func(app.RouterOptions) (Router, error) { return nil, fmt.Errorf("two\nlines") }
		}, "two; lines"},
		"unclean shutdown": {[]string{"--cluster=a:1"}, func(w *testEnv) {
			w.close = func() error { return errors.New("boom") }
			go func() { w.signals <- syscall.SIGTERM }()
		}, "not cleanly: boom"},
	} {
		w := newTestEnv(tc.args...)
		if tc.set != nil {
			tc.set(w)
		}
		code := Run(&w.Env)
		// Log lines may precede the error, so check only the last line.
		last := w.err.String()
		if i := strings.LastIndex(strings.TrimSpace(last), "\n"); i >= 0 {
			last = last[i+1:]
		}
		if code != 1 || !strings.HasPrefix(last, "vega-router: ") || !strings.Contains(last, tc.want) {
			t.Errorf("%s: Run() = %d with the error %q, want 1 and an error containing %q", name, code, last, tc.want)
		}
	}
}

func TestHelp_ShowsEverySettingAndExamples(t *testing.T) {
	w := newTestEnv("--help")
	if code := Run(&w.Env); code != 0 {
		t.Errorf("Run(--help) = %d, want 0", code)
	}
	for _, s := range config.RouterTable().Rows {
		if !strings.Contains(w.out.String(), "--"+s.Name) {
			t.Errorf("the help output does not list --%s", s.Name)
		}
	}
	for _, want := range []string{
		"Examples:", "vega-router --cluster 127.0.0.1:8342", "VEGA_ROUTER_CLUSTER=",
		"Connections and limits",
	} {
		if !strings.Contains(w.out.String(), want) {
			t.Errorf("help does not contain %q", want)
		}
	}
}

func TestConfig_PrintsEffectiveSettings(t *testing.T) {
	w := newTestEnv("config", "--cluster=a:1", "--request-timeout=2s")
	w.Environ = []string{"VEGA_ROUTER_LOG_LEVEL=debug"}
	if code := Run(&w.Env); code != 0 {
		t.Fatalf("Run(config) = %d, want 0; stderr: %s", code, w.err.String())
	}
	for _, want := range []string{`cluster = "a:1"`, `request-timeout = "2s"`, "# flag", "# environment", "# default"} {
		if !strings.Contains(w.out.String(), want) {
			t.Errorf("the output of config does not contain %q:\n%s", want, w.out.String())
		}
	}
	w = newTestEnv("version")
	if code := Run(&w.Env); code != 0 || !strings.HasPrefix(w.out.String(), "vega-router ") {
		t.Errorf("Run(version) = %d with output %q, want 0 and a line that starts with vega-router",
			code, w.out.String())
	}
}

func TestPackagedSettings_AreValid(t *testing.T) {
	path := filepath.Join("..", "..", "..", "packaging", "vega-router.toml")
	w := newTestEnv("config", "--config", path)
	w.ReadFile = os.ReadFile
	if code := Run(&w.Env); code != 0 {
		t.Errorf("Run(config --config %s) = %d with the error %q, want 0", path, code, w.err.String())
	}
}
