package read

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file implements deferred reads. A read is deferred if it cannot run right away, usually
// because it must wait for a read barrier to confirm that the replica is up to date (barrier.go).
// It may also have to wait for a cross-partition transaction (locked.go) or for writes that may extend
// an expired key (expiry.go), or be too expensive to run under locks (long.go).
//
// A deferred read saves a copy of its request. The connection calls Resume when the barriers have
// completed, its earlier replies have been written to the output buffer, and that buffer has space
// for the reply. Because the values are not read until then, a waiting read does not use memory for
// them.

// pendingRead holds the state of a read that may have to be deferred: any read in a cluster, or a
// long read that has not started yet. It implements request.Step.
type pendingRead struct {
	reader   *Reader
	route    dataset.Route
	barriers []*readBarrier
	barrierWait
	// ownBuffer is the reply's private buffer, which a long read uses instead of the connection's
	// output buffer.
	ownBuffer *resp.Writer
	request   request.Copy
	began     time.Time // zero unless the client requested timing
	arrivedAt int64     // arrival time in Unix ms, for the timeout

	// prepared lists the cross-partition transactions that the read must wait for. If waited is
	// true, the read has waited for such transactions before.
	prepared []partition.PreparedTransaction
	waited   bool
	// waitErr is the result of the most recent wait for those transactions or for memory.
	waitErr error

	isLong bool // see long.go
	// inDoubt is set if the last run met an expiry that it must seal. sealedAt is the time that the read
	// has sealed, or 0. See expiry.go.
	inDoubt  bool
	sealedAt int64
}

var pendingReads = sync.Pool{New: func() any { return new(pendingRead) }}

func (reader *Reader) newPendingRead(r *request.Request, at *dataset.Route) *pendingRead {
	rd := pendingReads.Get().(*pendingRead)
	rd.reader = reader
	rd.route = *at
	rd.began = dataset.TimingStart(r)
	rd.arrivedAt = r.Now
	rd.isLong = false
	rd.inDoubt = false
	rd.sealedAt = 0
	return rd
}

// deferReply saves r and defers its reply. Resume will be called once all the barriers have
// completed.
func (rd *pendingRead) deferReply(r *request.Request) {
	reader := rd.reader
	rd.request.Set(r)
	reader.copiedBytes += rd.request.Size()
	reply := reader.client.Defer()
	rd.ownBuffer = reply.W
	reply.Step = rd
	reply.InOrder = true
	reply.Runs.Count = 1
	rd.await(rd.barriers, reply)
}

// Resume implements request.Step. It tries to execute the deferred read, and returns false if the
// read has to wait again or is continuing as a long read.
func (rd *pendingRead) Resume(out *request.Reply, now int64) (complete bool) {
	reader := rd.reader
	if slices.ContainsFunc(rd.barriers, (*readBarrier).mustWait) || reader.service.Set.DelaysReads() {
		// The barriers have completed, but a long-running log entry has locked a partition, or a commit
		// holds its expiry. Poll rather than block the connection's goroutine.
		time.AfterFunc(dataset.RetryDelay, rd.reply.Done)
		return false
	}
	r := &rd.request.Request
	r.Now = now
	// Try an ordinary read first. If it takes too long, it sets isLong and is rerun below.
	if !rd.isLong {
		rd.run(r, out)
	}
	if rd.isLong && reader.longReads == maxLongReads {
		reader.waitingReads = append(reader.waitingReads, out)
		return false
	}
	if rd.isLong && rd.run(r, out) {
		// Do not recycle rd, because the long read is still using its request.
		reader.copiedBytes -= rd.request.Size()
		return false
	}
	if rd.awaitMemory(out) {
		return false
	}
	if rd.prepared != nil {
		rd.awaitPrepared()
		return false
	}
	if rd.inDoubt {
		rd.awaitSeal(reader.now)
		return false
	}
	out.Err = dataset.ClientError(out.Err, rd.route.Slot)
	reader.finished(nil)
	reader.copiedBytes -= rd.request.Size()
	rd.recycle()
	return true
}

