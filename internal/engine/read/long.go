package read

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements long reads, which let an expensive command, such as LRANGE on a huge list,
// run without holding any stripe locks.
//
// An ordinary read locks the stripes of the table that contain its keys. A stripe covers many keys,
// and a writer that is waiting for one holds up all other writers in its partition. A read may
// therefore hold its stripe locks only until it has done command.CheckpointSteps of work or
// produced shortReplyBytes of reply. At that point it is stopped and restarted as a long read. A
// request with more than command.CheckpointSteps keys is treated as a long read from the start.
//
// A long read has two phases:
//
//   - Once the connection's earlier requests have completed, the read locks its stripes again, pins
//     the entries of its keys, and unlocks the stripes. A pinned entry keeps its value even if the
//     key is later changed, so the reply reflects the data at that point. If there are many keys,
//     writers are allowed to proceed during the pinning (see Dataset.VisitKeys).
//   - A separate goroutine runs the commands on the pinned entries. This work cannot be done on the
//     connection's goroutine, because a native connection carries requests from many clients.
//
// As a result, a long read does not delay writes, even writes to the keys that it is reading. See
// docs/design/engine.md. If it is refused memory, it releases its pins, waits, and starts over.

const (
	shortReplyBytes = 4 << 20
	// maxLongReads is the maximum number of concurrent long reads per connection. It bounds the
	// number of large replies that are in memory at the same time.
	maxLongReads = 8
	// After its first freeSteps of work, a long read must acquire Service.longReadSemaphore, which
	// it may then hold for timeSliceSteps at a time. Without this limit, many concurrent long reads
	// would starve Raft and short requests of CPU.
	freeSteps      = 50_000
	timeSliceSteps = 1_000_000
	// hangUpTimeout is how long a read may run if its client has closed its side of the connection.
	// The read is not canceled immediately, because such a client may still be waiting for the
	// reply.
	hangUpTimeout = 5 * time.Second
	// pinnedKeyBytes is the memory overhead of a pinned key, in addition to store.Pinned.Copied.
	pinnedKeyBytes = 192
	// visitedKeyBytes is the memory that pinning needs for each key in the request, whether or not
	// the key exists.
	visitedKeyBytes = 64
	// pinChargeBytes is the granularity at which a long read charges memory to its lease. Amounts
	// below it are not charged.
	pinChargeBytes = 64 << 10
)

// longRead holds the state of a long read from the time that it pins its keys. It implements
// request.Step.
type longRead struct {
	executor
	origin  *pendingRead             // takes over again if the read has to wait for memory
	entries map[string]*store.Pinned // the keys that exist
	// pins lists every pinned entry, including any that a writer replaced during the pinning.
	pins      []*store.Pinned
	charged   int           // bytes charged for entries and copied blobs
	stepsLeft int           // steps remaining in the current time slice
	semaphore chan struct{} // the Service semaphore currently held, or nil
	began     time.Time
	bundled   bool // see request.MaxBundleTime
}

// pin performs the first phase of a long read by pinning the entries of the request's keys. Like
// executor.run, it also returns the keys' partition. The caller must then call either start or
// release.
func (x *executor) pin(r *request.Request, partition *partition.Partition) (*longRead, *partition.Partition) {
	e := &x.entry
	l := &longRead{origin: x.pending, entries: map[string]*store.Pinned{}, stepsLeft: freeSteps}
	l.executor = executor{service: x.service, client: x.client, out: x.out, now: x.now, long: l}
	// Do not count the lookups below as keyspace hits or misses. The commands look up their keys
	// again when they run on the pinned entries, and are counted then.
	x.counts = false
	keys := slices.Collect(r.Keys())
	uncharged := 0
	for _, key := range keys {
		x.locks.Add(x.service.Locate(x.slots, key))
		uncharged += visitedKeyBytes + len(key)
	}
	keyAt := func(i int) []byte { return keys[i] }
	x.service.VisitKeys(&x.locks, len(keys), keyAt, func(i int, changed bool) {
		key := keys[i]
		// A writer changed this key after it was visited, so its entry must be pinned again.
		if changed {
			delete(l.entries, string(key))
		}
		if l.stopped || l.entries[string(key)] != nil {
			return
		}
		if at := x.service.Locate(x.slots, key); x.lookUp(at, key, e) {
			pinned := at.Stripe().Pin(e, l.take)
			l.entries[string(key)] = pinned
			l.pins = append(l.pins, pinned)
			uncharged += pinnedKeyBytes + pinned.Copied
		}
		if uncharged >= pinChargeBytes && l.take(uncharged) {
			uncharged = 0
		}
	})
	defer x.locks.Unlock()
	// Apart from the stripe locks, a key can be locked by a transaction that is prepared but not
	// yet finished in two-phase commit. In that case, this call records the transaction, and
	// pendingRead.confirm then rejects the pinned entries so that the read can wait for it.
	x.blockedByLock(r)
	return l, cmp.Or(x.locks.Only(), partition)
}

