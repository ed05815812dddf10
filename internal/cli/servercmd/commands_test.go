package servercmd

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb"
)

// These tests cover the subcommands that do not start a node (help, config, version and
// hash-password), and check that the example files in the packaging directory are valid.
//
// newTestEnv(args...) returns a fake process environment with those arguments. Its files map
// supplies configuration files, and out and err capture the output. Run executes vega-server in
// that environment and returns its exit code. loadSettings(flags, environment, readFile) resolves
// the settings as the server would at startup.

var update = flag.Bool("update", false, "rewrite the golden files")

func TestHelp_FitsInOneHundredColumns(t *testing.T) {
	for _, command := range []string{
		"", "certs", "check", "config", "hash-password", "health", "licenses", "recover", "repair", "version",
	} {
		w := newTestEnv(strings.Fields(command + " --help")...)
		if code := Run(&w.Env); code != 0 {
			t.Fatalf("%s --help exited with %d, want 0; stderr: %s", command, code, w.err.String())
		}
		for line := range strings.SplitSeq(w.out.String(), "\n") {
			if utf8.RuneCountInString(line) > 100 || strings.Contains(line, "[=true|false]") {
				t.Errorf("%s --help: line is wider than 100 columns or shows [=true|false]: %s", command, line)
			}
		}
	}
}

func TestHelp_NamesCommandsExamplesAndEverySetting(t *testing.T) {
	for name, args := range map[string][]string{"help": {"--help"}, "help-repair": {"repair", "--help"}} {
		w := newTestEnv(args...)
		if code := Run(&w.Env); code != 0 || w.err.String() != "" {
			t.Fatalf("Run(%q) = %d, want 0 and no errors; stderr: %s", args, code, w.err.String())
		}
		path := filepath.Join("testdata", name+".golden")
		if *update {
			if err := os.WriteFile(path, []byte(w.out.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if w.out.String() != string(want) {
			t.Errorf("%s is out of date: run go test ./internal/cli/servercmd -update\n%s", path, w.out.String())
		}
	}
}

// One of the four Redis settings, daemonize, cannot be converted. The command must exit with code 1
// but still write the other settings and the users file. A second run must not overwrite that file.
func TestConfig_FromWritesSettingsUsersAndAReport(t *testing.T) {
	users := filepath.Join(t.TempDir(), "users.acl")
	convert := func() (*testEnv, int) {
		w := newTestEnv("config", "--from", "redis.conf", "--users-file", users)
		// save '' disables persistence, which causes a warning and sets in-memory. The removal of
		// FLUSHALL becomes a setting, and the renaming of KEYS a rule in the users file.
		w.files["redis.conf"] = "maxmemory 1gb\nrename-command FLUSHALL ''\nsave ''\ndaemonize yes\n" +
			"rename-command KEYS hidden\n"
		return w, Run(&w.Env)
	}
	w, code := convert()
	for _, want := range []string{
		"redis.conf:1: maxmemory: taken: memory-limit = 1GiB\n", "warning: durability is off", "1 of 5 lines could not",
	} {
		if code != 1 || !strings.Contains(w.err.String(), want) {
			t.Errorf("Run() = %d, want 1 and %q in stderr:\n%s", code, want, w.err.String())
		}
	}
	c, err := loadSettings([]string{"--config=x"}, nil, func(string) ([]byte, error) {
		return []byte(w.out.String()), nil
	})
	if err != nil || c.MemoryLimit != 1<<30 || !c.InMemory || c.UsersFile != users {
		t.Errorf("Load() of the converted file returned %v and %+v, want 1 GiB, in-memory and the users file", err, c)
	}
	if c.DisabledCommands != "flushall" {
		t.Errorf("the converted file disables %q, want flushall", c.DisabledCommands)
	}
	if text, err := os.ReadFile(users); err != nil || !strings.Contains(string(text), "-keys") {
		t.Errorf("reading the users file returned %q, %v, want the rule -keys", text, err)
	}
	if w, code := convert(); code != 1 || w.out.String() != "" || !strings.Contains(w.err.String(), "already exists") {
		t.Errorf("converting again: Run() = %d, want 1 and an error that the users file exists; stderr: %s",
			code, w.err.String())
	}
}

func TestConfig_OutputRoundTrips(t *testing.T) {
	w := newTestEnv("config", "--config=f", "--fsync=never")
	w.files["f"] = "partitions = 8\n"
	w.Environ = []string{"VEGA_MEMORY_LIMIT=1GiB"}
	if code := Run(&w.Env); code != 0 {
		t.Fatalf("Run(config) = %d, want 0; stderr: %s", code, w.err.String())
	}
	text := w.out.String()
	for _, want := range []string{"# flag", "# file", "# environment", "# default"} {
		if !strings.Contains(text, want) {
			t.Errorf("the output of config does not contain %q:\n%s", want, text)
		}
	}
	c, err := loadSettings([]string{"--config=x"}, nil, func(string) ([]byte, error) { return []byte(text), nil })
	if err != nil || c.Partitions != 8 || c.Fsync != "never" || c.MemoryLimit != 1<<30 {
		t.Errorf("Load() of the printed settings returned %v and %+v, want 8 partitions, fsync never and 1 GiB", err, c)
	}
}

func TestVersion_IsPrinted(t *testing.T) {
	w := newTestEnv("version")
	if code := Run(&w.Env); code != 0 ||
		!strings.HasPrefix(w.out.String(), "vega-server "+vegadb.Build()+" (cluster version ") {
		t.Errorf("Run() = %d with output %q, want 0 and the version", code, w.out.String())
	}
}

func TestExamples_ConfigurationLoads(t *testing.T) {
	c, err := loadSettings([]string{"--config", filepath.Join("..", "..", "..", "packaging", "vega-server.toml")},
		nil, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	if c.DataDir != "/var/lib/vegadb" {
		t.Errorf("data-dir = %s, want /var/lib/vegadb", c.DataDir)
	}
}

// Every variable in the systemd drop-in must be a known setting, and together they must form a
// valid configuration for a cluster node.
func TestExamples_DropInForAClusterIsAccepted(t *testing.T) {
	data, err := os.ReadFile(filepath.Join("..", "..", "..", "packaging", "vega-server-cluster.conf"))
	if err != nil {
		t.Fatal(err)
	}
	var environ []string
	for line := range strings.Lines(string(data)) {
		if variable, ok := strings.CutPrefix(strings.TrimSpace(line), "Environment="); ok {
			environ = append(environ, variable)
		}
	}
	c, err := loadSettings([]string{"--data-dir", "/var/lib/vegadb"}, environ, os.ReadFile)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
	if c.Join == "" || c.PeerTLSCA == "" || c.UsersFile == "" {
		t.Errorf("the %d variables produce %+v, want join, peer-tls-ca and users-file to be set", len(environ), c)
	}
}