// awaitMemory reports whether the read has been refused memory. If so, it arranges for the read to
// resume when the memory has been granted.
func (rd *pendingRead) awaitMemory(out *request.Reply) bool {
	if out.Lease.Err() == nil {
		return false
	}
	out.Err = nil
	rd.prepared = nil
	rd.sealedAt = 0 // the read must not run as of a time that is long past
	rd.request.AwaitMemory(out.Lease, func(err error) {
		rd.waitErr = err
		out.Done()
	})
	return true
}

// run executes the read and then verifies that its barriers remained valid throughout. If run sets
// rd.prepared, rd.inDoubt or rd.isLong, it has not written a reply, and the read must be run again. If
// started is true, a long read has taken ownership of out.
func (rd *pendingRead) run(r *request.Request, out *request.Reply) (started bool) {
	reader := rd.reader
	rd.inDoubt = false
	info := dataset.Receipt{Start: dataset.TimingStart(r)}
	if !rd.began.IsZero() && rd.reply != nil {
		info.Waited = time.Since(rd.began)
	}
	if err := rd.checkReadable(r); err != nil {
		out.Err = err
		return false
	}
	start := len(out.W.Buf)
	rd.findPrepared(r)
	if rd.prepared != nil {
		return false
	}
	reader.begin(r, rd.route.Slots, rd, out)
	for _, b := range rd.barriers {
		reader.now = b.readTime(reader.now)
	}
	reader.now = cmp.Or(rd.sealedAt, reader.now)
	if rd.isLong {
		var long *longRead
		long, info.Partition = reader.pin(r, rd.route.Partition)
		rd.inDoubt = reader.inDoubt
		if rd.inDoubt || !rd.confirm(out, &info) {
			long.release()
			return false
		}
		long.start(r, rd.ownBuffer, info)
		return true
	}
	reader.run(r, rd.route.Partition)
	rd.inDoubt = reader.inDoubt
	rd.isLong = reader.stopped && !rd.inDoubt
	if reader.stopped || !rd.confirm(out, &info) {
		out.W.Buf = out.W.Buf[:start]
	} else {
		reader.service.AddReceipt(&r.Options, out, info)
	}
	return false
}

// confirm reports whether the values that were read may be sent to the client. It also fills in the
// consistency level and partition of the receipt.
func (rd *pendingRead) confirm(out *request.Reply, info *dataset.Receipt) bool {
	if rd.prepared != nil {
		return false
	}
	for _, p := range rd.barriers {
		if err := p.endRead(rd.route.Slots); err != nil {
			out.Err = err
			return false
		}
		info.Level = max(info.Level, p.grant.Level) // higher levels are weaker
	}
	if len(rd.barriers) == 1 {
		p := rd.barriers[0]
		info.Partition = p.partition
		p.reader.RecordSeen(p.partition)
	}
	return out.Err == nil
}

// checkReadable renews the barriers. It returns an error if none of the partitions may be read, if
// a wait for other writes failed, or if the client's timeout has expired.
func (rd *pendingRead) checkReadable(r *request.Request) error {
	readable := len(rd.barriers) == 0
	for _, b := range rd.barriers {
		// One readable partition is enough, because a GETBATCH reports failures per key. Every
		// barrier must still be renewed.
		readable = b.renew() == nil || readable
	}
	if !readable {
		return rd.barriers[0].err
	}
	if rd.waitErr != nil {
		return rd.waitErr
	}
	if r.Timeout > 0 && r.Now-rd.arrivedAt > r.Timeout.Milliseconds() {
		return request.ErrDeadline
	}
	return nil
}

// recycle releases rd's barriers and returns rd to the pool, unless it holds a large request.
func (rd *pendingRead) recycle() {
	for _, b := range rd.barriers {
		b.holders--
	}
	const maxPooledBytes, maxPooledItems = 4 << 10, 64
	if rd.request.Size() > maxPooledBytes || len(rd.request.Ops)+len(rd.request.Commands) > maxPooledItems {
		return
	}
	rd.request.Caller = request.Caller{}
	rd.reader = nil
	rd.reply = nil
	rd.ownBuffer = nil
	rd.barriers = rd.barriers[:0]
	rd.began = time.Time{}
	rd.waited = false
	rd.waitErr = nil
	pendingReads.Put(rd)
}
