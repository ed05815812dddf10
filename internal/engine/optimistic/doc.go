// Package optimistic is the engine's strategy for requests whose writes are known only after they have
// run: scripts, and commands or transactions that no single partition can execute. The comment of package
// engine explains why it works. Read the files in this order:
//
//	job.go         a request, from its start to its reply
//	lane.go        which jobs run together, and which wait
//	slow_semaphore.go  the limit on slow scripts
//	batch.go       the loop: attempt, commit, and what follows a conflict
//	batch_*.go     its log entry, and its reservations
//	pipeline.go    in a cluster, batches that run while earlier ones are being committed
//	workspace*.go  the copies of the keys, and the commands on them
//	across*.go     in a cluster, the reservations and the commit for jobs with keys of several partitions
//	script*.go     Lua, and ending a script
//	replay.go      on a standby, the job that applies the writes of its source
//	in_place.go      on a single node, the attempt on the tables themselves that comes before a job
//
// # Invariants
//
//   - A job changes nothing before its commit. So it can be ended, postponed or repeated at any time.
//   - A commit checks every key that its jobs have used. Only progress depends on reservations, except for
//     jobs that list keys.
//   - A batch takes effect only if all batches that were in flight before it have.
//   - All memory of a job is charged before it is allocated (workspace_memory.go).
package optimistic
