// Package hang detects exercise code that never returns. It prints where the code is stuck and
// terminates the test or program.
//
//	func TestMain(m *testing.M) { hang.Main(m) }
//
// A background goroutine periodically samples all stacks. It assumes that a call to an exercise
// function is still in progress as long as every sample finds the function on the same goroutine
// with the same callers. The call is considered stuck if any of the following happens before it
// returns:
//
//   - The process uses one second of CPU time, or three seconds if the call sometimes blocks (an
//     endless loop).
//   - The heap grows by 512 MiB (an endless loop that appends).
//   - The stack grows to 32 MiB (an endless recursion).
//   - No goroutine is runnable for five seconds (a deadlock, or a loop that sleeps).
//
// Time spent waiting for a CPU or a disk does not count, so an overloaded machine or a debugger
// breakpoint can delay a report but cannot cause one.
package hang
