package config

import (
	"errors"
	"slices"
	"testing"
)

// Live.Set implements CONFIG SET. In each failing case, a valid change to memory-limit precedes an
// invalid pair. Set must report the invalid pair's name and discard the valid change.
func TestSet_ChangesAllPairsOrNone(t *testing.T) {
	l := NewLive(Default())
	if _, err := l.Set([]Pair{{"maxmemory", "100mb"}, {"Log-Level", "debug"}}, nil); err != nil {
		t.Fatal(err)
	}
	if c := l.Current(); c.MemoryLimit != 100<<20 || c.LogLevel != "debug" {
		t.Errorf("Current() = %+v, want a memory limit of 100 MiB and the log level debug", c)
	}
	var ve *ValueError
	for _, tc := range []struct {
		pairs []Pair
		name  string
		is    func(error) bool
	}{
		// Each row holds the pairs, the name that Set must report, and a check of the error. dir
		// and port exist but cannot be changed at run time.
		{[]Pair{{"memory-limit", "1g"}, {"nonsense", "1"}}, "nonsense", func(err error) bool { return errors.Is(err, ErrUnknown) }},
		{[]Pair{{"memory-limit", "1g"}, {"dir", "/x"}}, "dir", func(err error) bool { return errors.Is(err, ErrFixed) }},
		{[]Pair{{"memory-limit", "1g"}, {"port", "1"}}, "port", func(err error) bool { return errors.Is(err, ErrFixed) }},
		{[]Pair{{"memory-limit", "1g"}, {"maxclients", "x"}}, "maxclients", func(err error) bool { return errors.As(err, &ve) }},
	} {
		name, err := l.Set(tc.pairs, nil)
		if name != tc.name || !tc.is(err) {
			t.Errorf("Set(%v) = %q, %v, want the name %q and the matching kind of error",
				tc.pairs, name, err, tc.name)
		}
		if l.Current().MemoryLimit != 100<<20 {
			t.Fatalf("Set(%v) failed but still changed the memory limit", tc.pairs)
		}
	}
	// The change must also be discarded if the apply function fails.
	errApply := errors.New("boom")
	if _, err := l.Set([]Pair{{"memory-limit", "1g"}},
		func(old, now *Server) error { return errApply }); !errors.Is(err, errApply) {
		t.Error(err)
	}
	if l.Current().MemoryLimit != 100<<20 {
		t.Error("Set changed the memory limit although the apply function failed")
	}
}

// CONFIG GET lists a setting under both its own name and its Redis alias. The alias uses Redis's
// format, such as a plain number of bytes or seconds.
func TestParameters_UseRedisFormatForRedisNames(t *testing.T) {
	c := Default()
	c.MemoryLimit = 1 << 30
	c.Fsync = FsyncNever
	c.IdleTimeout = 90e9
	got := map[string]string{}
	for _, p := range Parameters(&c, func(string) bool { return true }) {
		if _, duplicate := got[p.Name]; duplicate {
			t.Errorf("%s is listed twice", p.Name)
		}
		got[p.Name] = p.Value
	}
	for name, want := range map[string]string{
		"memory-limit": "1GiB", "maxmemory": "1073741824", "fsync": "never", "appendfsync": "no", "idle-timeout": "1m30s", "timeout": "90",
		"maxclients": "10000", "dir": "./vega-data", "appendonly": "yes", "save": "", "databases": "16", "port": "8342", "bind": "127.0.0.1",
		"maxmemory-policy": "noeviction", "io-threads": "0", "in-memory": "false",
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s = %q (present: %v), want %q", name, v, ok, want)
		}
	}
	filtered := Parameters(&c, func(n string) bool { return n == "save" })
	if !slices.Equal(filtered, []Pair{{"save", ""}}) {
		t.Errorf("Parameters(save) = %v, want only save with an empty value", filtered)
	}
}
