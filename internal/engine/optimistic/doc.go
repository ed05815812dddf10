// Package optimistic is the engine's strategy for requests whose writes are known only after they have
// run: scripts, and commands or transactions that no single partition can execute. The comment of package
// engine explains why it works.
//
// A workspace executes the commands. It gets their keys from a source, and a supervisor decides how long it
// may run. A committer makes the writes of a batch take effect. batch.execute chooses one of the first three
// combinations:
//
//	                            source            supervisor      committer
//	a single node               standaloneSource  batch           standaloneCommitter
//	one partition of a cluster  partitionSource   batch           partitionCommitter
//	across partitions           clusterSource     batch           clusterCommitter
//	in place (a shortcut)       inPlaceSource     inPlaceAttempt  (inplace.Transaction)
//
// Read the files in this order. The first group is the plain path:
//
//	job.go             a request, from its start to its reply, and its outcome
//	lane.go            which jobs run together, and which wait
//	batch.go           the loop: attempt, commit, and what follows a conflict
//	workspace*.go      the commands of a job, and their memory
//	source.go          the interfaces source, copySource and supervisor
//	copies.go          the copies of the keys
//	*_standalone.go    the source and the committer of a single node
//	*_partition.go     those of one partition of a cluster
//	*_local.go         the steps that these two share; batch_commit.go builds the entries
//
//	batch_reserve.go   reservations after conflicts; contention.go makes them in advance
//	batch_slow.go      slow jobs; slow_semaphore.go limits their number
//	batch_bulk.go      more time and larger entries for jobs that work through much data
//	retries.go         a request that its client repeats; keyless.go if it has no declared keys
//	messages.go        PUBLISH in a job
//	script*.go         EVAL and FCALL, and ending a script
//	listing.go         KEYS, FLUSHDB and their relatives in a job
//	source_cluster.go  copies from any node
//	commit_cluster.go  two-phase commit; delay.go if a partition does not answer
//	replay.go          on a standby, the job that applies the writes of another cluster
//	idle.go            OBJECT IDLETIME, and when a job resets idle times
//	migrate.go         the steps of MIGRATE
//
//	two_step.go        a shortcut for reads across partitions, which run on any node
//	in_place.go        a shortcut on a single node, with source_in_place.go
//	pipeline.go        another one in a cluster: batches that run while earlier ones are being committed
//	guests.go          a third one: the pops of blocked workers run in the lane of their queue's scripts
//
// # Invariants
//
//   - A job changes nothing before its commit. So it can be ended, postponed or repeated at any time.
//   - If a limit rejects a command of a script or transaction, or its reply, the whole job is aborted.
//   - A commit checks every key that its jobs have used, unless they had flushed its database before. Only
//     progress depends on reservations, except for jobs that list keys.
//   - A batch takes effect only if all batches that were in flight before it have.
//   - All memory of a job is charged before it is allocated (workspace_memory.go).
//
// # Goroutines and locks
//
// A lane with jobs has one goroutine, and each slow job has another one. A batch, with its workspace and its
// copies, belongs to one of them at a time, and needs no lock. lane.mu guards the queue of a lane, Scripts.mu
// the list of running scripts, and slowSemaphore.mu the queue of slow jobs. No goroutine holds two of them.
package optimistic
