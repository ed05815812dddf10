// Package optimistic implements the engine's strategy for requests whose writes are known only
// after they have run: scripts, and commands or transactions that no single partition can execute.
// Package engine describes how a strategy is chosen.
//
// Such a request is called a job. A job runs outside the log, on private copies of the keys that it
// uses, and holds no locks. Its writes are then committed in a log entry that first checks the
// version of every key that was copied. If all checks pass, the job behaves as if it had run at the
// moment when the entry was applied. If a check fails, which is called a conflict, nothing is
// written and the job runs again. Each run is called an attempt.
//
// # Lanes and batches
//
// Jobs that use the same keys would constantly conflict if they ran in parallel, so they are queued
// in the same lane. The goroutine that serves a lane takes the waiting jobs as a batch (jobBatch),
// runs them one after another on the same copies, and commits them together with one log entry per
// partition. Each job sees the writes of the jobs before it, and the whole batch pays for only one
// commit. A job that runs for more than 20 ms is slow: it leaves the lane and continues on its own
// goroutine, so that it does not delay unrelated jobs.
//
// # Reservations
//
// Retrying alone does not guarantee progress, because a job can never commit if its keys change
// more often than it can run. After its second conflict, a job therefore reserves the keys that it
// used, and after its third, their whole partitions. A reservation delays other writes for a
// limited time (see package reserve). It is only an aid to progress; the version checks still
// decide whether the job commits.
//
// # Expiry
//
// Time passes while a job runs, but the job sees all keys as of a single time (workspace.now). Its
// window lasts from that time until the first of the keys that it has seen expires. There is one rule
// for all jobs: a job takes effect within its window, or not at all. It can therefore never extend a
// key that another client has seen expire.
//
// Among thousands of expiring keys, a window is a millisecond long, and has closed before the job has
// run. Such a miss is not a conflict. The job is scheduled instead: its next attempt runs as of a time
// in the future, and waits for that time before it commits. The distance to that time is the lead:
//
//	time   0          100                  200        275
//	       run as of 0 | run as of 275      | wait     | commit
//	       missed      | lead = 150 + 25 ms
//
// To the job, the keys that expire before 275 are already gone, as if it had arrived at 275. Other
// clients use these keys as usual in the meantime, and the version checks detect their writes. If the
// job is late again, its lead doubles.
//
// A commit takes longer than a millisecond too, so the leaders hold the window open for it: once the
// window has ended, other requests wait for the commit's outcome (see partition.ExpiryHold). Nothing of
// this is in the log. The entry is an ordinary commit whose timestamp lies in the window, and replicas,
// standbys and the change log see a script that ran at that time.
//
// Eviction and the removal of expired hash fields do change keys, but they avoid the reserved ones.
//
// # Pipelined commits
//
// In a cluster, a commit takes a round of Raft. Instead of waiting for it, a lane runs its next
// batch on top of the uncommitted writes. The new batch's entry checks a key that the previous
// batch wrote (the guard key), so it fails whenever the previous entry failed. See pipeline.go.
//
// # Structure
//
// A workspace executes a job's commands. It obtains keys from a source, and a supervisor decides
// how long it may run. A committer makes the writes of a batch take effect. There are four
// combinations, and jobBatch.execute chooses among the first three:
//
//	                            source            supervisor      committer
//	standalone node             standaloneSource  jobBatch        standaloneCommitter
//	one partition of a cluster  partitionSource   jobBatch        partitionCommitter
//	across partitions           clusterSource     jobBatch        clusterCommitter
//	in place (a fast path)      inPlaceSource     inPlaceAttempt  (inplace.Transaction)
//
// The files are best read in the following order. The first group is the general path:
//
//	job*.go            the life of a job, from request to reply
//	lane.go            scheduling: which jobs run together, and which must wait
//	batch.go           the main loop: run the jobs, commit, and retry after a conflict
//	batch_pool.go      reusing batches, and limiting their number and memory
//	workspace*.go      executing a job's commands, and accounting for their memory
//	source.go          the source, copySource and supervisor interfaces
//	copies.go          the private copies of the keys
//	whole_values.go    logging or deferring the results of commands that span partitions
//	*_standalone.go    the source and committer for a standalone node
//	*_partition.go     the source and committer for one partition of a cluster
//	*_local.go         code shared by those two
//	batch_commit.go    building the log entries
//
// The second group handles special cases:
//
//	batch_reserve.go   reservations after conflicts; contention.go reserves in advance
//	expiry.go          windows, and scheduling a job that has missed its window
//	batch_slow.go      slow jobs; slow_semaphore.go limits how many run at a time
//	batch_bulk.go      extra time and larger entries for jobs that process a lot of data
//	retries.go         client retries; keyless.go covers jobs without declared keys
//	messages.go        PUBLISH inside a job
//	script*.go         EVAL and FCALL, aborting scripts, and FT.INFO in scripts
//	listing.go         KEYS, FLUSHDB and similar commands inside a job
//	progress.go        how long such a job may keep other writes waiting
//	source_cluster.go  copying keys from any node
//	commit_cluster.go  two-phase commit; delay.go handles unresponsive partitions
//	replay.go          the job with which a standby applies another cluster's writes
//	idle.go            OBJECT IDLETIME, and when a job resets idle times
//	migrate.go         the steps of MIGRATE
//
// The last group contains fast paths, which produce the same results as the general path:
//
//	two_step.go        cross-partition reads that run on any node
//	in_place.go        short jobs that run directly on a standalone node's tables
//	pipeline.go        pipelined commits in a cluster
//	piggyback.go       piggybacked commands: workers' pops run in the lane of their queue's scripts
//
// # Invariants
//
//   - A job changes nothing before it commits, so it can be aborted, postponed or rerun at any
//     time.
//   - If a command in a script or transaction exceeds a limit, or the reply does, the whole job is
//     aborted.
//   - A commit checks every key whose version its jobs have read, and takes effect within their
//     window. Correctness does not depend on reservations, except for jobs that list keys.
//   - A batch takes effect only if all batches that were in flight before it have taken effect.
//   - A job's memory is charged to its request's lease before it is allocated. A job that is refused
//     memory frees everything, waits in its lane, and runs again (job_memory.go).
//
// # Goroutines and locks
//
// Every lane that has jobs is served by one goroutine, and every slow job has a goroutine of its
// own. A jobBatch, including its workspace and copies, is owned by one of these goroutines at a
// time and needs no locking. lane.mu guards a lane's queue, Scripts.mu guards the list of running
// scripts, and slowSemaphore.mu guards the queue of slow jobs. No goroutine holds more than one of
// these locks at a time.
package optimistic
