// Package metrics collects a server's statistics: counters, latency histograms, logs of slow and
// large commands, and traces. The front ends record into it, and INFO, the admin API and
// the console read from it. It does not depend on sessions or on the server.
//
// The connections of one event loop share a LoopCounters, and a reader adds up those of all loops. A
// command that is executed on its own updates the shared counters directly:
//
//	counters.Commands[spec.ID].Observe(took, failed)
//	counters.Hits.Add(1)
//
// For a pipelined GET, updating shared counters and reading the clock would take as long as the
// command itself. A connection therefore treats the commands that it received in one piece of input
// as a batch. It counts them in a private CommandTally, and adds the totals to the shared counters
// at the end of the batch:
//
//	tally.Begin()
//	tally.Count(&counters.Commands[spec.ID]) // for each command
//	tally.End(counters, tally.PerCommand(time.Since(tally.Began)))
//
// # Latency
//
// Commands in a batch are not timed individually. Each one is recorded with the duration of the
// whole batch divided by the number of commands. A command that completes after its batch is
// recorded with the time until its reply was ready. If a reply has to wait for the log to be
// synced, the server adds that wait to the latency.
//
// # Memory
//
// Counting does not allocate. Error codes, logged commands and events are all bounded in both
// number and size.
package metrics
