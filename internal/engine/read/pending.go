package read

import (
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A deferred read keeps a copy of its request, and looks at its keys later. By then its read barriers have
// arrived, the earlier replies of its connection are in the output, and the output can take its reply. So waiting
// reads need no memory for their values.

// pendingRead is a read in a cluster, or a long read that has not begun. It implements request.Step.
type pendingRead struct {
	reader   *Reader
	route    dataset.Route
	barriers []*readBarrier
	barrierWait
	ownW    *resp.Writer // the reply's own buffer, which a long read uses instead of the output
	request request.Copy
	began   time.Time // zero unless the client wants timing
	since   int64     // the time of its arrival in unix ms, for the timeout

	// batches are the transactions across partitions that the read must wait for. If waited is set, lockErr is
	// the outcome of the last such wait.
	batches []partition.PendingBatch
	waited  bool
	lockErr error

	isLong bool // see long.go
}

var pendingReads = sync.Pool{New: func() any { return new(pendingRead) }}

func (reader *Reader) newPendingRead(r *request.Request, at *dataset.Route) *pendingRead {
	rd := pendingReads.Get().(*pendingRead)
	rd.reader = reader
	rd.route = *at
	rd.began = dataset.TimingStart(r)
	rd.since = r.Now
	rd.isLong = false
	return rd
}

// postpone defers the reply. Resume is called when all barriers have arrived.
func (rd *pendingRead) postpone(r *request.Request) {
	reader := rd.reader
	rd.request.Set(r)
	reader.copiedBytes += rd.request.Size()
	later := reader.account.Defer()
	rd.ownW = later.W
	later.Step = rd
	later.InOrder = true
	later.Runs.Count = 1
	rd.await(rd.barriers, later)
}

// Resume implements request.Step.
func (rd *pendingRead) Resume(out *request.Reply, now int64) (complete bool) {
	reader := rd.reader
	if slices.ContainsFunc(rd.barriers, (*readBarrier).mustWait) {
		time.AfterFunc(dataset.RetryDelay, rd.later.Done)
		return false
	}
	r := &rd.request.Request
	r.Now = now
	if !rd.isLong {
		rd.run(r, out)
	}
	if rd.isLong && reader.longReads == maxLongReads {
		reader.waitingReads = append(reader.waitingReads, out)
		return false
	}
	if rd.isLong && rd.run(r, out) {
		reader.copiedBytes -= rd.request.Size() // no recycle: the long read still uses the request
		return false
	}
	if rd.batches != nil {
		rd.awaitBatches()
		return false
	}
	out.Err = dataset.ClientError(out.Err, rd.route.Slot)
	reader.finished(nil)
	reader.copiedBytes -= rd.request.Size()
	rd.recycle()
	return true
}

// run reads, and then checks that the barriers were valid all the time. If it sets batches or isLong, it writes
// no reply, and the read must run again. If started is true, a long read has taken over out.
func (rd *pendingRead) run(r *request.Request, out *request.Reply) (started bool) {
	reader := rd.reader
	info := dataset.Receipt{Began: dataset.TimingStart(r)}
	if !rd.began.IsZero() && rd.later != nil {
		info.Waited = time.Since(rd.began)
	}
	if err := rd.refusal(r); err != nil {
		out.Err = err
		return false
	}
	start := len(out.W.Buf)
	rd.findEarlierBatches(r)
	if rd.batches != nil {
		return false
	}
	reader.begin(r, rd.route.Slots, rd, out)
	for _, p := range rd.barriers {
		reader.now = p.readTime(reader.now)
	}
	if rd.isLong {
		var long *longRead
		long, info.Partition = reader.pin(r, rd.route.Partition)
		if !rd.confirm(out, &info) {
			long.release()
			return false
		}
		long.start(r, rd.ownW, info)
		return true
	}
	reader.run(r, rd.route.Partition)
	rd.isLong = reader.stopped
	if rd.isLong || !rd.confirm(out, &info) {
		out.W.Buf = out.W.Buf[:start]
	} else {
		reader.service.AddReceipt(&r.Options, out, info)
	}
	return false
}

// confirm reports whether the client may get the values that were read, and completes their receipt.
func (rd *pendingRead) confirm(out *request.Reply, info *dataset.Receipt) bool {
	if rd.batches != nil {
		return false
	}
	for _, p := range rd.barriers {
		if err := p.endRead(rd.route.Slots); err != nil {
			out.Err = err
			return false
		}
		info.Level = max(info.Level, p.grant.Level) // levels are numbered from strong to weak
	}
	if len(rd.barriers) == 1 {
		p := rd.barriers[0]
		info.Partition = p.partition
		p.reader.NoteSeen(p.partition)
	}
	return out.Err == nil
}

// refusal renews the barriers. It returns an error if no partition may be read, or if the client's timeout has
// passed.
func (rd *pendingRead) refusal(r *request.Request) error {
	readable := len(rd.barriers) == 0
	for _, p := range rd.barriers {
		readable = p.renew() == nil || readable
	}
	if !readable {
		return rd.barriers[0].err
	}
	if rd.lockErr != nil {
		return rd.lockErr
	}
	if r.Timeout > 0 && r.Now-rd.since > r.Timeout.Milliseconds() {
		return request.ErrDeadline
	}
	return nil
}

func (rd *pendingRead) recycle() {
	for _, p := range rd.barriers {
		p.holders--
	}
	const keepBytes, keepItems = 4 << 10, 64
	if rd.request.Size() > keepBytes || len(rd.request.Ops)+len(rd.request.Commands) > keepItems {
		return
	}
	rd.request.Caller = request.Caller{}
	rd.reader = nil
	rd.later = nil
	rd.ownW = nil
	rd.barriers = rd.barriers[:0]
	rd.began = time.Time{}
	rd.waited = false
	rd.lockErr = nil
	pendingReads.Put(rd)
}
