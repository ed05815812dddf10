package servercmd

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// These tests run vega-server in-process against a fake node (see fake_test.go). Sending nil on
// w.node.loaded makes the node finish loading its data.

func TestSignals_ShutDownTheServerGracefully(t *testing.T) {
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGINT} {
		for _, loading := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w := newTestEnv()
				if !loading {
					w.node.loaded <- nil
				}
				done := w.start()
				synctest.Wait()
				if ready := strings.Contains(w.out.String(), "Ready"); ready == loading {
					t.Errorf(`loading = %v: stdout = %q, want "Ready" only once loading has finished`,
						loading, w.out.String())
				}
				w.signals <- sig
				if code := <-done; code != 0 {
					t.Errorf("after %s, exit code = %d, want 0; stderr: %s", sig, code, w.err.String())
				}
				<-w.node.closed
			})
		}
	}
}

func TestSignal_InterruptsTheStartupOfADevCluster(t *testing.T) {
	w := newTestEnv("--dev", "9", "--router", "--addr", "127.0.0.1:0")
	w.signals <- syscall.SIGHUP // must not stop the cluster or block the next signal
	w.signals <- syscall.SIGHUP
	w.signals <- syscall.SIGINT
	if code := <-w.start(); code != 0 {
		t.Errorf("exit code = %d, want 0; stderr: %s", code, w.err.String())
	}
	if out := w.out.String(); !strings.Contains(out, "starting a cluster of 9 nodes") || strings.Contains(out, "Ready") {
		t.Errorf("stdout = %q, want a cluster that begins to start but never becomes ready", out)
	}
}

func TestSignal_InterruptsABlockedStartup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--join", "127.0.0.1:8344", "--allow-no-auth")
		seeds := make(chan struct{}) // blocks the launch, like unreachable seed nodes
		defer close(seeds)
		w.Launch = func(vegadb.Config) (Node, error) {
			<-seeds
			return nil, errBoom
		}
		done := w.start()
		w.signals <- syscall.SIGHUP // there is nothing to reload yet
		synctest.Wait()
		select {
		case code := <-done:
			t.Fatalf("the server exited with code %d on SIGHUP, want it to keep waiting", code)
		default:
		}
		w.signals <- syscall.SIGINT
		if code := <-done; code != 0 || !strings.Contains(w.err.String(), "stopped during startup") {
			t.Errorf("after SIGINT, exit code = %d, want 0 and a log message about the interrupted "+
				"startup; stderr: %s", code, w.err.String())
		}
	})
}

func TestShutdown_CommandStopsTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv()
		w.node.loaded <- nil
		done := w.start()
		synctest.Wait()
		for range 3 {
			w.node.cfg.OnShutdown() // must not block when called repeatedly
		}
		if code := <-done; code != 0 {
			t.Errorf("after SHUTDOWN, exit code = %d, want 0; stderr: %s", code, w.err.String())
		}
	})
}

func TestSignals_SecondSignalExitsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv()
		never := make(chan struct{})
		defer close(never)
		w.node.close = func() error { <-never; return nil }
		w.node.loaded <- nil
		done := w.start()
		w.signals <- syscall.SIGTERM
		synctest.Wait()
		w.signals <- syscall.SIGTERM // a duplicate of the first signal
		time.Sleep(commandline.DuplicateSignalWindow)
		w.signals <- syscall.SIGHUP // does not count as a second signal
		synctest.Wait()
		select {
		case code := <-done:
			t.Fatalf("the server exited with code %d before the second signal; stderr: %s", code, w.err.String())
		default:
		}
		w.signals <- syscall.SIGINT
		if code := <-done; code != 1 || !strings.Contains(w.err.String(), "second signal") {
			t.Errorf("exit code = %d, want 1 and an error about the second signal; stderr: %s", code, w.err.String())
		}
	})
}

