package servercmd

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/redisconf"
)

// These tests cover a container that was set up for another Redis image, for example with
// REDIS_PASSWORD. VegaDB does not implement such variables and paths, so it must not start unless
// its own settings have the same effect (see images.go). Lists of arguments and variables are
// written as single strings, with "|" as the separator.

// withVariables returns a fake process environment that resembles VegaDB's container image, with
// the given extra environment variables and server arguments. Its files map holds the files that
// the server can read, and err captures standard error. Its launch method starts vega-server with a
// fake node, stops it again and returns the exit code.
func withVariables(variables, args string) *testEnv {
	w := inImage(strings.TrimSuffix("--loglevel|nothing|"+args, "|"))
	w.Environ = append(strings.Split(variables, "|"), imageDefaults...)
	w.files["/password"] = "hunter2\n"
	w.files["/etc/redis.conf"] = "timeout 9\n"
	w.files["/empty"] = "\n"
	return w
}

func TestOtherImages_HarmlessVariablesDoNotBlockStartup(t *testing.T) {
	// The table maps variables to the server's arguments. Each variable is empty, is unrelated
	// (Kubernetes sets REDIS_PORT for a Service), or asks for something that is already in effect.
	for variables, args := range map[string]string{
		"REDIS_PASSWORD=|REDIS_ARGS= |REDIS_DISABLE_COMMANDS=|REDIS_PASSWORD_FILE=/empty":            "",
		"REDIS_PORT=tcp://10.0.0.1:6379|REDIS_MASTER_SERVICE_HOST=10.0.0.1|REDIS_TLS_PORT=tcp://a:1": "",
		"REDIS_REPLICATION_MODE=master|REDIS_TLS_ENABLED=no|ALLOW_EMPTY_PASSWORD=yes":                "",
		"REDIS_AOF_ENABLED=yes|REDIS_TLS_AUTH_CLIENTS=yes|REDIS_DATA_DIR=/only/on/the/host":          "",
		"REDIS_ARGS=--appendonly yes --appendfsync everysec --loglevel warning --port 6379":          "",

		"REDIS_CONF_FILE=redis.conf":       "--include|/etc/redis.conf", // an edited copy
		"REDIS_OVERRIDES_FILE=/empty":      "--include|/etc/redis.conf",
		`REDIS_ARGS=--save ""`:             "",
		"VALKEY_EXTRA_FLAGS=--history  2h": "--history|2h",
		"REDIS_PASSWORD=hunter2":           "--user|default|on|>hunter2",
	} {
		w := withVariables(variables, args)
		if code := w.launch(); code != 0 {
			t.Errorf("%s: got exit code %d, want 0: %s", variables, code, w.err.String())
		}
	}
}

func TestOtherImages_BloomDefaultsBlockStartup(t *testing.T) {
	w := withVariables("REDISBLOOM_ARGS=ERROR_RATE 0.001", "")
	w.launch()
	wantOneLine(t, w, "BF.RESERVE")
}

func TestOtherImages_OneErrorNamesEverythingThatIsNotIgnored(t *testing.T) {
	w := withVariables("REDIS_PASSWORD=a|REDIS_ARGS=--requirepass 'b|VEGA_IMAGE_IGNORE=REDIS_NODES", "")
	w.files["/redis-stack.conf"] = "requirepass c\n"
	w.files["/proc/self/mountinfo"] = "2 1 8:1 /volume /bitnami rw - ext4 /dev/sda1 rw\n"
	w.launch()
	// The error ends with a suggested value for VEGA_IMAGE_IGNORE: the name that is already
	// ignored, followed by the two variables, the file and the volume.
	wantOneLine(t, w, "=REDIS_NODES,REDIS_PASSWORD,REDIS_ARGS,/redis-stack.conf,/bitnami/redis/data\n")
}

func TestOtherImages_CauseOnlyAWarningOutsideTheImage(t *testing.T) {
	w := withVariables("", "")
	// Without the variables in imageDefaults, the server concludes that it is not running in the
	// image.
	w.Environ = []string{"REDIS_PASSWORD=hunter2"}
	code := w.launch()
	if log := w.err.String(); code != 0 || !strings.Contains(log, "REDIS_PASSWORD") || strings.Contains(log, "hunter2") {
		t.Errorf("got exit code %d, want 0 and a warning without the password: %s", code, log)
	}
}

// A volume is mounted at or above another image's data directory. The server may start only if it
// does not ignore a Redis snapshot there and, unless it runs in memory or imports from the volume,
// stores its own data on the volume.
func TestOtherImages_VolumeMustBeInUse(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a mount table cannot contain Windows paths")
	}
	for name, c := range map[string]struct {
		mount, dataDir, importing string // the other image's data directory is /other/data
		hasDump, inMemory, starts bool
	}{
		// /oth is a string prefix of /other/data, but not a parent directory.
		"no volume":             {mount: "/oth", dataDir: "/data", hasDump: true, starts: true},
		"empty":                 {mount: "/other/data", dataDir: "/data"},
		"mounted above":         {mount: "/other", dataDir: "/data"},
		"in use":                {mount: "/other", dataDir: "/other/data", hasDump: true, starts: true},
		"a new subdirectory":    {mount: "/other", dataDir: "/other/new", starts: true},
		"beside the old data":   {mount: "/other", dataDir: "/other/new", hasDump: true},
		"a cache":               {mount: "/other", dataDir: "/data", inMemory: true, starts: true},
		"a cache with old data": {mount: "/other", dataDir: "/data", inMemory: true, hasDump: true},
		"imported":              {mount: "/other", dataDir: "/data", importing: "/other/data/dump.rdb", starts: true},
	} {
		root := t.TempDir()
		dir := root + "/other/data"
		err := os.MkdirAll(dir, 0o700)
		if err == nil && c.hasDump {
			err = os.WriteFile(filepath.Join(dir, "dump.rdb"), []byte("REDIS"), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		w := withVariables("", "")
		w.files["/proc/self/mountinfo"] = "1 0 0:1 / / rw\n2 1 8:1 /volume " + root + c.mount + " rw\n"
		d := deployment{
			env:        &w.Env,
			settings:   config.Server{DataDir: root + c.dataDir, InMemory: c.inMemory},
			volume:     volume{dir: root + c.dataDir, names: &redisconf.Result{}},
			importPath: root + c.importing,
		}
		err = d.checkConventions([]convention{{dir, (*deployment).checkVolume}}, slog.New(slog.DiscardHandler))
		if (err == nil) != c.starts {
			t.Errorf("%s: checkConventions() = %v, want success = %t", name, err, c.starts)
		}
	}
}
