package config

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// fakeFiles returns a substitute for os.ReadFile that serves content, which maps paths to file
// contents.
func fakeFiles(content map[string]string) func(string) ([]byte, error) {
	return func(path string) ([]byte, error) {
		if text, ok := content[path]; ok {
			return []byte(text), nil
		}
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
}

// loadSettings parses a command line and resolves the settings in the same way as the real
// binaries.
func loadSettings[T any](table *Table[T], args, env []string, readFile func(string) ([]byte, error)) (c T, err error) {
	flags := pflag.NewFlagSet(table.Program, pflag.ContinueOnError)
	table.AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		return c, table.FlagError(err)
	}
	c, _, err = table.Resolve(flags, env, readFile)
	return c, err
}

func TestLoad_FlagsOverrideEnvironmentOverridesFileOverridesDefault(t *testing.T) {
	const file = "partitions = 8\nlog-level = \"debug\"\nmax-connections = 7\n"
	for _, tc := range []struct {
		name      string
		args, env []string
		want      int
	}{
		// want is the resulting value of partitions. It identifies the source that won: 8 is from
		// the file, 16 from the environment and 32 from a flag.
		{"default", nil, nil, 0},
		{"file", []string{"--config", "f"}, nil, 8},
		{"file named by the environment", nil, []string{"VEGA_CONFIG=f"}, 8},
		{"environment over default", nil, []string{"VEGA_PARTITIONS=16"}, 16},
		{"environment over file", []string{"--config=f"}, []string{"VEGA_PARTITIONS=16"}, 16},
		{"flag over default", []string{"--partitions=32"}, nil, 32},
		{"flag over environment", []string{"--partitions=32"}, []string{"VEGA_PARTITIONS=16"}, 32},
		{"flag over file", []string{"--partitions=32", "--config=f"}, nil, 32},
		{"flag over both", []string{"--partitions", "32", "--config=f"}, []string{"VEGA_PARTITIONS=16"}, 32},
		{"flag at its default still wins", []string{"--partitions=0", "--config=f"}, []string{"VEGA_PARTITIONS=16"}, 0},
		{"config flag over config variable", []string{"--config", "f"}, []string{"VEGA_CONFIG=missing"}, 8},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, err := loadSettings(ServerTable(), tc.args, tc.env, fakeFiles(map[string]string{"f": file}))
			if err != nil {
				t.Fatal(err)
			}
			if c.Partitions != tc.want {
				t.Errorf("partitions = %d, want %d", c.Partitions, tc.want)
			}
			// Overriding one setting must not discard the file's other settings.
			if usesFile := slices.ContainsFunc(append(tc.args, tc.env...), func(s string) bool {
				return strings.Contains(s, "config") || strings.Contains(s, "CONFIG")
			}); usesFile && (c.LogLevel != "debug" || c.MaxConnections != 7) {
				t.Errorf("loadSettings() = %+v, want log-level and max-connections from the file", c)
			}
		})
	}
}

// requiredWith lists, for each setting, the other settings that must be set for its example to be
// valid. Each list alternates between names and values.
var requiredWith = map[string][]string{
	"tls-cert":            {"tls-key", "k"},
	"tls-key":             {"tls-cert", "c"},
	"tls-addr":            {"tls-cert", "c", "tls-key", "k"},
	"tls-optional":        {"tls-cert", "c", "tls-key", "k"},
	"admin-tls":           {"tls-cert", "c", "tls-key", "k"},
	"tls-client-ca":       {"tls-cert", "c", "tls-key", "k"},
	"output-limit":        {"max-value-bytes", "1MiB"},
	"peer-addr":           {"cluster-secret-file", "s"},
	"join":                {"cluster-secret-file", "s"},
	"advertise-peer-addr": {"cluster-secret-file", "s"},
	"peer-tls-cert":       {"peer-tls-key", "k", "peer-tls-ca", "a"},
	"peer-tls-key":        {"peer-tls-cert", "c", "peer-tls-ca", "a"},
	"peer-tls-ca":         {"peer-tls-cert", "c", "peer-tls-key", "k"},
}

