// Package hang ends a test or a program when the code of an exercise does not return, and prints where it is.
//
//	func TestMain(m *testing.M) { hang.Main(m) }
//
// A background goroutine samples all stacks. A call of an exercise counts as the same call for as long as every
// sample finds it on the same goroutine, with the same callers. It is stuck if, during that call,
//
//   - the process uses a second of CPU time, or three if the call sometimes waits (an endless loop),
//   - the heap grows by 512 MiB (an endless loop that appends), or
//   - no goroutine is able to run for five seconds (a deadlock, or a loop that sleeps).
//
// Time spent waiting for a CPU or for a disk does not count. So an overloaded machine or a breakpoint delays
// the report, but does not cause one.
package hang
