package commandline

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
)

// run executes a test program that has the server's settings, and returns its exit code, standard
// output and standard error. The root command only passes the effective settings to runRoot. The
// only file that the program can read is f.toml, which sets partitions to 8.
func run(args, environ []string, runRoot func(config.Server) error) (code int, out, errOut string) {
	var stdout, stderr bytes.Buffer
	p := &Program[config.Server]{
		Table: config.ServerTable(), Short: "a test", Help: Help{Usage: "USAGE\n", Examples: "EXAMPLES\n", Flags: "  --more n\n"},
		Process: Process{Environ: environ, Stdout: &stdout, Stderr: &stderr,
			ReadFile: func(path string) ([]byte, error) {
				if path != "f.toml" {
					return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
				}
				return []byte("partitions = 8\n"), nil
			}},
	}
	root := p.Root(func(_ *cobra.Command, c config.Server) error { return runRoot(c) })
	root.AddCommand(p.Config("LONG", "EXAMPLE"), p.Version(""))
	code = p.Execute(root, args)
	return code, stdout.String(), stderr.String()
}

func TestProgram_RunsWithTheSettingsInEffect(t *testing.T) {
	var got config.Server
	code, _, errOut := run([]string{"--config=f.toml", "--addr=127.0.0.1:7"}, []string{"VEGA_LOG_LEVEL=debug"},
		func(c config.Server) error {
			got = c
			return nil
		})
	if code != 0 || errOut != "" || got.Partitions != 8 || got.Addr != "127.0.0.1:7" || got.LogLevel != "debug" {
		t.Errorf("run() = %d with stderr %q and settings %+v, want 0, no errors, and the values from the "+
			"file, flag and environment", code, errOut, got)
	}
}

func TestProgram_ErrorsAreOneLineAndExitCode1(t *testing.T) {
	for name, tc := range map[string]struct {
		args []string
		err  error
		want string
	}{
		"flag":                 {[]string{"--partitons=3"}, nil, `did you mean "--partitions"?`},
		"subcommand's setting": {[]string{"config", "--partitons=3"}, nil, `did you mean "--partitions"?`},
		"subcommand's flag":    {[]string{"version", "--hepl"}, nil, `unknown flag --hepl (did you mean "--help"?)`},
		"subcommand without settings": {[]string{"version", "--data-dir=x"}, nil,
			"unknown flag --data-dir (usage: vega-server version [flags])"},
		"command":  {[]string{"confg"}, nil, `unknown command "confg" (did you mean "config"?)`},
		"argument": {[]string{"version", "x"}, nil, `unexpected argument "x": version takes no arguments`},
		"setting":  {[]string{"--partitions=-1"}, nil, "partitions"},
		"file":     {[]string{"config", "--config=nowhere"}, nil, "nowhere"},
		"failure":  {nil, errors.New("two\r\nlines"), "two; lines"},
	} {
		code, out, errOut := run(tc.args, nil, func(config.Server) error { return tc.err })
		if code != 1 || out != "" || strings.Count(errOut, "\n") != 1 ||
			!strings.HasPrefix(errOut, "vega-server: ") || !strings.Contains(errOut, tc.want) {
			t.Errorf("%s: run() = %d with stdout %q and stderr %q, want 1 and a one-line error containing %q",
				name, code, out, errOut, tc.want)
		}
	}
}

func TestHelp_ListsUsageCommandsAndSettingsInOrder(t *testing.T) {
	_, out, _ := run([]string{"--help"}, nil, nil)
	offset := 0
	for _, want := range []string{
		"USAGE\n\nThe settings that matter most:\n", "--addr ", "--memory-limit ",
		"\nCommands:\n", "  config [settings]", "  version ", "\nExamples:\nEXAMPLES\n",
		"--config file", "--more n", "--help ", "--unix-socket ",
	} {
		i := strings.Index(out[offset:], want)
		if i < 0 {
			t.Fatalf("%q is missing or out of order in the help output:\n%s", want, out)
		}
		offset += i
	}
	if _, out, _ = run([]string{"config", "--help"}, nil, nil); !strings.Contains(out, "LONG") || !strings.Contains(out, "EXAMPLE") {
		t.Errorf("config --help printed %s, want the long description and the example", out)
	}
}

func TestProgram_PrintsItsConfigAndVersion(t *testing.T) {
	code, out, _ := run([]string{"config", "--config=f.toml"}, nil, nil)
	if code != 0 || !strings.Contains(out, "partitions = 8") || !strings.Contains(out, "# file") {
		t.Errorf("config exited with %d and printed %s, want 0 and partitions = 8 attributed to the file", code, out)
	}
	code, out, _ = run([]string{"config", "--maxclients=77"}, nil, nil)
	if code != 0 || !strings.Contains(out, "max-connections = 77") {
		t.Errorf("config --maxclients=77 exited with %d and printed %s, want 0 and max-connections = 77", code, out)
	}
	if code, out, _ := run([]string{"version"}, nil, nil); code != 0 || !strings.HasPrefix(out, "vega-server ") || strings.Count(out, "\n") != 1 {
		t.Errorf("version exited with %d and printed %q, want 0 and one line that starts with vega-server", code, out)
	}
}