// The test sets each setting to its example value by flag, by environment variable and by file. All
// three must produce the same result.
func TestLoad_EverySettingRoundTripsThroughFlagEnvironmentAndFile(t *testing.T) {
	for _, s := range Settings() {
		want := Default()
		var args, env []string
		var file strings.Builder
		line := func(name, text string) { file.WriteString(name + " = " + `"` + text + `"` + "\n") }
		for i := 0; i+1 < len(requiredWith[s.Name]); i += 2 {
			name := requiredWith[s.Name][i]
			text := requiredWith[s.Name][i+1]
			args = append(args, "--"+name+"="+text)
			env = append(env, ServerTable().envVar(Lookup(name).Name)+"="+text)
			line(name, text)
			if err := Lookup(name).Set(&want, text); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Set(&want, s.Example); err != nil {
			t.Fatal(err)
		}
		line(s.Name, s.Get(&want)) // the canonical form must be accepted too
		for source, load := range map[string]func() (Server, error){
			"flag": func() (Server, error) {
				return loadSettings(ServerTable(), append(args, "--"+s.Name, s.Example), nil, fakeFiles(nil))
			},
			"env": func() (Server, error) {
				return loadSettings(ServerTable(), nil, append(env, ServerTable().envVar(s.Name)+"="+s.Example),
					fakeFiles(nil))
			},
			"file": func() (Server, error) {
				return loadSettings(ServerTable(), []string{"--config=f"}, nil,
					fakeFiles(map[string]string{"f": file.String()}))
			},
		} {
			// A boolean flag does not take its value as a separate argument.
			if s.Type() == "bool" && source == "flag" {
				load = func() (Server, error) {
					return loadSettings(ServerTable(), append(args, "--"+s.Name), nil, fakeFiles(nil))
				}
			}
			got, err := load()
			if err != nil {
				t.Errorf("setting %s by %s failed: %v", s.Name, source, err)
			} else if got != want {
				t.Errorf("setting %s by %s:\n got %+v\nwant %+v", s.Name, source, got, want)
			}
		}
	}
}

func TestLoad_FileTakesBareNumbersAndBooleans(t *testing.T) {
	c, err := loadSettings(ServerTable(), []string{"--config=f"}, nil, fakeFiles(map[string]string{
		"f": "in-memory = true\nmemory-limit = 1073741824\nidle-timeout = 90\ntls-min-version = 1.2\n",
	}))
	if err != nil {
		t.Fatal(err)
	}
	if !c.InMemory || c.MemoryLimit != 1<<30 || c.IdleTimeout.Seconds() != 90 || c.TLSMinVersion != "1.2" {
		t.Errorf("loadSettings() = %+v, want in-memory, 1 GiB, an idle timeout of 90 s and TLS 1.2", c)
	}
}

func TestLoad_ErrorsAreOneLineAndNameTheMistake(t *testing.T) {
	for _, tc := range []struct {
		name string
		args []string
		env  []string
		file string
		want []string
	}{
		{name: "unknown flag", args: []string{"--memroy-limit=1g"}, want: []string{"--memroy-limit", `did you mean "--memory-limit"?`}},
		{name: "unknown flag, no similar name",
			args: []string{"--zzzzzzzz=1"}, want: []string{"--zzzzzzzz (see --help)"}},
		{name: "typo in a flag that is not a setting",
			args: []string{"--bnid=*"}, want: []string{`did you mean "--bind"?`}},
		{name: "unknown shorthand", args: []string{"-x"}, want: []string{"-x"}},
		{name: "flag without value", args: []string{"--addr"}, want: []string{"--addr needs a value"}},
		{name: "bad flag value", args: []string{"--fsync=sometimes"}, want: []string{"--fsync", "sometimes", "always, everysec, never"}},
		{name: "bad size", args: []string{"--memory-limit=lots"}, want: []string{"--memory-limit", "lots", "64MiB"}},
		{name: "negative size", args: []string{"--memory-limit=-1"}, want: []string{"--memory-limit"}},
		{name: "size out of range", args: []string{"--max-value-bytes=1TiB"}, want: []string{"--max-value-bytes", "1TiB", "512MiB"}},
		{name: "bad duration", args: []string{"--idle-timeout=soon"}, want: []string{"--idle-timeout", "soon", "30s"}},
		{name: "number out of range", args: []string{"--partitions=-1"}, want: []string{"--partitions", "0 to 4096"}},
		{name: "not a number", args: []string{"--partitions=many"}, want: []string{"--partitions", "many"}},
		{name: "bad boolean", args: []string{"--in-memory=perhaps"}, want: []string{"--in-memory", "perhaps"}},
		{name: "bad environment value", env: []string{"VEGA_PARTITIONS=x"}, want: []string{"VEGA_PARTITIONS", `"x"`}},
		{name: "unknown variable", env: []string{"VEGA_MEMORYLIMIT=1g"}, want: []string{"VEGA_MEMORYLIMIT", "VEGA_MEMORY_LIMIT"}},
		{name: "Redis setting", args: []string{"--appendonly=yes"}, want: []string{`did you mean "--fsync"?`}},
		{name: "nearly Redis's name", args: []string{"--max-memory=1gb"}, want: []string{`did you mean "--memory-limit"?`}},
		// This resembles in-memory, but that setting turns off durability and is suggested only for
		// a single typo.
		{name: "no risky hint", args: []string{"--min-memory2=1gb"}, want: []string{`did you mean "--memory-limit"?`}},
		{name: "Redis setting", args: []string{"--appendonly=x"}, want: []string{`did you mean "--fsync"?`}},
		{name: "a risky setting with one typo", args: []string{"--inmemory"}, want: []string{`did you mean "--in-memory"?`}},
		{name: "Redis's name in a file", file: "maxmemory = 1", want: []string{`did you mean "memory-limit"?`}},
		{name: "Redis's name in a variable", env: []string{"VEGA_MAXMEMORY=1"},
			want: []string{`did you mean "VEGA_MEMORY_LIMIT"?`}},
		{name: "unknown key", file: "memory_limit = 1", want: []string{"f: ", `"memory_limit"`, `did you mean "memory-limit"?`}},
		{name: "bad value in file", file: "partitions = \"x\"", want: []string{"f: ", "partitions", `"x"`}},
		{name: "table in file", file: "[addr]\nx = 1", want: []string{"f: ", "addr", "table"}},
		{name: "list in file", file: "addr = [\"a\"]", want: []string{"f: ", "addr", "list"}},
		{name: "syntax", file: "partitions = 8\naddr = ", want: []string{"f: line 2"}},
		{name: "duplicate key", file: "partitions = 8\npartitions = 9", want: []string{"f: line 2", "partitions"}},
		{name: "huge file", file: strings.Repeat("#\n", maxFileBytes), want: []string{"f: ", "too large"}},
		{name: "missing file", args: []string{"--config=missing"}, want: []string{"configuration file", "missing"}},
		{name: "control characters", args: []string{"--data-dir=a\nb"}, want: []string{"--data-dir", "control"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			// A case's file is loaded under the name "f", which is why its errors contain "f: ".
			args := tc.args
			if tc.file != "" {
				args = append(args, "--config=f")
			}
			_, err := loadSettings(ServerTable(), args, tc.env, fakeFiles(map[string]string{"f": tc.file}))
			if err == nil {
				t.Fatal("loadSettings succeeded, want an error")
			}
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("error = %q, want a single line", err)
			}
			for _, w := range tc.want {
				if !strings.Contains(err.Error(), w) {
					t.Errorf("error = %q, want it to contain %q", err, w)
				}
			}
		})
	}
}

