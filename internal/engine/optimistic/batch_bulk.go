package optimistic

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file gives extra time and memory to bulk jobs. A bulk job is a job that processes a lot of
// stored data, such as a script that requeues 200,000 failed tasks of a work queue. Often no other
// request can shrink that data, so a fixed time limit would block the queue forever. Instead, a
// job's time allowance grows with the amount of data that it processes. For example, 20 MB of data
// earns 20 seconds, up to the bulk-timeout setting. See docs/design/scripts.md.
//
// Jobs wait in queues called lanes, and run in batches (jobBatch). A slow job leaves its lane and
// continues alone in its batch, as b.taken[0]. Only such a job can become a bulk job.
//
// If another client changes a job's keys before the commit (a conflict), the job must run again.
// After its first conflict, a bulk job reserves its keys, which delays other writes to them. Unlike
// other jobs, it never escalates to reserving whole partitions, because it could not finish within
// the short time for which a partition may keep other writes waiting (reserve.Brief).
//
// The second half of the file reserves memory for the large log entries that such jobs produce.

const (
	// A job is allowed timePerByte of extra time for each byte of data that it processes, or about
	// one second per MiB. It becomes a bulk job once its allowance reaches minBulkTime.
	timePerByte = time.Microsecond
	minBulkTime = time.Second
	// A command that takes at least minLongSteps earns timePerStep for each of them, which is several
	// times their usual cost. See workTime.
	minLongSteps = 64
	timePerStep  = 2 * time.Microsecond
	// maxBulkJobs is the maximum number of concurrent bulk jobs. It is less than
	// script.Concurrency, so that slow scripts on other keys do not have to wait for bulk jobs.
	maxBulkJobs = 3
	// maxBulkConflicts replaces maxConflicts for bulk jobs, because each of their attempts may
	// delay other writes for seconds.
	maxBulkConflicts = 10

	// largeCommitBytes is the entry size above which memory is reserved before the commit.
	largeCommitBytes = 4 << 20
	// standaloneCopies is how many copies of an entry a standalone node holds: the entry itself,
	// one in the log's queue, and one in the change log.
	standaloneCopies = 3
	// replicaCopies is the same number for a replica. Raft and two-phase commit each add one copy.
	replicaCopies = 5
)

// extraTime returns how much longer than usual the first job may run and keep its keys reserved. As
// a side effect, it marks the batch as a bulk job once the job qualifies.
//
// Apart from workTime, which has a fixed maximum, the allowance grows only when the job processes more
// stored data, so an endless loop is still aborted. A job receives no extra time if its user has
// read-only access, or if it lists keys and may not renew its reservation.
func (b *jobBatch) extraTime() time.Duration {
	j := b.taken[0]
	lists := b.listed || j.listsKeys
	if !b.leftLane || (lists && !j.renewsListing) || !j.request.Permissions().MayWrite() {
		return 0
	}
	if b.ws.job == j {
		// Measure the work by the memory that the job holds plus the replies that its script has
		// received. Cap it at a multiple of the input (the copied keys and the request), so that a
		// script cannot earn time by generating data.
		input := b.copied + int64(j.request.Size())
		received := min(int64(b.ws.scriptUsage.received), input)
		work := min(int64(b.ws.memory.held())+received, luaExpansion*input)
		earned := time.Duration(work)*timePerByte + b.progress.scanTime() + b.workTime()
		j.timeAllowance = max(j.timeAllowance, earned)
	}
	// A job that lists keys is exempt from maxBulkJobs, because the others may be waiting for it.
	running := b.runner.bulkJobs.Load()
	if !b.isBulk && j.timeAllowance >= minBulkTime && (running < maxBulkJobs || lists) {
		b.isBulk = b.runner.bulkJobs.CompareAndSwap(running, running+1)
	}
	if !b.isBulk {
		return 0
	}
	extra := min(j.timeAllowance, b.runner.Live.Current().BulkTimeout)
	b.cluster.Extend(extra)
	return extra
}