// The expected 8 seconds are the 3-second shutdown-timeout plus the 5 extra seconds that
// commandline.Stop allows.
func TestStop_TimesOutIfTheNodeHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--shutdown-timeout=3s")
		never := make(chan struct{})
		defer close(never)
		w.node.close = func() error { <-never; return nil }
		w.node.loaded <- nil
		done := w.start()
		began := time.Now()
		w.signals <- syscall.SIGTERM
		if code := <-done; code != 1 || !strings.Contains(w.err.String(), "did not finish within 8s") {
			t.Errorf("exit code = %d, want 1 and a timeout error; stderr: %s", code, w.err.String())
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
		"bad setting":     {[]string{"--partitions=-1"}, nil, "--partitions"},
		"swapped letters": {[]string{"--prot", "1"}, nil, `did you mean "--port"?`},
		"unknown flag":    {[]string{"--fsink=always"}, nil, `did you mean "--fsync"?`},
		"unknown command": {[]string{"chek"}, nil, `unknown command "chek"`},
		"variable":        {nil, func(w *testEnv) { w.Environ = []string{"VEGA_FSYNCH=always"} }, "VEGA_FSYNC"},
		"missing file":    {[]string{"--config=nowhere.toml"}, nil, "nowhere.toml"},
		"router alone":    {[]string{"--router"}, nil, "--router requires --dev"},
		"router with a password": {
			[]string{"--dev", "3", "--router", "--requirepass", "a-long-password"}, nil, "run vega-router separately",
		},
		"launch fails": {nil, func(w *testEnv) {
			w.Launch = func(vegadb.Config) (Node, error) { return nil, fmt.Errorf("two\nlines: %w", errBoom) }
		}, "two; lines: boom"},
		"load fails":       {nil, func(w *testEnv) { w.node.loaded <- errBoom }, "boom"},
		"version argument": {[]string{"version", "x"}, nil, `"x"`},
		"config argument":  {[]string{"config", "x"}, nil, `"x"`},
		"config flag":      {[]string{"config", "--memory=1g"}, nil, "unknown flag --memory"},
		"empty password":   {[]string{"hash-password"}, nil, "empty"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestEnv(tc.args...)
			if tc.set != nil {
				tc.set(w)
			}
			if code := Run(&w.Env); code != 1 {
				t.Errorf("Run() = %d, want 1", code)
			}
			wantOneLine(t, w, tc.want)
		})
	}
}

func TestSighup_ReloadsWithoutStoppingTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv()
		fail := true
		w.node.reload = func() error {
			if fail {
				return errBoom
			}
			return nil
		}
		w.node.loaded <- nil
		done := w.start()
		w.signals <- syscall.SIGHUP
		synctest.Wait()
		if !strings.Contains(w.err.String(), "level=ERROR") || !strings.Contains(w.err.String(), "boom") {
			t.Errorf("the failed reload was not logged as an error: %s", w.err.String())
		}
		fail = false
		w.signals <- syscall.SIGHUP
		synctest.Wait()
		if !strings.Contains(w.err.String(), "reloaded the files") || len(w.node.reloads) != 2 {
			t.Errorf("got %d reloads, want 2 with the second logged as a success; stderr: %s",
				len(w.node.reloads), w.err.String())
		}
		select {
		case code := <-done:
			t.Fatalf("the server exited with code %d on SIGHUP, want it to keep running", code)
		default:
		}
		w.signals <- syscall.SIGTERM
		<-done
	})
}

func TestFatalError_ExitsAndPrintsTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv()
		w.node.loaded <- nil
		done := w.start()
		synctest.Wait()
		w.node.cfg.OnFatal(fmt.Errorf("fsync log/1: %w", errBoom))
		if code := <-w.exits; code != 1 || !strings.Contains(w.err.String(), "fsync log/1: boom") {
			t.Errorf("exit code = %d, want 1 and the cause of the failure; stderr: %s", code, w.err.String())
		}
		w.signals <- syscall.SIGTERM
		<-done
	})
}

func TestLogLevel_FollowsConfigSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--log-level=error")
		w.node.loaded <- nil
		done := w.start()
		synctest.Wait()
		w.node.cfg.Logger.Info("hidden")
		now := config.Default()
		now.LogLevel = "debug"
		if err := w.node.cfg.OnSettings(nil, &now); err != nil {
			t.Fatal(err)
		}
		w.node.cfg.Logger.Debug("shown")
		if text := w.err.String(); strings.Contains(text, "hidden") || !strings.Contains(text, "shown") {
			t.Errorf("log = %q, want only the message written after the level was lowered", text)
		}
		w.signals <- syscall.SIGTERM
		<-done
	})
}

