// Package seeded builds Go programs whose runs repeat exactly: the same program with the same seed
// and arguments does the same, event for event, on a busy machine too. The program is ordinary Go,
// with goroutines, channels, locks and timers. Package world runs whole clusters this way.
//
//	err := seeded.Build(ctx, "/tmp/program", "./sim/run")
//	output, err := seeded.Command(ctx, 7, "/tmp/program", "-nodes", "3").CombinedOutput()
//
// By hand, SEED=7 /tmp/program -nodes 3 does the same.
//
// # How it works
//
// Build gives the compiler edited copies of some files of Go's runtime (go build -overlay); the Go
// installation stays as it is. The edits (edits.go) insert statements that call _runtime/seeded.go,
// which is added to package runtime:
//
//   - One thread runs everything. A goroutine runs until it waits; then the seed chooses the next one
//     of those that can run.
//   - Time passes only when goroutines take turns (up to 2 µs each), and jumps to the next timer
//     when all wait. So a day takes as long as what the program computes in it. The clock begins at
//     2026-01-01 00:00 UTC.
//   - The seed also decides about math/rand, crypto/rand, hash/maphash, the order of maps, and what
//     select chooses.
//   - A garbage collection happens between two steps of the goroutine that caused it, and changes
//     nothing else. So a run stays the same when the program prints more.
//   - The environment, the process ID, the host name and the number of processors (one) are constant.
//
// # What a program must not do
//
// It must not wait for anything outside of it: sockets, child processes, signals (signal.Notify
// does nothing). Files work; their content is an input of the run, like the arguments. A goroutine
// that never waits stops the program: a loop that waits for another goroutine has to call
// runtime.Gosched. CPU profiles need a second thread; perf works. A map with pointers as keys is
// slow, and holds at most 7,000.
//
// # Machines
//
// A [Machine] is a group of goroutines that can be stopped and resumed, or stopped permanently like a
// process after kill -9. It exists in programs built by Build only (build tag faketime).
//
// # WebAssembly
//
// [BuildWasm] builds the same for browsers. After [Restart] with the same seed, the run is the same
// as on Linux, unless it depends on addresses (the order of a large map whose keys are structs with
// pointers), on the moments of garbage collections (finalizers), or on code that differs between systems.
//
// Both need Go 1.26, which a newer go command downloads unless GOTOOLCHAIN forbids it. Build needs
// Linux.
package seeded