func TestLoad_MissingFileWrapsErrNotExist(t *testing.T) {
	if _, err := loadSettings(ServerTable(), []string{"--config=missing"}, nil,
		fakeFiles(nil)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error = %v, want it to wrap fs.ErrNotExist", err)
	}
}

// An unknown VEGA_ variable is normally an error. The variables here are exceptions, because they
// belong to vega-client or are set by Kubernetes.
func TestLoad_IgnoresOtherProgramsVariables(t *testing.T) {
	c, err := loadSettings(ServerTable(), nil, []string{
		"VEGA_ADDR=a:8342,b:8342", "VEGA_USER=u", "VEGA_PASSWORD=x", "VEGA_PASSWORD_FILE=p", "VEGA_TLS_CA=ca.crt", "VEGA_CONTEXT=shop", "VEGA_SERVICE_HOST=10.0.0.1", "VEGA_SERVICE_PORT=8342", "VEGA_PORT=tcp://10.0.0.1:8342",
		"VEGA_PORT_8342_TCP_ADDR=10.0.0.1", "VEGA_DB_SERVICE_PORT_DATA=8342", "VEGA_DB_PORT=tcp://x", "VEGAS=1", "HOME=/root", "odd",
	}, fakeFiles(nil))
	if err != nil || c != Default() {
		t.Errorf("loadSettings() returned error %v and %+v, want the defaults", err, c)
	}
}

func TestLoad_ReportsTheOriginOfEachValue(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	ServerTable().AddFlags(flags)
	if err := flags.Parse([]string{"--config=f", "--addr=127.0.0.1:1"}); err != nil {
		t.Fatal(err)
	}
	_, from, err := ServerTable().Resolve(flags, []string{"VEGA_PARTITIONS=2"},
		fakeFiles(map[string]string{"f": "partitions = 1\nfsync = \"never\""}))
	if err != nil {
		t.Fatal(err)
	}
	// "dir" is only a Redis alias of data-dir, so it has no origin of its own.
	for name, want := range map[string]Origin{"addr": FromFlag, "partitions": FromEnv, "fsync": FromFile, "dir": "", "data-dir": FromDefault} {
		if from[name] != want {
			t.Errorf("origin of %s = %q, want %q", name, from[name], want)
		}
	}
}
