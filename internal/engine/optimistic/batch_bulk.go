package optimistic

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A bulk job works through much data, like a script that retries 200,000 failed jobs of a queue. Often no other
// request can shrink that data, so a fixed limit would stop the queue forever. See docs/decisions/0128.
//
// A bulk job reserves its keys after its first conflict. It never reserves whole partitions for a conflict,
// because it could not finish within reserve.Brief.

const (
	// A job earns timePerByte for its memory: about a second for each MiB. From minBulkTime on, it is a bulk job.
	timePerByte = time.Microsecond
	minBulkTime = time.Second
	// maxBulkJobs is below script.Concurrency, so that slow scripts on other keys need not wait for bulk jobs.
	maxBulkJobs = 3
	// maxBulkConflicts replaces maxConflicts, because each attempt may delay other writes for seconds.
	maxBulkConflicts = 10
	// maxRefreshes is bufferBudget.refreshes for a job that has left its lane.
	maxRefreshes = 4

	// largeCommitBytes is the size above which entries get a reservation of memory.
	largeCommitBytes = 4 << 20
	// A node has an entry itself, and copies in the log's queue and in the change log.
	standaloneCopies = 3
	// Raft and two-phase commit add one each.
	replicaCopies = 5
)

// extraTime returns how much longer than usual the first job may run and keep its keys reserved. A job earns time
// only by new work on stored data, so an endless loop is still ended. It earns none if its user may only read, or
// if it stops the writes to other keys.
func (b *batch) extraTime() time.Duration {
	j := b.taken[0]
	if !b.leftLane || b.listed || j.listsKeys || !j.request.Rights().MayWrite() {
		return 0
	}
	m := &b.ws.memory
	if b.ws.job == j {
		input := b.copied + int64(j.request.Size())
		work := min(int64(m.bytes)+min(int64(m.received), input), luaExpansion*input)
		j.earned = max(j.earned, time.Duration(work)*timePerByte)
	}
	if running := b.runner.bulkJobs.Load(); !b.isBulk && j.earned >= minBulkTime && running < maxBulkJobs {
		b.isBulk = b.runner.bulkJobs.CompareAndSwap(running, running+1)
	}
	if !b.isBulk {
		return 0
	}
	extra := min(j.earned, b.runner.Live.Current().BulkTimeout)
	b.cluster.Extend(extra)
	return extra
}

// restartEarly reports whether the first attempt of a bulk job across partitions should end now, because another
// write has changed one of its first keys. These are usually the lists of a queue. The next attempt reserves only
// the keys so far, which saves most of a run and a refused commit.
func (b *batch) restartEarly() bool {
	const firstKeys = 64
	j := b.ws.job
	if !b.isBulk || j.scope != Coordinated || j.conflicts > 0 || b.ws.writes == 0 {
		return false
	}
	if !slices.ContainsFunc(b.used[:min(len(b.used), firstKeys)], b.hasNewerVersion) {
		return false
	}
	j.conflicts++
	j.restartedEarly = true
	return true
}

func (b *batch) hasNewerVersion(k usedKey) bool {
	if !b.runner.Leadership.HasReplica(k.Partition) {
		return false
	}
	stripe := k.Stripe()
	stripe.Lock()
	defer stripe.Unlock()
	var e store.Entry
	return dataset.LiveVersion(k.KeyLocation, []byte(k.key), &e, b.ws.now) > k.version
}

func (b *batch) endBulk() {
	b.budget.refreshes = 0
	if b.isBulk {
		b.runner.bulkJobs.Add(-1)
		b.runner.bulkEnded.Store(time.Now().UnixNano())
	}
}

// BulkWait returns how much longer than usual a proxy should wait for this node. It is 0 unless a bulk job or a
// large commit may be delaying other requests.
func (e *Runner) BulkWait() time.Duration {
	committing := time.Now().UnixNano() < e.largeCommitEnds.Load()
	if !committing && e.bulkJobs.Load() == 0 && !e.reservations.HasExtraTime() {
		return 0
	}
	const runs = 2 // the first one often ends with a conflict
	return runs * e.Live.Current().BulkTimeout
}

// expectLargeCommit estimates until when this node's replicas are busy with entries of some size. The job's end
// does not show that, because they may apply the entries later.
func (e *Runner) expectLargeCommit(entryBytes int) {
	duration := min(time.Duration(entryBytes)*timePerByte, e.Live.Current().BulkTimeout)
	if end := time.Now().Add(duration).UnixNano(); end > e.largeCommitEnds.Load() { // either end of a race will do
		e.largeCommitEnds.Store(end)
	}
}

// waiveDeadline replaces the deadline of the running job with a limit for each run, if it is a bulk job or may
// have waited for one. Otherwise each cleanup of a queue would fail the scripts of its workers.
func (b *batch) waiveDeadline() {
	j := b.ws.job
	if j.deadline.IsZero() {
		return
	}
	arrived := j.deadline.Add(-j.runTime())
	waited := b.runner.bulkEnded.Load() > arrived.UnixNano() || (j.waitsFor != nil && j.waitsFor.Extra > 0)
	if waited || b.runner.BulkWait() > 0 {
		j.deadline = time.Time{}
		j.timeLimit = j.runTime()
	}
}

// ordinaryBytes returns the size of the entry or reply that a single value can have. The node's queues are made
// for that size, so it needs no reservation.
func (e *Runner) ordinaryBytes() int {
	const overhead = 1 << 20
	return int(e.MaxValueBytes()) + overhead
}

// finalEntries is entries for a commit that no other job of the attempt follows. It reserves the memory of large
// entries on this node and on all replicas, until release is called.
func (b *batch) finalEntries(
	always []*partition.Partition, checkPredecessors bool,
) (parts []partition.Part, release func(), err error) {
	e := b.runner
	size := 0
	if b.ws.memory.bytes > largeCommitBytes {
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
	parts[0].Large = b.ws.memory.bytes > batchBytes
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

// chargeCommit frees the copies of the keys, and charges the memory for entries of this size. The memory of the
// copies stays charged for the new data.
func (b *batch) chargeCommit(size int) error {
	b.dropCopies(false)
	b.shrinkTable()
	b.usedAt = map[string]int{}
	ops := 0
	for _, writes := range b.logs {
		ops += len(writes.Ops)
	}
	needed := b.runner.memoryOfEntries(size)
	if needed > 0 { // the collector cannot keep up with a few huge allocations, so it must free the Lua values first
		b.runner.Memory.Budget().Refresh()
	}
	return b.ws.memory.add(max(needed-2*ops, 0)) // see opBytes
}

// memoryOfEntries returns the memory that this node must reserve to log and apply entries of some size.
func (e *Runner) memoryOfEntries(size int) int {
	// A script must be able to write and return the largest value with the lowest buffer-limit.
	free := e.ordinaryBytes()
	if e.Buffers.Capacity() == e.Buffers.Limit() { // the process has memory beyond buffer-limit
		free *= 2
	}
	switch {
	case size <= free:
		return 0
	case e.Clustered:
		return replicaCopies * size
	}
	return standaloneCopies * size
}

// reserveForReplica implements transactions.MemoryReserver.
func (e *Runner) reserveForReplica(entryBytes int) (release func(), err error) {
	memory := bufferBudget{runner: e, refreshes: 1}
	memory.account.Open(e.Buffers)
	if n := e.memoryOfEntries(entryBytes); n > 0 {
		err = memory.Take(n + entryBytes) // with the data that the entries add
	}
	if err == nil {
		e.expectLargeCommit(entryBytes)
	}
	return memory.account.Close, err
}
