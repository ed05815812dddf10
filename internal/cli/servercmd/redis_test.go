package servercmd

import (
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// These tests check that vega-server accepts redis-server's command line. Each command line is
// written as one string with "|" between the arguments, so "--save||--appendonly|no" passes an
// empty string to --save.

// imageDefaults holds the environment variables that the container image sets.
var imageDefaults = []string{"VEGA_ADDR=0.0.0.0:6379", "VEGA_DATA_DIR=/no/data", "VEGA_PROTECTED_MODE=no"}

// inImage returns a testEnv with the container image's environment, a few Redis configuration
// files, and further Redis settings on standard input. The arguments in args are separated by "|".
func inImage(args string) *testEnv {
	w := newTestEnv(strings.Split(args, "|")...)
	w.Environ = imageDefaults
	w.Stdin = strings.NewReader("maxclients 7\ntimeout 7\n")
	w.files["redis.conf"] = "port 7000\nmaxclients 5\ntimeout 5\nMAXMEMORY 1gb\ndaemonize yes\ninclude more.conf\n"
	w.files["more.conf"] = "requirepass secret\nsave 900 1\n"
	w.files["typo.conf"] = "# a comment\nappendonyl yes\n"
	return w
}

// launch runs the server with a SIGTERM already pending, so that it shuts down right after
// launching its node. It returns the exit code.
func (w *testEnv) launch() int {
	w.signals <- syscall.SIGTERM
	return Run(&w.Env)
}

// The table maps a Redis command line to the VegaDB settings that it must change. An empty value
// means that all settings keep the image's defaults.
func TestRedisCommandLine_ChangesOnlyTheGivenSettings(t *testing.T) {
	for args, want := range map[string]string{
		// Redis's flags are case-insensitive, and may share one argument with their values. Tuning
		// flags such as --hz change nothing.
		"--save|60|1|--loglevel|warning":           "log-level=warn",
		"--save 60 1|--LogLevel WARNING|--hz=15":   "log-level=warn",
		"--save|60 1|--databases|1|--masterauth|x": "",
		// Disabling both snapshots and the append-only file selects in-memory mode, unless a later
		// flag asks for persistence or the node joins a cluster.
		"--save||--appendonly|no":                                         "in-memory=true",
		"--save|--appendonly|no":                                          "in-memory=true",
		`--save ""|--requirepass a=b`:                                     "in-memory=true requirepass=a=b",
		"--save||--appendonly|yes":                                        "",
		"--save||--save|60|1":                                             "",
		"--save||--shutdown-on-sigterm|save|now":                          "",
		"--save||--join|a:1|--cluster-secret-file|s|--advertise-addr|b:1": "join=a:1 cluster-secret-file=s advertise-addr=b:1",
		"--appendonly|yes|--appendfsync|no":                               "fsync=never",
		// Without an append-only file, Redis relies on snapshots, which it syncs regardless of
		// appendfsync.
		"--appendfsync|no": "fsync=everysec",
		"--requirepass|--secret|--maxmemory|1|--MAXMEMORY 2mb": "memory-limit=2MiB requirepass=--secret",
		"--requirepass|": "",
		"--shutdown-timeout|0|--shutdown-timeout 30":      "",
		"--shutdown-timeout|3s":                           "shutdown-timeout=3s",
		"--port|7000|--redis-cluster-addr|auto":           "addr=0.0.0.0:7000 redis-cluster-addr=auto",
		"--port|7000":                                     "addr=0.0.0.0:7000",
		"--bind|127.0.0.1|-::1":                           "addr=127.0.0.1:6379",
		"--addr|10.0.0.1:1|--port|2":                      "addr=10.0.0.1:2",
		"--dir|testdata":                                  "data-dir=testdata",
		"--aclfile|users.acl|--dir|testdata":              "data-dir=testdata users-file=" + filepath.Join("testdata", "users.acl"),
		"--logfile|/var/log/redis.log|--replicaof|no|one": "",
		"--port|0|--tls-port|1|--tls-cert-file|c|--tls-key-file|k|--tls-auth-clients|no": "addr=0.0.0.0:1 " +
			"tls-cert=c tls-key=k tls-min-version=1.2",
		"--port|2|--tls-port|1|--tls-cert-file|c|--tls-key-file|k|--tls-ca-cert-file|a": "addr=0.0.0.0:2 " +
			"tls-addr=0.0.0.0:1 tls-cert=c tls-key=k tls-client-ca=a tls-min-version=1.2",
		"--port|2|--tls-port|1|--tls-cert|c|--tls-key|k|--tls-client-ca|a": "addr=0.0.0.0:2 " +
			"tls-addr=0.0.0.0:1 tls-cert=c tls-key=k tls-client-ca=a tls-min-version=1.2",
		// "-" reads more settings from standard input (see inImage). They override the file, and
		// flags override both.
		"redis.conf|--daemonize|no|--timeout|9|--addr|[::]:1|-": "addr=[::]:1 memory-limit=1GiB requirepass=secret " +
			"max-connections=7 idle-timeout=9s",
		"-|--port|1": "addr=0.0.0.0:1 max-connections=7 idle-timeout=7s",
	} {
		w := inImage(args)
		if code := w.launch(); code != 0 {
			t.Errorf("%s: exit code = %d, want 0; stderr: %s", args, code, w.err.String())
			continue
		}
		var flags []string
		for setting := range strings.FieldsSeq(want) {
			flags = append(flags, "--"+setting)
		}
		wantSettings, err := loadSettings(flags, imageDefaults, nil)
		wantSettings.FitBuffers(commandline.ProcessMemory(w.ReadFile), config.GuessOrigins(&wantSettings))
		// Another test covers the settings whose defaults differ in Redis's place.
		wantSettings.Save = w.node.cfg.Save
		wantSettings.RedisClusterAddr = w.node.cfg.RedisClusterAddr
		if got := w.node.cfg.Settings; err != nil || got != wantSettings {
			t.Errorf("%s: got the settings\n%swant %s (%v)", args, config.ServerTable().ChangedText(&got), want, err)
		}
	}
}

// The table maps a Redis command line to a substring of the expected error.
func TestRedisCommandLine_RejectsUnsupportedArguments(t *testing.T) {
	for args, want := range map[string]string{
		"--replicaof|db|6379":                             "--replicaof: nodes replicate with Raft",
		"--cluster-enabled yes":                           "docs/cluster.md",
		"--sentinel":                                      "sentinel-names",
		"--loadmodule|/m/redistimeseries.so":              "does not load modules",
		"--rename-command|CONFIG|secret":                  "cannot be given another name",
		"--user|app on >secret +@all":                     "app... cannot log in",
		"--user|>secret|on|+nonsense":                     "... cannot log in",
		"--user|app|on|>secret|+nonsense":                 "app cannot log in",
		"--user|app|on|--users-file|f":                    "cannot be combined with users-file",
		"--port|0|--unixsocket|/s":                        "always has a TCP port",
		"--tls-port|1|--tls-cert-file|c|--tls-key-file|k": "needs tls-ca-cert-file",
		"--tls-port|6379|--tls-cert-file|c|--tls-key-file|k|--tls-auth-clients|no":                  "also the plaintext port",
		"--port|0|--tls-port|1|--tls-addr|:2":                                                       "cannot be combined with tls-addr",
		"--tls-port|1|--tls-cert-file|c|--tls-key-file|k|--tls-ca-cert-file|a|--protected-mode|yes": "no password is set",
		"--rename-command|HELLO|":                    "every client may run hello",
		"--dir|testdata/typo":                        "create the directory",
		"--requirepass|a|secret":                     "--requirepass needs one value",
		"--requirepass a secret":                     "--requirepass needs one value",
		"--proto-max-bulk-len|much":                  "proto-max-bulk-len",
		"--databases|65537":                          "databases",
		"--save||--appendonyl|yes":                   "unknown flag --appendonyl",
		"--hz|10|redis.conf":                         "--hz needs one value",
		"--save|60":                                  "pairs of seconds and changes",
		"--appendonly":                               "needs one value",
		"--in-memory|--appendonly|yes":               "in-memory is set",
		"--protected-mode|yes":                       "no password is set",
		"--admin-addr|0.0.0.0:8343":                  "admin-addr: 0.0.0.0:8343 is reachable from other machines",
		"--peer-addr|0.0.0.0:1|--advertise-addr|a:1": "peers are not authenticated",
		"redis.conf":                                 "redis.conf:5: daemonize: VegaDB stays in the foreground",
		"typo.conf":                                  "typo.conf:2: appendonyl: neither Redis nor Valkey",
		"missing.conf":                               "missing.conf",
		"config|--from|redis.conf|--hz|1":            "converts only the file",
	} {
		t.Run(args, func(t *testing.T) {
			w := inImage(args)
			if code := w.launch(); code != 1 || strings.Contains(w.err.String(), "secret\n") {
				t.Errorf("got exit code %d, want 1 and no password: %s", code, w.err.String())
			}
			wantOneLine(t, w, want)
		})
	}
}

func TestRedisCommandLine_LogsEachUnneededSettingOnce(t *testing.T) {
	w := inImage("--hz|1|--hz|2|--masterauth|secret|--loglevel|debug|--loglevel|warning|--logfile|f")
	w.launch()
	log := w.err.String()
	// The table maps a text to the number of times that it must appear. The value of masterauth
	// must never be logged.
	for text, want := range map[string]int{`settings="hz masterauth"`: 1, "hz": 1, "setting=logfile": 1, "secret": 0} {
		if got := strings.Count(log, text); got != want {
			t.Errorf("the log contains %q %d times, want %d:\n%s", text, got, want, log)
		}
	}
}

func TestProtoMaxBulkLen_IsKeptInAContainerAndLoweredToTheMaximum(t *testing.T) {
	// The table maps the flag's value to max-value-bytes. Only the maximum of 512 MiB may lower it,
	// even though the container itself is limited to 512 MiB.
	for value, want := range map[string]int64{"64mb": 64 << 20, "512mb": 512 << 20, "1gb": 512 << 20} {
		w := inImage("--proto-max-bulk-len|" + value)
		w.files["/proc/self/cgroup"] = "0::/\n"
		w.files["/sys/fs/cgroup/memory.max"] = "536870912\n"
		code := w.launch()
		log := w.err.String()
		if code != 0 || !strings.Contains(log, "cgroup_limit") {
			t.Fatalf("%s: got exit code %d, want 0 and the cgroup limit in the log: %s", value, code, log)
		}
		if got := w.node.cfg.MaxValueBytes; got != want {
			t.Errorf("%s: max-value-bytes is %d, want %d", value, got, want)
		}
		if got := strings.Contains(log, "was lowered"); got != (value == "1gb") {
			t.Errorf("%s: warning about a lowered value logged = %t, want it only for values above "+
				"the maximum:\n%s", value, got, log)
		}
	}
}

func TestRedisName_SelectsRedisPortAndVersionFormat(t *testing.T) {
	for _, name := range []string{"redis-server", "valkey-server"} {
		w := newTestEnv()
		w.Name = name
		if w.launch(); w.node.cfg.Addr != "127.0.0.1:6379" {
			t.Errorf("%s listens on %q, want 127.0.0.1:6379", name, w.node.cfg.Addr)
		}
		w = newTestEnv("--version")
		w.Name = name
		if w.launch(); !strings.HasPrefix(w.out.String(), "Redis server v=8.") {
			t.Errorf("%s --version printed %q, want Redis's format", name, w.out.String())
		}
	}
}

func TestProtectedMode_OpensTheClientPortOnlyWithoutPasswords(t *testing.T) {
	const joins = "--join|a:1|--cluster-secret-file|s|--advertise-addr|b:1"
	// The image turns protected-mode off. A joining node is then assumed to need passwords only if
	// its admin port is public (see ExpectsPasswords).
	for args, wantLogin := range map[string]bool{
		"--rename-command|FLUSHALL|":         false,
		joins:                                false,
		joins + "|--admin-addr|0.0.0.0:8343": true,
		"--requirepass|secret":               true,
		"--users-file|users.acl":             true,
		"--user|app|on|>secret":              true,
	} {
		w := inImage(args)
		code := w.launch()
		if got := w.node.cfg.ExpectsPasswords(); code != 0 || got != wantLogin || w.node.cfg.AllowNoAuth {
			t.Errorf("%s: ExpectsPasswords() = %t, want %t, with exit code 0 and allow-no-auth off; stderr:\n%s",
				args, got, wantLogin, w.err.String())
		}
	}
}

func TestRedisCommandLine_MovesOnlyTheDefaultAdminPortIfItIsTaken(t *testing.T) {
	taken := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8343}
	// The table maps a command line to its exit code. The admin port may move only if a Redis flag
	// (--port, but not --addr) was given and admin-addr was not set.
	for args, want := range map[string]int{
		"--port|7000": 0,
		"--port|7000|--admin-addr|127.0.0.1:8343": 1,
		"--addr|127.0.0.1:7000":                   1,
	} {
		w := inImage(args)
		launch := w.Launch
		w.Launch = func(c vegadb.Config) (Node, error) {
			if c.AdminAddr == taken.String() {
				return nil, &net.OpError{Op: "listen", Addr: taken, Err: syscall.EADDRINUSE}
			}
			return launch(c)
		}
		if got := w.launch(); got != want {
			t.Errorf("%s: got exit code %d, want %d: %s", args, got, want, w.err.String())
		}
	}
}

