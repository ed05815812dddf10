package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Batch collects writes so that [Client.Batch] can send them together.
//
// A batch is not a transaction: only writes to the same partition are applied atomically. Keys that
// share a hash tag, such as "{user7}name" and "{user7}email", always belong to the same partition.
//
// The methods that add writes do not return errors. If one of them is given an invalid option,
// Client.Batch returns the error and sends nothing.
//
// The zero value is an empty batch that is ready to use. A Batch is not safe for concurrent use.
type Batch struct {
	buf   []byte // WRITEBATCH body; the item count is filled in before sending
	items []int  // offset of each write in buf
	err   error  // error from the first invalid write
}

// Len returns the number of writes in the batch.
func (b *Batch) Len() int { return len(b.items) }

// Reset empties the batch, but retains its memory for reuse.
func (b *Batch) Reset() {
	b.buf = b.buf[:0]
	b.items = b.items[:0]
	b.err = nil
}

// Put adds a write that stores value under key. It accepts the same options as [Client.Put], except
// for [WithPrevious] and the write options ([WithDurability], [WithAcks] and [WithReceipt]). The
// write options apply to the whole batch, so pass them to [Client.Batch] instead.
func (b *Batch) Put(key string, value []byte, opts ...Option) {
	b.add(wire.OpPut, 0, &nodeclient.Call{Key: key, Value: value}, opts, putOptions&^(writeOptions|optPrevious))
}

// Restore adds a write that replaces key with a serialized value of any type. The payload must be
// the result of a DUMP command on VegaDB, Redis or Valkey. Restore accepts [WithTTL],
// [WithExpireAt] and [IfAbsent].
func (b *Batch) Restore(key string, payload []byte, opts ...Option) {
	b.add(wire.OpPut, wire.WriteDumped, &nodeclient.Call{Key: key, Value: payload}, opts, optTTL|optExpireAt|optIfAbsent)
}

// CompareAndPut adds a write that stores value under key only if the entry has the given version,
// like [Client.CompareAndPut]. It accepts [WithTTL], [WithExpireAt] and [KeepTTL].
func (b *Batch) CompareAndPut(key string, version uint64, value []byte, opts ...Option) {
	b.add(wire.OpPut, wire.WriteIfVersion, &nodeclient.Call{Key: key, Value: value, IfVersion: version},
		opts, optTTL|optExpireAt|optKeepTTL)
}

// Delete adds a write that removes key. It accepts [IfVersion].
func (b *Batch) Delete(key string, opts ...Option) {
	b.add(wire.OpDelete, 0, &nodeclient.Call{Key: key}, opts, optIfVersion)
}

// Increment adds a write that increases the integer stored under key by delta, like
// [Client.Increment]. The new value is returned in [Result.Int]. It accepts [WithTTL] and
// [WithExpireAt].
func (b *Batch) Increment(key string, delta int64, opts ...Option) {
	b.add(wire.OpIncrement, 0, &nodeclient.Call{Key: key, Delta: delta}, opts, optTTL|optExpireAt)
}

// Expire adds a write that sets the time to live of key, which must be positive. It accepts
// [IfNoExpiry], [IfExpiry], [IfLater] and [IfEarlier].
func (b *Batch) Expire(key string, ttl time.Duration, opts ...Option) {
	if ttl <= 0 {
		b.err = cmp.Or(b.err, invalidArgument(wire.OpExpire.Name(), key, invalidTTL))
		return
	}
	b.add(wire.OpExpire, wire.WriteTTL, &nodeclient.Call{Key: key, Expiry: ttlMs(ttl)},
		opts, optIfNoExpiry|optIfExpiry|optIfLater|optIfEarlier)
}

// Persist adds a write that removes the expiry from key.
func (b *Batch) Persist(key string) {
	b.add(wire.OpPersist, 0, &nodeclient.Call{Key: key}, nil, 0)
}

// add encodes one write and appends it to the batch. The item is never sent; it only holds the
// write's arguments. If an option is invalid or not in allowed, add records the error in b.err
// instead.
func (b *Batch) add(op wire.Op, flags uint8, item *nodeclient.Call, opts []Option, allowed optionKind) {
	cl := call{Call: item}
	cl.Req.Op = op
	cl.Req.OpFlags = flags
	if err := cl.apply(opts, allowed); err != nil {
		b.err = cmp.Or(b.err, err)
		return
	}
	if len(b.items) == 0 {
		b.buf = wire.BeginBatch(b.buf[:0])
	}
	start := len(b.buf)
	b.buf = wire.BeginWriteItem(b.buf, op, cl.Req.OpFlags)
	b.buf = cl.AppendBody(b.buf)
	wire.FinishWriteItem(b.buf, start)
	b.items = append(b.items, start)
}

// A Result holds the outcome of one item in a call to [Client.Batch] or [Client.GetBatch].
type Result struct {
	Status  Status
	Value   []byte // value read by GetBatch; shares memory with the other results
	Version uint64 // version of the entry that was read or written
	Int     int64  // new value after an Increment

	denial *Error // set if the user does not have permission for the item
}

// Found reports whether the item succeeded and its key exists.
func (r *Result) Found() bool { return r.Status.OK() }

// Err returns nil if the item succeeded. Otherwise, it returns an error that can be tested with
// [errors.Is]. For example, the error matches [ErrNotFound] if a GetBatch, Delete, Expire or
// Persist item refers to a key that does not exist.
func (r *Result) Err() error {
	if r.Status.OK() {
		return nil
	}
	if r.denial != nil {
		return r.denial
	}
	return &Error{Op: "batch item", Status: r.Status, Version: r.Version}
}

// A BatchBuffer holds memory that [Client.GetBatchInto] reuses from one call to the next. For each
// request that a batch is split into, it retains up to the size of the largest reply seen so far.
//
// The zero value is ready to use. A BatchBuffer must not be used by two calls at the same time.
type BatchBuffer struct {
	results []Result
	// A batch receives one reply from each node involved. The current results point into the reply
	// buffers in used, and the buffers in unused are free.
	used, unused [][]byte
}

// begin invalidates the previous results, frees their reply buffers for reuse and returns n zeroed
// results. Like get and put, it may be called on a nil BatchBuffer.
func (b *BatchBuffer) begin(n int) []Result {
	if b == nil {
		return make([]Result, n)
	}
	b.unused = append(b.unused, b.used...)
	clear(b.used)
	clear(b.results)
	b.used = b.used[:0]
	b.results = slices.Grow(b.results[:0], n)[:n]
	return b.results
}

// get returns an empty buffer for one reply, or nil if none is free.
func (b *BatchBuffer) get() []byte {
	if b == nil || len(b.unused) == 0 {
		return nil
	}
	last := len(b.unused) - 1
	reply := b.unused[last]
	b.unused[last], b.unused = nil, b.unused[:last]
	return reply[:0]
}

// put records that a reply buffer is in use. It becomes available to get after the next call to
// begin.
func (b *BatchBuffer) put(reply []byte) {
	if b != nil && reply != nil {
		b.used = append(b.used, reply)
	}
}
