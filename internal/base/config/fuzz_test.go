package config

import (
	"runtime"
	"strings"
	"testing"
)

// These tests feed untrusted TOML to the configuration loader. loadSettings(table, args, env,
// readFile) resolves the settings as the server does at startup, and fakeFiles serves the input
// from memory as the file "f". Both helpers are in load_test.go.

// FuzzFile checks that no configuration file makes the parser panic, allocate more than a fixed
// amount of memory, return a multi-line error, or produce settings that Validate rejects.
func FuzzFile(f *testing.F) {
	var all strings.Builder
	c := Default()
	for _, s := range Settings() {
		all.WriteString(s.Name + " = \"" + s.Get(&c) + "\"\n")
	}
	f.Add([]byte(all.String()))
	f.Add([]byte("memory-limit = 1_000_000\nin-memory = true # yes\n"))
	f.Add([]byte("addr = [[[[[[[[1]]]]]]]]\n"))
	f.Add([]byte("a.b.c.d = {x = 1979-05-27T07:32:00Z}\n[[t]]\n[t.u]"))
	f.Add([]byte("addr = \"\"\"\n\\u0000\"\"\"\nfsync = 'never'"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := loadSettings(ServerTable(), []string{"--config=f"}, nil,
			fakeFiles(map[string]string{"f": string(data)}))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > allocationCeiling {
			t.Errorf("loading a %d-byte file allocated %d bytes, want at most allocationCeiling", len(data), allocated)
		}
		if err != nil {
			if strings.ContainsAny(err.Error(), "\n\r") {
				t.Errorf("error = %q, want a single line", err)
			}
			return
		}
		if err := got.Validate(); err != nil {
			t.Errorf("loadSettings returned settings that Validate rejects: %v", err)
		}
		for _, s := range Settings() {
			roundTripped := got
			if err := s.Set(&roundTripped, s.Get(&got)); err != nil || roundTripped != got {
				t.Errorf("%s = %q does not round-trip through Get and Set (error: %v)", s.Name, s.Get(&got), err)
			}
		}
	})
}

// allocationCeiling is far more memory than parsing a file of maxFileBytes should allocate.
const allocationCeiling = 64 << 20

// This test loads files that are close to the maximum size and designed to be expensive to parse,
// with deep nesting, long dotted keys or many keys.
func TestLoad_HostileFilesCostLittle(t *testing.T) {
	fill := func(unit string) string { return strings.Repeat(unit, (maxFileBytes-64)/len(unit)) }
	for name, text := range map[string]string{
		"nested arrays": "addr = " + fill("["),
		"closed arrays": "addr = " + strings.Repeat("[", 30000) + strings.Repeat("]", 30000),
		"inline tables": "addr = " + fill("{a="),
		"dotted key":    fill("a.") + "a = 1",
		"table headers": fill("[[a]]\n"),
		"long string":   "addr = \"" + fill("x") + "\"",
		"comment":       fill("#"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := loadSettings(ServerTable(), []string{"--config=f"}, nil, fakeFiles(map[string]string{"f": text}))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > allocationCeiling {
			t.Errorf("%s: loading a %d-byte file allocated %d MiB, want at most 64 MiB", name, len(text), allocated>>20)
		}
		if err != nil && len(err.Error()) > 500 {
			t.Errorf("%s: the error is %d bytes long, want at most 500", name, len(err.Error()))
		}
	}
}
