package read

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A stripe has many keys, and a writer that waits for it keeps the other writers of its partition waiting. So a
// read may hold its stripes only for command.CheckpointSteps of work and shortReplyBytes of reply. Then it is
// stopped, and begins again as a long read. A read with more keys than these steps is a long read from its start.
//
//   - After the earlier requests of its connection, it locks its stripes again, pins its keys, and unlocks. The
//     read shows the data of that moment. If it has many keys, writers pass meanwhile: see Dataset.VisitKeys.
//   - A separate goroutine runs the commands on the pinned entries. The connection's goroutine must not,
//     because a native connection carries the requests of many clients.
//
// A long read delays no write, not even one to its own keys. See docs/decisions/0080.

const (
	shortReplyBytes = 4 << 20
	// maxLongReads limits the long reads of one connection, because their replies are in memory at the same time.
	maxLongReads = 8
	// After freeSteps, a long read needs Service.longReadSemaphore, and keeps it for timeSliceSteps. Many long
	// concurrent reads would leave no processor for Raft and for short requests.
	freeSteps      = 50_000
	timeSliceSteps = 1_000_000
	// hangUpTimeout limits a read whose client has closed its side of the connection. Such a client may still
	// wait for the reply.
	hangUpTimeout = 5 * time.Second
	// maxRetryPause is the longest pause before a read that has lacked memory runs again.
	maxRetryPause = 20 * time.Millisecond
	// pinnedKeyBytes is the memory of a pinned key, in addition to store.Pinned.Copied.
	pinnedKeyBytes = 192
	// visitedKeyBytes is the memory that each key of the request needs during the pinning, also an absent one.
	visitedKeyBytes = 64
	// pinChargeBytes is the unit in which that memory is charged. The first unit is free.
	pinChargeBytes = 64 << 10
)

// longRead is the state of a long read from its first step on. It implements request.Step.
type longRead struct {
	executor
	reader     *Reader
	entries    map[string]*store.Pinned // has the keys that exist
	pins       []*store.Pinned          // also has the entries that writers have replaced during the pinning
	charged    int                      // bytes for the entries, the copies of their blobs, and the replies
	replyBytes int                      // the part of charged for the replies
	stepsLeft  int                      // until the end of its time slice
	semaphore  chan struct{}            // the one of Service that it holds, or nil
	began      time.Time
	bundled    bool // see request.MaxBundleTime
}

// pin is the first step of a long read: it pins the entries of the request's keys. It also returns their
// partition, as executor.run does. Call start or release next.
func (x *executor) pin(r *request.Request, partition *partition.Partition) (*longRead, *partition.Partition) {
	e := &x.entry
	l := &longRead{reader: x.pending.reader, entries: map[string]*store.Pinned{}, stepsLeft: freeSteps}
	l.executor = executor{service: x.service, account: x.account, out: x.out, now: x.now, long: l}
	x.counts = false
	keys := slices.Collect(r.Keys())
	unpaid := 0
	for _, key := range keys {
		x.locks.Add(x.service.Locate(x.slots, key))
		unpaid += visitedKeyBytes + len(key)
	}
	keyAt := func(i int) []byte { return keys[i] }
	x.service.VisitKeys(&x.locks, len(keys), keyAt, func(i int, changed bool) {
		key := keys[i]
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
			unpaid += pinnedKeyBytes + pinned.Copied
		}
		if unpaid >= pinChargeBytes && l.take(unpaid) {
			unpaid = 0
		}
	})
	defer x.locks.Unlock()
	x.meetsLock(r) // if it does, pendingRead.confirm refuses the entries
	return l, cmp.Or(x.locks.Only(), partition)
}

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

// start is the second step: it runs the commands on a new goroutine. The reply goes to w, because the output
// belongs to the connection's goroutine.
func (l *longRead) start(r *request.Request, w *resp.Writer, info dataset.Receipt) {
	out := l.out
	out.W = w
	out.InOrder = false
	out.Step = l
	l.reader.longReads++
	l.began = time.Now()
	l.bundled = r.IsBundle()
	l.service.Background.Go(func() {
		l.runWhenBuffersAllow(r)
		out.Runs.Time += time.Since(l.began)
		l.release()
		l.reportMisses()
		if l.stopped {
			out.Err = cmp.Or(out.Err, l.whyStop())
		}
		l.service.AddReceipt(&r.Options, out, info)
		out.Charge(l.account)
		out.Done()
	})
}

// runWhenBuffersAllow runs the commands, and runs them again if their reply had to wait for buffers.
func (l *longRead) runWhenBuffersAllow(r *request.Request) {
	l.runCommands(r)
	if l.out.Err != request.ErrBuffersShort {
		return
	}
	ctx, cancel := context.WithTimeout(l.service.Ctx, request.MaxBufferWait)
	defer cancel()
	for l.out.Err == request.ErrBuffersShort && l.whyStop() == nil && ctx.Err() == nil {
		l.releaseSemaphore()
		// The random pause keeps concurrent reads from failing each other again.
		if timeutil.Sleep(ctx, rand.N(maxRetryPause)) && l.account.AwaitBuffers(ctx, l.memory.lacked) {
			l.out.Err = nil
			l.runCommands(r)
		}
	}
}

// chargeReply charges the replies that a transaction has collected so far, or stops the read. A command charges
// its reply only while it runs, and any number of long reads may be waiting with half a reply.
func (l *longRead) chargeReply() {
	if unpaid := cap(l.out.W.Buf) - l.replyBytes; unpaid >= pinChargeBytes && l.take(unpaid) {
		l.replyBytes += unpaid
	}
}

// take charges memory until the end of the read. If buffer-limit does not allow that, take stops the read.
func (l *longRead) take(bytes int) bool {
	if !l.account.Take(bytes) {
		l.out.Err = command.ErrBufferLimit
		l.stopped = true
		return false
	}
	l.charged += bytes
	return true
}

// MayContinue implements command.Checkpoint.
func (x *executor) MayContinue(steps int) bool {
	l := x.long
	if l == nil || l.whyStop() != nil {
		x.stopped = true
		return false
	}
	l.stepsLeft -= steps
	if l.stepsLeft < 0 {
		l.releaseSemaphore()
		l.stepsLeft = timeSliceSteps - steps
		l.semaphore = x.service.longReadSemaphore
		if l.stepsLeft <= 0 {
			l.semaphore = x.service.longStepSemaphore
		}
		queued := time.Now()
		l.semaphore <- struct{}{}
		l.out.Runs.Time -= time.Since(queued)
	}
	return true
}

// whyStop returns the reason to end the read, or nil. After it has returned a reason, it never returns nil again.
func (l *longRead) whyStop() error {
	client := l.account.State()
	switch {
	case l.service.Ctx.Err() != nil, client.Closed.Load():
		return dataset.ErrShuttingDown
	case client.HungUp.Load() && time.Since(l.began) > hangUpTimeout:
		return resp.Errf("the read was ended, because the client has closed the connection")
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

func (l *longRead) release() {
	l.releaseSemaphore()
	for _, pinned := range l.pins {
		pinned.Release()
	}
	l.entries = nil
	l.pins = nil
	l.account.Give(l.charged)
}

// Resume implements request.Step. It wakes all waiting reads instead of one, because that one might fail before
// it starts, and would then wake no other.
func (l *longRead) Resume(*request.Reply, int64) (complete bool) {
	reader := l.reader
	reader.finished(nil)
	reader.longReads--
	for _, waiting := range reader.waitingReads {
		waiting.Done()
	}
	reader.waitingReads = nil
	return true
}