// find copies the pinned entry for key into e, and reports whether the key exists.
func (l *longRead) find(key []byte, e *store.Entry) (found bool) {
	pinned := l.entries[string(key)]
	if pinned == nil {
		return false
	}
	*e = pinned.Entry
	if idle := l.service.Set.Idle; l.touches && idle.Enabled() {
		idle.Access(l.service.Partition(key), key, true)
	}
	return true
}

// start performs the second phase of a long read by running the commands on a new goroutine. The
// reply is written to w, because only the connection's goroutine may use the connection's output
// buffer.
func (l *longRead) start(r *request.Request, w *resp.Writer, info dataset.Receipt) {
	out := l.out
	out.W = w
	out.InOrder = false
	out.Step = l
	l.origin.reader.longReads++
	l.began = time.Now()
	l.bundled = r.Bundled
	l.service.Background.Go(func() {
		w.Begin(out.Lease)
		l.runCommands(r)
		l.endAttempt()
		out.Runs.Time += time.Since(l.began)
		if key := r.FirstKey(); key != nil {
			l.service.RecordSlow(r, l.service.Partition(key), out.Runs.Time)
		}
		l.release()
		l.reportMisses()
		if l.stopped {
			out.Err = cmp.Or(out.Err, l.checkStop())
		}
		if out.Err == nil {
			l.service.AddReceipt(&r.Options, out, info)
		}
		out.Done()
	})
}

// take charges memory until the read finishes. If it is refused, take stops the read and returns
// false.
func (l *longRead) take(bytes int) bool {
	if !l.out.Lease.Grow(bytes) {
		l.out.Err = l.out.Lease.Err()
		l.stopped = true
		return false
	}
	l.charged += bytes
	return true
}

// MayContinue implements command.Checkpoint. An ordinary read is stopped at its first checkpoint. A
// long read continues, but queues for a new time slice when it has used up the current one.
func (x *executor) MayContinue(steps int) bool {
	l := x.long
	if l == nil || l.checkStop() != nil {
		x.stopped = true
		return false
	}
	l.stepsLeft -= steps
	if l.stepsLeft < 0 {
		l.releaseSemaphore()
		l.stepsLeft = timeSliceSteps - steps
		l.semaphore = x.service.longReadSemaphore
		// This one step exceeds a whole time slice and cannot be interrupted. It uses a separate
		// semaphore so that it does not hold up other long reads.
		if l.stepsLeft <= 0 {
			l.semaphore = x.service.longStepSemaphore
		}
		queued := time.Now()
		l.semaphore <- struct{}{}
		// Time spent in the queue does not count as execution time.
		l.out.Runs.Time -= time.Since(queued)
	}
	return true
}

// checkStop returns the reason why the read must be aborted, or nil if it may continue. Once it has
// returned an error, it never returns nil again.
func (l *longRead) checkStop() error {
	client := l.client.State()
	switch {
	case l.service.Ctx.Err() != nil, client.Closed.Load():
		return dataset.ErrShuttingDown
	case client.HungUp.Load() && time.Since(l.began) > hangUpTimeout:
		return resp.Errf("the read was canceled because the client closed the connection")
	case l.bundled && time.Since(l.began) > request.MaxBundleTime:
		return command.ErrWorkLimit
	}
	return nil
}

func (l *longRead) releaseSemaphore() {
	if l.semaphore != nil {
		<-l.semaphore
		l.semaphore = nil
	}
}

// release frees the read's semaphore slot, pinned entries and charged memory.
func (l *longRead) release() {
	l.releaseSemaphore()
	for _, pinned := range l.pins {
		pinned.Release()
	}
	l.entries = nil
	l.pins = nil
	l.out.Lease.Shrink(l.charged)
}

// Resume implements request.Step. It runs when the long read has finished, and wakes the reads that
// were held back by maxLongReads. It wakes all of them, because a single read might fail before
// starting and would then never wake the next.
func (l *longRead) Resume(out *request.Reply, _ int64) (complete bool) {
	rd := l.origin
	reader := rd.reader
	reader.longReads--
	for _, waiting := range reader.waitingReads {
		waiting.Done()
	}
	reader.waitingReads = nil
	if rd.awaitMemory(out) {
		out.Step = rd
		reader.copiedBytes += rd.request.Size()
		return false
	}
	reader.finished(nil)
	return true
}