// workTime returns the extra time that the running job has earned by going over the same data repeatedly,
// as with thousands of ZUNIONSTORE calls. What takes Redis a second can take more than scriptTimeout on
// a busy node. A loop of such commands may also be endless, however, so it earns at most twice
// scriptTimeout, and only for a user who could disrupt all clients anyway. A loop that polls a key earns
// nothing, because its commands are short.
func (b *jobBatch) workTime() time.Duration {
	if b.ws.longWork == 0 || !b.ws.caller.Permissions().MayWriteEveryKey() {
		return 0
	}
	// Time that has not been needed yet must not make the job one of the few bulk jobs.
	needed := time.Since(b.jobStart)
	return min(time.Duration(b.ws.longWork)*timePerStep, needed, 2*time.Duration(b.runner.Running.timeout.Load()))
}

// restartEarly reports whether to abort the first attempt of a cross-partition bulk job now,
// because another write has already changed one of the first keys that it used. Those keys are
// usually the lists of a work queue. The commit would fail anyway, so restarting saves most of a
// run and a rejected commit. The next attempt reserves only the keys that have been discovered so
// far.
func (b *jobBatch) restartEarly(now time.Time) bool {
	const (
		firstKeys = 64
		// A transaction asks before each command, which is much cheaper than looking up firstKeys.
		interval = time.Millisecond
	)
	j := b.ws.job
	if !b.isBulk || b.listed || j.scope != Coordinated || j.conflicts > 0 || b.ws.writes == 0 {
		return false
	}
	if now.Sub(j.firstKeysChecked) < interval {
		return false
	}
	j.firstKeysChecked = now
	if !slices.ContainsFunc(b.used[:min(len(b.used), firstKeys)], b.hasNewerVersion) {
		return false
	}
	j.conflicts++
	j.restartedEarly = true
	return true
}

// hasNewerVersion reports whether this node's replica shows that k has been written since it was
// copied.
func (b *jobBatch) hasNewerVersion(k usedKey) bool {
	if !b.runner.Leadership.HasReplica(k.Partition) {
		return false
	}
	stripe := k.Stripe()
	stripe.Lock()
	defer stripe.Unlock()
	var e store.Entry
	return dataset.LiveVersion(k.KeyLocation, []byte(k.key), &e, b.ws.now) > k.version
}

// endBulk stops counting the batch as a bulk job, and records the time for waiveDeadline.
func (b *jobBatch) endBulk() {
	b.budget.refreshes = 0
	if b.isBulk {
		b.runner.bulkJobs.Add(-1)
		b.runner.bulkEnded.Store(time.Now().UnixNano())
	}
}

// BulkWait returns how much longer than usual a proxy should wait for this node. It returns 0
// unless a bulk job, a large commit or a slow log entry may be delaying requests.
func (e *Runner) BulkWait() time.Duration {
	if wait := e.bulkJobWait(); wait > 0 {
		return wait
	}
	// An entry cannot be aborted, so a timeout would only hide its outcome. One that has outlasted
	// bulk-timeout may never end, however.
	limit := e.Live.Current().BulkTimeout
	for _, p := range e.Present() {
		if ran := p.Raft().ApplyingFor(); ran >= minBulkTime && ran < limit {
			return limit
		}
	}
	return 0
}

// bulkJobWait is the part of BulkWait that concerns jobs, and is cheap enough to call for every command.
func (e *Runner) bulkJobWait() time.Duration {
	committing := time.Now().UnixNano() < e.largeCommitEnds.Load()
	if !committing && e.bulkJobs.Load() == 0 && !e.reservations.HasExtraTime() {
		return 0
	}
	const runs = 2 // the first run often ends in a conflict
	return runs * e.Live.Current().BulkTimeout
}

// expectLargeCommit estimates how long this node's replicas will be busy with entries of the given
// size, and records the time for BulkWait. An estimate is needed because the replicas may apply the
// entries after the job has finished.
func (e *Runner) expectLargeCommit(entryBytes int) {
	duration := min(time.Duration(entryBytes)*timePerByte, e.Live.Current().BulkTimeout)
	// The race between the load and the store is harmless, because either estimate will do.
	if end := time.Now().Add(duration).UnixNano(); end > e.largeCommitEnds.Load() {
		e.largeCommitEnds.Store(end)
	}
}

