package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Batch collects writes that are sent together. A batch is not one transaction: only writes to the same
// partition are applied atomically. Keys with a common {tag}, such as "{user7}name" and "{user7}email", are
// always in the same partition. The zero value is ready to use. Reset empties a Batch and keeps its memory.
// A Batch is not safe for concurrent use.
type Batch struct {
	buf   []byte // WRITEBATCH body; the number of writes is filled in before sending
	items []int  // start of each write in buf
	err   error  // error of the first invalid write
}

// Len returns the number of writes.
func (b *Batch) Len() int { return len(b.items) }

// Reset removes all writes.
func (b *Batch) Reset() {
	b.buf = b.buf[:0]
	b.items = b.items[:0]
	b.err = nil
}

// Put adds a Put. It accepts the options of Client.Put, except WithPrevious and the options for a whole
// batch (WithDurability, WithAcks, WithReceipt): pass those to Client.Batch.
func (b *Batch) Put(key string, value []byte, opts ...Option) {
	b.add(wire.OpPut, 0, &call{key: key, value: value}, opts, putOptions&^(writeOptions|optPrevious))
}

// Restore adds a write that replaces key by a value of any type. payload is what the command DUMP
// has returned, of VegaDB, Redis or Valkey. Options: WithTTL, WithExpireAt, IfAbsent.
func (b *Batch) Restore(key string, payload []byte, opts ...Option) {
	b.add(wire.OpPut, wire.WriteDumped, &call{key: key, value: payload}, opts, optTTL|optExpireAt|optIfAbsent)
}

// CompareAndPut adds a CompareAndPut.
func (b *Batch) CompareAndPut(key string, version uint64, value []byte, opts ...Option) {
	b.add(wire.OpPut, wire.WriteIfVersion, &call{key: key, value: value, ifVersion: version},
		opts, optTTL|optExpireAt|optKeepTTL)
}

// Delete adds a Delete. Option: IfVersion.
func (b *Batch) Delete(key string, opts ...Option) {
	b.add(wire.OpDelete, 0, &call{key: key}, opts, optIfVersion)
}

// Increment adds an Increment. Options: WithTTL, WithExpireAt.
func (b *Batch) Increment(key string, delta int64, opts ...Option) {
	b.add(wire.OpIncrement, 0, &call{key: key, delta: delta}, opts, optTTL|optExpireAt)
}

// Expire adds an Expire. Options: IfNoExpiry, IfExpiry, IfLater, IfEarlier.
func (b *Batch) Expire(key string, ttl time.Duration, opts ...Option) {
	b.add(wire.OpExpire, wire.WriteTTL, &call{key: key, expiry: ttlMs(ttl)},
		opts, optIfNoExpiry|optIfExpiry|optIfLater|optIfEarlier)
}

// Persist adds a Persist.
func (b *Batch) Persist(key string) {
	b.add(wire.OpPersist, 0, &call{key: key}, nil, 0)
}

func (b *Batch) add(op wire.Op, flags uint8, cl *call, opts []Option, allowed optionKind) {
	cl.req.Op = op
	cl.req.OpFlags = flags
	if err := cl.apply(opts, allowed); err != nil {
		b.err = cmp.Or(b.err, err)
		return
	}
	if len(b.items) == 0 {
		b.buf = wire.BeginBatch(b.buf[:0])
	}
	start := len(b.buf)
	b.buf = wire.BeginWriteItem(b.buf, op, cl.req.OpFlags)
	b.buf = cl.appendBody(b.buf)
	wire.FinishWriteItem(b.buf, start)
	b.items = append(b.items, start)
}

// Result is the result of one item of a batch.
type Result struct {
	Status  Status
	Value   []byte // GetBatch: the value; all results of a batch share memory
	Version uint64 // version of the entry that was read or written
	Int     int64  // Increment: the new value

	denial *Error // set if the user has no right to the item
}

// Found reports whether the item succeeded and its key exists.
func (r *Result) Found() bool { return r.Status.OK() }

// Err returns nil or an error for errors.Is. For example, it returns ErrNotFound if the key of a GetBatch,
// Delete, Expire or Persist does not exist.
func (r *Result) Err() error {
	if r.Status.OK() {
		return nil
	}
	if r.denial != nil {
		return r.denial
	}
	return &Error{Op: "batch item", Status: r.Status, Version: r.Version}
}

// BatchBuffer is memory that GetBatchInto reuses. The zero value is ready to use. It keeps up to
// the size of the largest reply for each request of a batch, and must not be used by two calls at
// the same time.
type BatchBuffer struct {
	results []Result
	// A batch has one reply from each node involved. The results point into the used replies.
	used, unused [][]byte
}

// begin ends the last use of the buffer and returns n empty results. Like the other methods, it
// works on a nil buffer.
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

// get returns memory for one reply, or nil if there is none.
func (b *BatchBuffer) get() []byte {
	if b == nil || len(b.unused) == 0 {
		return nil
	}
	last := len(b.unused) - 1
	reply := b.unused[last]
	b.unused[last], b.unused = nil, b.unused[:last]
	return reply[:0]
}

// put stores the memory of a reply. get returns it again after the next begin.
func (b *BatchBuffer) put(reply []byte) {
	if b != nil && reply != nil {
		b.used = append(b.used, reply)
	}
}
