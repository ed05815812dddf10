//go:build simulator || long

package seeded_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "seeded")
	if err != nil {
		panic(err)
	}
	program = filepath.Join(dir, "program")
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

var (
	program string
	build   = sync.OnceValue(func() error { return seeded.Build(context.Background(), program, "./testdata/program") })
)

// run executes one of the tasks in testdata/program with the given seed and returns its output.
func run(t *testing.T, seed uint64, task string, args ...string) string {
	t.Helper()
	if err := build(); err != nil {
		t.Fatal(err)
	}
	text, err := seeded.Command(t.Context(), seed, program, append([]string{task}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s, seed %d: %v\n%s", task, seed, err, text)
	}
	return strings.TrimSpace(string(text))
}

// The runs for each seed execute in parallel, so that they compete with each other for the CPUs.
func TestSeeded_SeedGivesTheSameRunOnABusyMachine(t *testing.T) {
	for _, task := range []string{"everything", "memory", "surroundings", "clock", "machines"} {
		for seed := range suite.Size[uint64](1, 3) {
			want := run(t, seed, task)
			t.Run(fmt.Sprint(task, seed), func(t *testing.T) {
				for range 4 {
					t.Run("again", func(t *testing.T) {
						t.Parallel()
						if got := run(t, seed, task); got != want {
							t.Errorf("output differs between runs with the same seed; first run:\n"+
								"%s\nlater run:\n%s", want, got)
						}
					})
				}
			})
		}
	}
}

func TestSeeded_SeedsDiffer(t *testing.T) {
	for _, task := range []string{"everything", "memory", "surroundings"} {
		seen := map[string]uint64{}
		for seed := range suite.Size[uint64](2, 5) {
			output := run(t, seed, task)
			if other, ok := seen[output]; ok {
				t.Errorf("%s: seeds %d and %d produced the same output, want different output: %s",
					task, other, seed, output)
			}
			seen[output] = seed
		}
	}
}

// Debugging a failure often means rerunning it with more logging. The extra allocations trigger
// additional garbage collections, and the timestamps read the clock. Neither may change the run.
func TestSeeded_GarbageCollectionsDoNotChangeTheRun(t *testing.T) {
	for seed := range suite.Size[uint64](1, 5) {
		if quiet, noisy := run(t, seed, "everything"), run(t, seed, "noise"); quiet != noisy {
			t.Errorf("seed %d: output = %s, but with more garbage = %s; want them equal", seed, quiet, noisy)
		}
	}
}

// The layout of the runtime's timer heap depends on memory addresses, and therefore on garbage
// collections. Timers with the same deadline must fire in the same order regardless of that layout.
func TestSeeded_OrderOfTimersDoesNotDependOnTheirHeap(t *testing.T) {
	if alone, mixed := run(t, 1, "timers"), run(t, 1, "timers", "mixed"); alone != mixed {
		t.Errorf("timer order = %s, but with other timers in the heap = %s; want them equal", alone, mixed)
	}
}

func TestSeeded_TimeJumpsToTheNextTimer(t *testing.T) {
	// The task prints the elapsed time after sleeping for 1000 hours, and again after about 2 ms of
	// busy-waiting. Both are rounded to seconds.
	if got, want := run(t, 1, "clock"), "1000h0m0s\n1000h0m0s"; got != want {
		t.Errorf("output of the clock task = %q, want %q", got, want)
	}
}

// The task prints how often a machine's goroutine and timer have run: after 10 s, after 10 s with
// the machine stopped, and 10 s after it is resumed. The first two lines must be equal.
func TestSeeded_StoppedMachineDoesNotRun(t *testing.T) {
	// Each pair is the goroutine's count and the timer's count. The timer is one ahead because its
	// callback also runs at the start.
	want := "10 11\n10 11\n20 21\nstops itself\nwas resumed"
	if got := run(t, 1, "machines"); got != want {
		t.Errorf("output of the machines task = %q, want %q", got, want)
	}
}

func TestSeeded_DeadlockEndsTheProgram(t *testing.T) {
	// Run any task first, only to make sure that the program has been built.
	run(t, 1, "clock")
	text, err := seeded.Command(t.Context(), 1, program, "deadlock").CombinedOutput()
	if err == nil || !strings.Contains(string(text), "all goroutines are asleep") {
		t.Errorf("deadlocked program exited with %v and printed %s, want the runtime's deadlock report",
			err, text)
	}
}

func TestSeeded_IgnoresGOFLAGS(t *testing.T) {
	want := run(t, 1, "memory")
	t.Setenv("GOFLAGS", "-race -tags=other -buildmode=pie")
	other := filepath.Join(t.TempDir(), "program")
	if err := seeded.Build(t.Context(), other, "./testdata/program"); err != nil {
		t.Fatal(err)
	}
	got, err := seeded.Command(t.Context(), 1, other, "memory").CombinedOutput()
	if err != nil || strings.TrimSpace(string(got)) != want {
		t.Errorf("with GOFLAGS set, output = %s (error %v), want %s", got, err, want)
	}
}

func TestSeeded_RestartMakesTheRunIndependentOfEarlierWork(t *testing.T) {
	// The task sleeps for a time that depends on the seed, and then calls Restart(7). Different
	// initial seeds must therefore give the same output.
	if a, b := run(t, 1, "restart"), run(t, 2, "restart"); a != b {
		t.Errorf("output = %s, but after different work before Restart = %s; want them equal", a, b)
	}
}

// If the installed go command is older than the version in go.mod, it downloads the required
// toolchain into the module cache. Build must work with a toolchain in that location.
func TestSeeded_GoMayBeInTheModuleCache(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	cache := t.TempDir()
	link := filepath.Join(cache, "toolchain")
	if err := os.Symlink(strings.TrimSpace(string(root)), link); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOMODCACHE", cache)
	t.Setenv("GOROOT", link)
	if err := seeded.Build(t.Context(), filepath.Join(t.TempDir(), "program"), "./testdata/program"); err != nil {
		t.Error(err)
	}
}

// This test uses a fake go command that reports an unsupported, newer version unless GOTOOLCHAIN
// requests Go 1.26. Build must request that version.
func TestSeeded_NewerGoSelectsASupportedVersion(t *testing.T) {
	installed, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	script := fmt.Sprintf(`#!/bin/sh
case $GOTOOLCHAIN in
go1.26.*) GOTOOLCHAIN=%q PATH=%q exec %q "$@" ;;
*) printf '{"GOVERSION":"go1.99","GOTOOLCHAIN":"auto"}' ;;
esac
`, os.Getenv("GOTOOLCHAIN"), os.Getenv("PATH"), installed)
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv("GOTOOLCHAIN", "auto")
	if err := seeded.Build(t.Context(), filepath.Join(dir, "out"), "./testdata/program"); err != nil {
		t.Error(err)
	}
}

// This fake go command reports Go 1.99 without GOTOOLCHAIN=auto, so Build may not switch to another
// version.
func TestSeeded_RejectsUnsupportedGoVersion(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte("#!/bin/sh\nprintf '{\"GOVERSION\":\"go1.99\"}'\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	if err := seeded.Build(t.Context(), filepath.Join(dir, "out"), "./testdata/program"); !errors.Is(err, seeded.ErrUnsupported) {
		t.Errorf("Build with Go 1.99 returned %v, want ErrUnsupported", err)
	}
}