func TestBanner_ShowsAddressesAndDurability(t *testing.T) {
	for name, tc := range map[string]struct {
		// change modifies the default settings. The banner must then contain every string in want,
		// and none of those in not.
		change func(*config.Server)
		want   []string
		not    []string
	}{
		"default": {func(*config.Server) {}, []string{
			"127.0.0.1:8342", "native protocol and RESP", "http://127.0.0.1:8343", "./vega-data",
			"are acknowledged (fsync always)",
			"vega-client set greeting hello\n", "redis-cli -p 8342 get greeting\n",
		}, []string{"users", "TLS"}},
		"in memory": {func(c *config.Server) { c.InMemory, c.AdminAddr = true, "" },
			[]string{"when the server exits"}, []string{"vega-data", "fsync", "http"}},
		"guarded":       {func(c *config.Server) { c.UsersFile, c.TLSCert = "u.acl", "c" }, []string{"users    ops", "over TLS", "Ctrl-C"}, []string{"redis-cli"}},
		"alone":         {func(*config.Server) {}, []string{"peers    127.0.0.1:8344; other nodes join with --join 127.0.0.1:8344\n", "with 1 key in 64 partitions"}, []string{"cluster status"}},
		"with a secret": {func(c *config.Server) { c.ClusterSecretFile = "the.secret" }, []string{"other nodes join with --join 127.0.0.1:8344 and a copy of the.secret\n"}, nil},
		"member": {func(c *config.Server) { c.Join = "10.0.0.1:8344" }, []string{
			"peers    127.0.0.1:8344, joining the cluster at 10.0.0.1:8344\n",
			"db1 is one of 4 nodes in the cluster.", "once 2 of the 3 replicas of its partition have it",
			"vega-client cluster status\n", "redis-cli -p 8342 get greeting\n",
		}, []string{"other nodes join"}},
		"open": {func(c *config.Server) { c.AllowNoAuth, c.Fsync = true, "everysec" },
			[]string{"allow-no-auth", "lose the last second"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			c := config.Default()
			tc.change(&c)
			node := newFakeNode()
			node.cfg.Settings = c
			node.cluster = &stats.Cluster{Replicas: 3, Members: make([]stats.Member, 1)}
			if name == "member" {
				// The second of the four members has the fake node's ID.
				node.cluster.Members = []stats.Member{{}, {ID: "0b7d", Name: "db1"}, {}, {}}
			}
			var b strings.Builder
			writeBanner(&b, c, node)
			writeReady(&b, c, node, 1234*time.Microsecond)
			for _, want := range tc.want {
				if !strings.Contains(b.String(), want) {
					t.Errorf("the banner does not contain %q:\n%s", want, b.String())
				}
			}
			for _, not := range tc.not {
				if strings.Contains(b.String(), not) {
					t.Errorf("the banner unexpectedly contains %q:\n%s", not, b.String())
				}
			}
			if lines := strings.Count(b.String(), "\n"); lines > 11 {
				t.Errorf("the banner has %d lines, want at most 11:\n%s", lines, b.String())
			}
		})
	}
}

func TestJSONLogs_AreTheOnlyOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv("--log-format=json")
		w.node.loaded <- nil
		done := w.start()
		synctest.Wait()
		w.signals <- syscall.SIGTERM
		<-done
		if w.out.String() != "" {
			t.Errorf("stdout = %q, want no output", w.out.String())
		}
		for _, line := range strings.Split(strings.TrimSpace(w.err.String()), "\n") {
			if !strings.HasPrefix(line, "{") {
				t.Errorf("stderr contains a line that is not JSON: %s", line)
			}
		}
	})
}

func TestLoading_ShowsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestEnv()
		// On a terminal, a progress bar is drawn (1 of 4 bytes here) and is erased once loading has
		// finished.
		w.StderrIsTerminal = true
		w.node.progress = func() (int64, int64) { return 1, 4 }
		done := w.start()
		time.Sleep(3 * terminalInterval)
		synctest.Wait()
		if !strings.Contains(w.err.String(), "\rloading snapshots [########......................]  25 %") {
			t.Errorf("terminal output = %q, want a progress bar at 25 percent", w.err.String())
		}
		w.node.loaded <- nil
		synctest.Wait()
		if !strings.HasSuffix(w.err.String(), " \r") {
			t.Errorf("terminal output = %q, want the progress line erased after loading", w.err.String())
		}
		w.signals <- syscall.SIGTERM
		<-done
	})
	synctest.Test(t, func(t *testing.T) {
		var b strings.Builder
		// Otherwise, progress is logged. A total of 0 is unknown, so that message has no
		// percentage.
		p := newProgressLine(&b, false, slog.New(slog.NewTextHandler(&b, nil)))
		p.show("snapshots", 1, 4)
		p.show("log", 5, 0)
		p.end()
		p.end()
		if text := b.String(); strings.Contains(text, "\r") || !strings.Contains(text, "what=snapshots percent=25") || !strings.Contains(text, "what=log\n") {
			t.Errorf("non-terminal output = %q, want plain log messages", text)
		}
	})
}
