package config

import (
	"strings"
	"testing"
)

// These tests cover compatibility with Redis's command-line flags and CONFIG parameters.
// loadSettings(table, args, env, readFile), in load_test.go, resolves the settings as the server
// does at startup. Live holds a running server's settings, and its Set method implements CONFIG
// SET, while Parameters implements CONFIG GET.

// A redis-server command line must work unchanged. The --bind and --port flags each replace one
// half of addr.
func TestLoad_AcceptsRedisFlags(t *testing.T) {
	c, err := loadSettings(ServerTable(),
		strings.Fields("--port 6379 --maxmemory 2gb --maxmemory-policy allkeys-lru --unixsocketperm 770"), nil, nil)
	if err != nil || c.Addr != "127.0.0.1:6379" || c.MemoryLimit != 2<<30 || c.Eviction != "allkeys-lru" || c.UnixSocketMode != 0o770 {
		t.Errorf("loadSettings() = %+v, %v, want the values of the Redis flags", c, err)
	}
	// Each --bind value maps to the resulting addr or error. The port, 7000, comes from VEGA_ADDR.
	for bind, want := range map[string]string{
		"127.0.0.1 -::1": "127.0.0.1:7000", "::1": "[::1]:7000", "* -::*": "0.0.0.0:7000", "10.0.0.1": "10.0.0.1:7000",
		"10.0.0.1 10.0.0.2": "--bind: specify one address, or * for all",
		"": "--bind: specify one " +
			"address, or * for all",
	} {
		c, err := loadSettings(ServerTable(), []string{"--allow-no-auth", "--bind", bind},
			[]string{"VEGA_ADDR=localhost:7000"}, nil)
		got := c.Addr
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("--bind %q: got %s, want %s", bind, got, want)
		}
	}
	// Invalid command lines map to a substring of their error.
	for args, want := range map[string]string{
		"--bind 0.0.0.0": "no password is set", "--port 65536": "--port", "--port 1 --addr 127.0.0.1:2": "without --bind",
	} {
		if _, err := loadSettings(ServerTable(), strings.Fields(args), nil, nil); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("loadSettings(%s) returned error %v, want one with %q", args, err, want)
		}
	}
}

// Each case runs CONFIG SET and reads the parameter back. Some Redis parameters are accepted but
// ignored, so the value read back, which is the one in effect, can differ from the value that was
// set.
func TestSet_AcceptsRedisParametersAndReportsEffectiveValues(t *testing.T) {
	inMemory := Default()
	inMemory.InMemory = true
	for _, test := range []struct {
		before           Server
		name, text, want string // want is empty if Set should fail
	}{
		{Default(), "appendonly", "yes", "yes"},
		{Default(), "appendonly", "no", ""},
		{Default(), "appendonly", "perhaps", ""},
		{inMemory, "appendonly", "no", "no"},
		{inMemory, "appendonly", "yes", ""},
		{Default(), "save", "60  1", "60 1"},
		{Default(), "save", "0 1", ""},
		{Default(), "save", "60", ""},
		{Default(), "tcp-keepalive", "60", "60"},
		// Tuning parameters are ignored and always report a fixed value.
		{Default(), "maxmemory-samples", "10", "5"},
		{Default(), "import-mode", "yes", ""},
		{Default(), "stop-writes-on-bgsave-error", "no", "no"},
		{Default(), "stop-writes-on-bgsave-error", "yes", ""},
		{Default(), "stream-node-max-entries", "100", "100"},
		{Default(), "stream-node-max-entries", "10", ""},
		{Default(), "stream-node-max-bytes", "4kb", "4096"},
		{Default(), "stream-node-max-bytes", "0", ""},
		{Default(), "commandlog-execution-slower-than", "5", "5"},
		// All clients share one output limit, 256 MiB by default, which this parameter can only
		// raise. The limit for replicas is ignored.
		{Default(), "client-output-buffer-limit", "pubsub 32mb 8mb 60", "normal 268435456 0 0 slave 0 0 0 pubsub 268435456 0 0"},
		{Default(), "client-output-buffer-limit", "replica 1gb 0 0 pubsub 512mb 0 0", "normal 536870912 0 0 slave 0 0 0 pubsub 536870912 0 0"},
		{Default(), "client-output-buffer-limit", "other 0 0 0", ""},
	} {
		live := NewLive(test.before)
		got := ""
		if _, err := live.Set([]Pair{{test.name, test.text}}, nil); err == nil {
			got = Parameters(live.Current(), func(name string) bool { return name == test.name })[0].Value
		}
		if got != test.want {
			t.Errorf("after CONFIG SET %s %s, the value is %q, want %q", test.name, test.text, got, test.want)
		}
	}
	if _, err := NewLive(Default()).Set([]Pair{{"save", "900 1 300 10"}, {"save", ""}}, nil); err != nil {
		t.Error(err)
	}
}

func TestParameters_DictionaryEnablesCompression(t *testing.T) {
	for dictionary, want := range map[string]string{"": "false", "values.dict": "true"} {
		c := Default()
		c.Dictionary = dictionary
		got := Parameters(&c, func(name string) bool { return name == "compression" })
		if len(got) != 1 || got[0].Value != want {
			t.Errorf("with dictionary %q, Parameters() = %v, want compression %s", dictionary, got, want)
		}
	}
}
