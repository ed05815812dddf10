package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A deferred read keeps a copy of its request, and looks at its keys later. By then its read barriers have
// arrived, the earlier replies of its connection are in the output, and the output can take its reply. So waiting
// reads need no memory for their values.

// pendingRead is a read in a cluster, or a long read that has not begun. It implements request.Step.
type pendingRead struct {
	conn     *Conn
	plan     plan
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

	isLong bool // see read_long.go
}

var pendingReads = sync.Pool{New: func() any { return new(pendingRead) }}

func (c *Conn) newPendingRead(r *request.Request) *pendingRead {
	rd := pendingReads.Get().(*pendingRead)
	rd.conn = c
	rd.plan = c.plan
	rd.began = timingStart(r)
	rd.since = r.Now
	rd.isLong = false
	return rd
}

// readAfterBarrier executes a read in a cluster.
func (c *Conn) readAfterBarrier(r *request.Request, out *request.Reply) (pending bool) {
	if c.plan.oneKey && !c.plan.forProxy {
		c.plan.Slot = ring.Slot(r.FirstKey()) // MOVED needs it, and the shortcut in Admit leaves it out
	}
	rd := c.newPendingRead(r)
	out.Err = rd.requestBarriers(r)
	switch {
	case out.Err != nil:
	case waitsInInput(r) && !rd.barriers[0].arrived.Load():
		out.Err = request.ErrReadBarrierPending
	case slices.ContainsFunc(rd.barriers, (*readBarrier).mustWait):
		pending = true
	default:
		rd.run(r, out)
		pending = rd.batches != nil || rd.isLong
		rd.batches = nil // Resume finds them again
	}
	if pending && !c.plan.forProxy {
		rd.postpone(r)
		return true
	}
	if pending {
		out.Err = request.ErrProxyWaits
	}
	rd.recycle()
	return false
}

// waitsInInput reports whether the front end can repeat a read after request.ErrReadBarrierPending.
func waitsInInput(r *request.Request) bool {
	return r.Ordered() && r.Form == request.Single && r.Commands[0].Spec.Wait == nil
}

// postpone defers the reply. Resume is called when all barriers have arrived.
func (rd *pendingRead) postpone(r *request.Request) {
	c := rd.conn
	rd.request.Set(r)
	c.readBytes += rd.request.Size()
	later := c.client.Defer()
	rd.ownW = later.W
	later.Step = rd
	later.InOrder = true
	rd.await(rd.barriers, later)
}

// errCursor refuses an invalid scan cursor. Never change it.
var errCursor = wire.NewError(wire.InvalidArgument, "the cursor names a partition that does not exist")

// requestBarriers requests a read barrier for each partition that the request reads.
func (rd *pendingRead) requestBarriers(r *request.Request) error {
	e, slots := rd.conn.engine, rd.plan.Slots
	add := func(partition *partition.Partition) {
		p := rd.conn.barrierFor(r, partition)
		p.holders++
		rd.barriers = append(rd.barriers, p)
	}
	switch r.Form {
	case request.SingleOp:
		op := &r.Ops[0]
		at := e.LocateWithHint(slots, e.Partitions[slots.Of(op.Key)], op.Key, op.Hint)
		op.Hint = at.Hint() // a split may have moved the key since Prefetch
		add(at.Partition)
	case request.MultiOp:
		var added [ring.Slots / 64]uint64 // one bit for each partition
		for i := range r.Ops {
			n := slots.Of(r.Ops[i].Key)
			if added[n/64]&(1<<(n%64)) == 0 {
				added[n/64] |= 1 << (n % 64)
				add(e.Partitions[n])
			}
		}
	case request.NativeQuery:
		n := request.CursorPartition(r.Query.Scan.Cursor)
		if n >= slots.Len() {
			return e.unknownPartition(n, errCursor)
		}
		add(e.Partitions[n])
	default:
		add(rd.plan.Partition)
	}
	return nil
}

// Resume implements request.Step.
func (rd *pendingRead) Resume(out *request.Reply, now int64) (complete bool) {
	c := rd.conn
	if slices.ContainsFunc(rd.barriers, (*readBarrier).mustWait) {
		time.AfterFunc(dataset.RetryDelay, rd.later.Done)
		return false
	}
	r := &rd.request.Request
	r.Now = now
	if !rd.isLong {
		rd.run(r, out)
	}
	if rd.isLong && c.longReads == maxLongReads {
		c.waitingReads = append(c.waitingReads, out)
		return false
	}
	if rd.isLong && rd.run(r, out) {
		c.readBytes -= rd.request.Size() // no recycle: the long read still uses the request
		return false
	}
	if rd.batches != nil {
		rd.awaitBatches()
		return false
	}
	out.Err = dataset.ClientError(out.Err, rd.plan.Slot)
	c.pending--
	c.readBytes -= rd.request.Size()
	rd.recycle()
	return true
}

// run reads, and then checks that the barriers were valid all the time. If it sets batches or isLong, it writes
// no reply, and the read must run again. If started is true, a long read has taken over out.
func (rd *pendingRead) run(r *request.Request, out *request.Reply) (started bool) {
	c := rd.conn
	info := receipt{began: timingStart(r)}
	if !rd.began.IsZero() && rd.later != nil {
		info.waited = time.Since(rd.began)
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
	c.reader.begin(r, &rd.plan, rd, out)
	for _, p := range rd.barriers {
		c.reader.now = p.readTime(c.reader.now)
	}
	if rd.isLong {
		var long *longRead
		long, info.partition = c.pin(r, rd.plan.Partition)
		if !rd.confirm(r, out, &info) {
			long.release()
			return false
		}
		long.start(r, rd.ownW, info)
		return true
	}
	c.runRead(r, rd.plan.Partition)
	rd.isLong = c.reader.stopped
	if rd.isLong || !rd.confirm(r, out, &info) {
		out.W.Buf = out.W.Buf[:start]
	} else {
		c.engine.addReceipt(&r.Options, out, info)
	}
	return false
}

// confirm reports whether the client may get the values that were read, and completes their receipt.
func (rd *pendingRead) confirm(r *request.Request, out *request.Reply, info *receipt) bool {
	c := rd.conn
	if rd.batches != nil {
		return false
	}
	if !r.Clustered && c.engine.Node.Clustered() { // the node has joined a cluster while a long read waited
		out.Err = dataset.ErrReadBarrierExpired
	}
	for _, p := range rd.barriers {
		if err := c.engine.endRead(p, rd.plan.Slots); err != nil {
			out.Err = err
			return false
		}
		info.level = max(info.level, p.grant.Level) // levels are numbered from strong to weak
	}
	if len(rd.barriers) == 1 {
		info.partition = rd.barriers[0].partition
	}
	c.noteSeen(info.partition)
	return out.Err == nil
}

// refusal renews the barriers. It returns an error if no partition may be read, or if the client's timeout has
// passed.
func (rd *pendingRead) refusal(r *request.Request) error {
	readable := len(rd.barriers) == 0
	for _, p := range rd.barriers {
		readable = rd.conn.renew(p) == nil || readable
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
	rd.conn, rd.later = nil, nil
	rd.ownW = nil
	rd.barriers = rd.barriers[:0]
	rd.began = time.Time{}
	rd.waited, rd.lockErr = false, nil
	pendingReads.Put(rd)
}