func TestProgram_VersionFlagPrintsOneLineAndRunsNothing(t *testing.T) {
	want := "vega-server " + version.Build() + "\n"
	for _, args := range []string{
		"--version", "-v", "--version=true", "--config=nowhere --version", "--version config",
		"--partitions 3 -v config", "-v some words",
	} {
		code, out, errOut := run(strings.Fields(args), nil, func(config.Server) error { return errors.New("ran") })
		if code != 0 || out != want || errOut != "" {
			t.Errorf("run(%s) = %d with stdout %q and stderr %q, want 0 and only %q", args, code, out, errOut, want)
		}
	}
}

// newTestStop returns a Stop with a 3-second timeout, the buffer that it logs to, and its signal
// channel.
func newTestStop() (s *Stop, log *bytes.Buffer, signals chan os.Signal) {
	log = &bytes.Buffer{}
	signals = make(chan os.Signal)
	logger := slog.New(slog.NewTextHandler(log, nil))
	return &Stop{Timeout: 3 * time.Second, Signals: signals, Logger: logger, SignalNote: "AT ONCE",
		TimeoutNote: "; GIVEN UP"}, log, signals
}

func TestProgram_StopAllowsTheFullTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log, _ := newTestStop()
		err := s.Run("a reason", func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		})
		if err != nil || !strings.Contains(log.String(), `because="a reason" timeout=3s`) || !strings.Contains(log.String(), "msg=stopped") {
			t.Errorf("Run() returned %v and logged %s, want a clean stop with its reason and timeout", err, log)
		}
		if err := s.Run("", func(context.Context) error { return errors.New("boom") }); err == nil || err.Error() != "stopped, but not cleanly: boom" {
			t.Errorf("Run() with a failing close = %v, want an error that reports an unclean stop", err)
		}
	})
}

// If the close function hangs, Run must give up after 8 seconds (the 3-second timeout plus
// closeAllowance), or earlier if a second signal arrives.
func TestProgram_StopGivesUpAfterItsTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, signals := newTestStop()
		never := make(chan struct{})
		defer close(never)
		hang := func(context.Context) error { <-never; return nil }
		start := time.Now()
		if err := s.Run("", hang); err == nil ||
			err.Error() != "shutdown did not finish within 8s; exiting anyway; GIVEN UP" ||
			time.Since(start) != 8*time.Second {
			t.Errorf("Run() returned after %v with %v, want a timeout error after 8s", time.Since(start), err)
		}
		// Run again, and cut this shutdown short with signals. Only the final SIGINT counts.
		done := make(chan error, 1)
		go func() { done <- s.Run("", hang) }()
		synctest.Wait()
		signals <- syscall.SIGTERM // a duplicate of the first signal
		time.Sleep(DuplicateSignalWindow)
		signals <- syscall.SIGHUP // does not count as a second signal
		synctest.Wait()
		select {
		case err := <-done:
			t.Fatalf("Run() returned %v before the second signal, want it to keep waiting", err)
		default:
		}
		signals <- syscall.SIGINT
		if err := <-done; err == nil || err.Error() != "exiting immediately after a second signal; AT ONCE" {
			t.Errorf("Run() = %v, want the error for a second signal", err)
		}
	})
}

func TestProgram_ReloadIsLogged(t *testing.T) {
	_, log, _ := newTestStop()
	logger := slog.New(slog.NewTextHandler(log, nil))
	Reload(logger, func() error { return nil })
	Reload(logger, func() error { return errors.New("line 3:\nnonsense") })
	for _, want := range []string{"reloaded the files", `error="line 3:; nonsense"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log does not contain %s:\n%s", want, log)
		}
	}
}

func TestLog_HasTheConfiguredFormatAndLevel(t *testing.T) {
	for format, want := range map[string]string{"text": "level=WARN msg=b", "json": `"msg":"b"`} {
		var out bytes.Buffer
		logger, level := NewLogger(&out, &config.Server{LogFormat: format, LogLevel: "warn"})
		// "a" is below the configured level and is dropped. "c" is logged because the level has
		// been lowered by then.
		logger.Info("a")
		logger.Warn("b")
		level.Set(slog.LevelInfo)
		logger.Info("c")
		if text := out.String(); strings.Contains(text, "a\n") || !strings.Contains(text, want) || strings.Count(text, "\n") != 2 {
			t.Errorf("the %s logger wrote %q, want two lines (b and c, but not a), containing %q", format, text, want)
		}
	}
}