func TestRedisStart_OpensNoSecondClientPortAndSavesLikeRedis(t *testing.T) {
	const peers = "|--join|a:1|--cluster-secret-file|s|--advertise-addr|b:1"
	for _, test := range []struct{ name, args, clusterAddr, save string }{
		{"redis-server", "--requirepass|x", "none", config.RedisSaveSchedule},
		{"vega-server", "--port|7000", "none", config.RedisSaveSchedule},
		{"vega-server", "redis.conf|--daemonize|no|--save|60|1", "none", "900 1 60 1"},
		{"vega-server", "--save||--appendonly|yes|--redis-cluster-addr|auto", "auto", ""},
		{"vega-server", "--port|7000" + peers, "auto", ""},
		{"vega-server", "--requirepass|x", "auto", ""},
	} {
		w := inImage(test.args)
		w.Name = test.name
		if code := w.launch(); code != 0 {
			t.Fatalf("%+v: exit code = %d, want 0; stderr: %s", test, code, w.err.String())
		}
		if c := w.node.cfg; c.RedisClusterAddr != test.clusterAddr || c.Save != test.save {
			t.Errorf("%+v: redis-cluster-addr = %q and save = %q", test, c.RedisClusterAddr, c.Save)
		}
	}
}

func TestRedisFlags_ErrorsDoNotLeakPasswords(t *testing.T) {
	for arg, want := range map[string]string{
		"--requirepass hunter'2": "--requirepass: a quote is not closed",
		`--masterauth "hunter2`:  "--masterauth: a quote is not closed",
		"--requirepas hunter2":   "unknown flag --requirepas",
	} {
		w := newTestEnv("config", arg)
		code := Run(&w.Env)
		if got := w.err.String(); code != 1 || !strings.Contains(got, want) || strings.Contains(got, "hunter") {
			t.Errorf("Run(%q) = %d with the error %q, want 1 and %q without the password", arg, code, got, want)
		}
	}
}

