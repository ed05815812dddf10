// Package seeded builds deterministic Go programs. Given the same seed and arguments, such a
// program executes the same sequence of events on every run, even on a heavily loaded machine. The
// program itself is ordinary Go that uses goroutines, channels, locks and timers. Package world
// relies on this package to simulate whole clusters.
//
//	err := seeded.Build(ctx, "/tmp/program", "./sim/run")
//	output, err := seeded.Command(ctx, 7, "/tmp/program", "-nodes", "3").CombinedOutput()
//
// From a shell, the equivalent of the second line is SEED=7 /tmp/program -nodes 3.
//
// # How it works
//
// Build passes edited copies of several Go runtime files to the compiler with go build -overlay, so
// the Go installation is never modified. The edits (edits.go) insert calls into _runtime/seeded.go,
// a file that is added to package runtime. They have the following effects:
//
//   - All goroutines run on a single thread. A goroutine runs until it blocks, and then the seed
//     determines which runnable goroutine is scheduled next.
//   - Time is simulated. The clock starts at 2026-01-01 00:00 UTC, advances by up to 2 µs on each
//     goroutine switch, and jumps to the next timer when all goroutines are blocked. Simulating a
//     day therefore takes only as long as the computation that the program performs during that
//     day.
//   - The seed also determines the output of math/rand, crypto/rand and hash/maphash, the iteration
//     order of maps, and the case that a select statement chooses.
//   - A garbage collection runs to completion while the goroutine that triggered it is suspended,
//     and does not affect scheduling. As a result, adding log output to a program does not change
//     the run, provided that its timestamps are taken under [IgnoreClockReads].
//   - The environment, the process ID, the host name and the number of CPUs (one) are constant.
//
// # Restrictions
//
// The program must not wait for external events, such as sockets, child processes or signals
// (signal.Notify is a no-op). It may use files, but their contents are an input to the run, just
// like the arguments.
//
// Goroutines are never preempted, so a goroutine that never blocks hangs the whole program. A loop
// that spins while it waits for another goroutine must call runtime.Gosched.
//
// Go's CPU profiler does not work because it requires a second thread; use perf instead. Maps with
// pointer keys are slow and can hold at most 7,000 entries.
//
// # Machines
//
// A [Machine] is a group of goroutines that can be paused and resumed, or stopped permanently like
// a process after kill -9. The type is available only in programs compiled by Build, which sets the
// simulated build tag.
//
// # WebAssembly
//
// [BuildWasm] compiles a program for browsers. After a call to [Restart] with the same seed, the
// run is identical to the run on Linux, unless it depends on memory addresses (such as the
// iteration order of a large map whose keys are structs containing pointers), on the timing of
// garbage collections (finalizers), or on platform-specific code.
//
// Both Build and BuildWasm require Go 1.26. A newer go command downloads that version automatically
// unless GOTOOLCHAIN forbids it. Build also requires Linux.
package seeded
