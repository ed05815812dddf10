package config

import (
	"slices"
	"testing"

	"github.com/spf13/pflag"
)

// These tests cover FitMemory, which scales the default limits to the memory available to the
// process. Memory.Dedicated is true for a container's limit and false for a machine's physical
// memory. FitMemory also takes each setting's origin (default, file, flag and so on), because it
// may change only the defaults. BufferBase is the resulting memory guaranteed to client buffers,
// and checkFront verifies that the client-facing limits are consistent with each other.

// originsOf resolves a command line against table and returns the origin of each setting.
func originsOf[T any](t *testing.T, table *Table[T], args ...string) Origins {
	t.Helper()
	flags := pflag.NewFlagSet(table.Program, pflag.ContinueOnError)
	table.AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	_, from, err := table.Resolve(flags, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return from
}

// FitMemory scales the default limits to the size of the container. The table maps a container's
// memory to the expected memory-limit, BufferBase, output-limit, max-value-bytes and
// log-queue-bytes, all in MiB. These are the limits documented in docs/sizing.md.
func TestFitMemory_GivesTheDocumentedLimits(t *testing.T) {
	for container, want := range map[int64][5]int64{
		256:   {154, 32, 16, 16, 4},
		512:   {359, 64, 32, 32, 4},
		1024:  {768, 128, 64, 64, 8},
		2048:  {1536, 256, 128, 64, 16},
		16384: {12288, 1024, 256, 64, 64},
	} {
		c := Default()
		c.FitMemory(Memory{Bytes: container << 20, Dedicated: true}, originsOf(t, ServerTable()))
		got := [5]int64{
			c.MemoryLimit >> 20, c.BufferBase() >> 20, c.OutputLimit >> 20, c.MaxValueBytes >> 20, c.LogQueueBytes >> 20,
		}
		if got != want {
			t.Errorf("in %d MiB, memory-limit, BufferBase, output-limit, max-value-bytes and log-queue-bytes "+
				"are %v MiB, want %v", container, got, want)
		}
	}
}

// Whatever the container's size, FitMemory must not change a setting that the user chose
// explicitly, and must keep the other limits consistent with it.
func TestFitMemory_KeepsSettingsAndStaysValid(t *testing.T) {
	for _, args := range [][]string{
		nil,
		{"--memory-limit", "300MiB"},
		{"--max-value-bytes", "100MiB"},
		{"--output-limit", "512MiB"},
		{"--max-value-bytes", "64MiB"}, // this case and the next set the defaults explicitly
		{"--buffer-limit", "1GiB", "--output-limit", "256MiB", "--log-queue-bytes", "64MiB"},
		{"--buffer-limit", "300MiB", "--log-queue-bytes", "32MiB"},
	} {
		for _, container := range []int64{32 << 20, 512 << 20, 64 << 30} {
			original, err := loadSettings(ServerTable(), args, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			fitted := original
			fitted.FitMemory(Memory{Bytes: container, Dedicated: true}, originsOf(t, ServerTable(), args...))
			if err := fitted.checkFront(); err != nil {
				t.Errorf("%v in %d MiB: the fitted settings are invalid: %v", args, container>>20, err)
			}
			for _, s := range Settings() {
				isSet := slices.Contains(args, "--"+s.Name)
				if isSet && s.Get(&fitted) != s.Get(&original) {
					t.Errorf("%v in %d MiB: FitMemory changed %s to %s, want the explicit value to be kept",
						args, container>>20, s.Name, s.Get(&fitted))
				}
			}
		}
	}
}

// A container's default max-value-bytes exceeds what its queues were sized for. Concurrent writes of
// that size would exhaust a replica's memory unless they reserved their copies.
func TestReplicationBytes_CountsOnlyTheExcessOfAValueInACluster(t *testing.T) {
	cluster := []string{"--join", "a:1", "--allow-no-auth"}
	for _, test := range []struct {
		args          []string
		request, want int64 // in MiB
	}{
		{cluster, 32, 0},
		{cluster, 64, 192},
		{cluster, 200, 192},
		{append(cluster, "--max-value-bytes", "64MiB"), 64, 0},
		{nil, 64, 0},
	} {
		c, err := loadSettings(ServerTable(), test.args, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		c.FitMemory(Memory{Bytes: 1 << 30, Dedicated: true}, originsOf(t, ServerTable(), test.args...))
		if got := c.ReplicationBytes(test.request << 20); got != test.want<<20 {
			t.Errorf("%+v: ReplicationBytes() = %d", test, got)
		}
	}
}

// A derived output-limit must not prevent raising max-value-bytes, but an explicit one is kept.
func TestLive_RaisesMaxValueBytesInAContainer(t *testing.T) {
	for _, args := range [][]string{nil, {"--output-limit", "80MiB"}} {
		c, err := loadSettings(ServerTable(), args, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		c.FitMemory(Memory{Bytes: 512 << 20, Dedicated: true}, originsOf(t, ServerTable(), args...))
		live := NewLive(c)
		for _, size := range []string{"90MiB", "100MiB"} {
			if _, err := live.Set([]Pair{{"max-value-bytes", size}}, nil); (err == nil) != (args == nil) {
				t.Errorf("%v: raising max-value-bytes to %s returned %v", args, size, err)
			}
		}
	}
}

// Release 0.3.0 ignored the size of the machine's memory, so upgrading from it must not lower the
// data limits.
func TestFitMemory_KeepsDataLimitsOutsideAContainer(t *testing.T) {
	c := Default()
	c.FitMemory(Memory{Bytes: 512 << 20}, originsOf(t, ServerTable()))
	want := Default()
	if c.MemoryLimit != 0 || c.MaxValueBytes != want.MaxValueBytes || c.OutputLimit != want.OutputLimit {
		t.Errorf("memory-limit, max-value-bytes and output-limit are %d, %d and %d, want their usual defaults",
			c.MemoryLimit, c.MaxValueBytes, c.OutputLimit)
	}
	if got := c.BufferBase(); got != 64<<20 {
		t.Errorf("BufferBase() = %d, want one eighth of the machine's memory", got)
	}
}

// In a container that was shrunk, clients must not keep the share that they had in the larger one.
func TestRefit_ShrinksTheClientsShare(t *testing.T) {
	large, small := Memory{4 << 30, true}, Memory{256 << 20, true}
	server, router := Default(), DefaultRouter()
	server.FitMemory(large, originsOf(t, ServerTable()))
	router.FitMemory(large, originsOf(t, RouterTable(), "--cluster=127.0.0.1:8342"))
	liveServer, liveRouter := NewLive(server), NewLive(router.Front)
	liveServer.Refit(small, func(*Server) {})
	liveRouter.RefitRouter(small)
	if s, r := liveServer.Current().BufferBase(), liveRouter.Current().BufferBase(); s != 32<<20 || r != 128<<20 {
		t.Errorf("BufferBase() = %d on a server and %d on a router, want 32 MiB and 128 MiB", s, r)
	}
}

// After a resize, the default memory-limit must be the one that a restart would choose, and a limit
// that the user chose must remain.
func TestRefit_ChangesOnlyTheDefaultMemoryLimit(t *testing.T) {
	fitted := func(m Memory) Server {
		c := Default()
		c.FitMemory(m, originsOf(t, ServerTable()))
		return c
	}
	live := NewLive(fitted(Memory{Bytes: 1 << 30}))
	for _, m := range []Memory{{256 << 20, true}, {2 << 30, true}, {1 << 30, false}} {
		live.Refit(m, func(*Server) {})
		if got, want := live.Current(), fitted(m); got.MemoryLimit != want.MemoryLimit || !got.HasDefaultMemoryLimit() {
			t.Errorf("after Refit(%+v), memory-limit = %d, want the default of %d", m, got.MemoryLimit, want.MemoryLimit)
		}
	}
	if _, err := live.Set([]Pair{{"memory-limit", "100MiB"}}, nil); err != nil {
		t.Fatal(err)
	}
	live.Refit(Memory{2 << 30, true}, func(*Server) {})
	if got := live.Current().MemoryLimit; got != 100<<20 {
		t.Errorf("after Refit, memory-limit = %d, want the 100 MiB that were set", got)
	}
}