// waiveDeadline replaces the running job's absolute deadline with a time limit per run, if the job
// is a bulk job or may have been waiting for one. Otherwise every large cleanup of a work queue
// would make its workers' scripts time out.
func (b *jobBatch) waiveDeadline() {
	j := b.ws.job
	if j.deadline.IsZero() {
		return
	}
	arrived := j.deadline.Add(-j.runTime())
	waited := b.runner.bulkEnded.Load() > arrived.UnixNano() || (j.waitsFor != nil && j.waitsFor.Extra > 0)
	if waited || b.runner.bulkJobWait() > 0 {
		j.deadline = time.Time{}
		j.timeLimit = j.runTime()
	}
}

// ordinaryBytes returns the maximum size of an entry or reply that contains a single ordinary value.
// The node's queues are designed for that size, so no memory has to be reserved for it.
func (e *Runner) ordinaryBytes() int {
	const overhead = 1 << 20
	return int(e.Live.Current().OrdinaryValueBytes()) + overhead
}

// finalEntries is like entries, but is used when no more jobs will run on the batch's copies. If
// the entries are large, it reserves memory for them on this node and on all replicas. The caller
// must call release to return that memory.
func (b *jobBatch) finalEntries(
	always []*partition.Partition, checkPredecessors bool,
) (parts []partition.Part, release func(), err error) {
	e := b.runner
	size := 0
	if b.ws.memory.held() > largeCommitBytes {
		for _, p := range b.usedPartitions(always) {
			size += b.entryBytes(p)
		}
		if len(b.jobs) == 1 {
			b.leaveLane()
		}
		if err := b.chargeCommit(size); err != nil {
			return nil, nil, err
		}
	}
	parts = b.entries(always, checkPredecessors)
	parts[0].Large = b.ws.memory.held() > batchBytes
	clear(b.logs)
	b.logs = b.logs[:0]
	if !e.Clustered || size <= largeCommitBytes {
		return parts, func() {}, nil
	}
	release, err = e.Node.Transactions().ReserveMemory(e.Ctx, parts)
	if err != nil {
		release()
		return nil, nil, err
	}
	e.expectLargeCommit(size)
	return parts, release, nil
}

// chargeCommit frees the copies and charges the memory that is needed to commit entries of the
// given size. The copies' memory remains charged, to cover the data that the entries add.
func (b *jobBatch) chargeCommit(size int) error {
	b.dropCopies(false)
	b.shrinkTable()
	b.usedIndex = map[string]int{}
	ops := 0
	for _, writes := range b.logs {
		ops += len(writes.Ops)
	}
	needed := b.runner.memoryOfEntries(size)
	// The garbage collector cannot keep up with a few huge allocations, so make it free the Lua
	// values first.
	if needed > 0 {
		b.runner.Memory.Budget().Refresh()
	}
	b.budget.chargeTo(b.jobs[0])
	return b.ws.tryCharge(max(needed-2*ops, 0)) // the ops are already charged twice; see opBytes
}

// memoryOfEntries returns how much memory this node must reserve in order to log and apply entries
// of the given size.
func (e *Runner) memoryOfEntries(size int) int {
	// Ordinary sizes need no reservation, because a script must be able to write and return the
	// largest allowed value even with the lowest buffer-limit.
	exemptBytes := e.ordinaryBytes()
	if e.Buffers.Capacity() == e.Buffers.Limit() { // the process has spare memory beyond buffer-limit
		exemptBytes *= 2
	}
	switch {
	case size <= exemptBytes:
		return 0
	case e.Clustered:
		return replicaCopies * size
	}
	return standaloneCopies * size
}

// reserveForReplica implements transactions.MemoryReserver.
func (e *Runner) reserveForReplica(entryBytes int) (release func(), err error) {
	account := new(budget.Account)
	account.Open(e.Buffers)
	if n := e.memoryOfEntries(entryBytes); n > 0 {
		n += entryBytes // the data that the entries add
		if e.Buffers.Shortfall(n) > 0 {
			e.Memory.Budget().Refresh()
		}
		err = e.Host.TakeBuffers(account, n)
	}
	if err == nil {
		e.expectLargeCommit(entryBytes)
	}
	return account.Close, err
}