func TestStart_AcceptsTheLimitsThatConfigSetAccepts(t *testing.T) {
	for _, args := range []string{
		"--buffer-limit|96MiB",
		"--buffer-limit|40MiB|--client-output-buffer-limit|normal 32mb 0 0",
		"--max-value-bytes|1MiB|--output-limit|2MiB|--buffer-limit|4MiB",
	} {
		w := inImage(args)
		w.files["/proc/self/cgroup"] = "0::/\n"
		w.files["/sys/fs/cgroup/memory.max"] = "268435456\n"
		if code := w.launch(); code != 0 {
			t.Errorf("%s in 256 MiB: got exit code %d, want 0: %s", args, code, w.err.String())
		}
	}
}

func TestStart_TakesTheBudgetFromTheMachineOutsideACgroup(t *testing.T) {
	w := inImage("--hz|10")
	w.files["/proc/meminfo"] = "MemTotal:         524288 kB\nMemFree:           1024 kB\n"
	if code := w.launch(); code != 0 {
		t.Fatalf("got exit code %d, want 0: %s", code, w.err.String())
	}
	cfg := w.node.cfg
	if limit := cfg.Budget.CapDataLimit(cfg.MemoryLimit) >> 20; limit < 320 || limit > 340 {
		t.Errorf("data limit = %d MiB on a 512 MiB machine, want 320 to 340 MiB", limit)
	}
}
