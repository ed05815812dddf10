package read

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements GET and GETBATCH for the native protocol, VegaDB's binary alternative to
// RESP. These requests can read only string values, and they return each key's version along with
// its value.

// errWrongType is returned for a value that the native protocol cannot represent. It is shared and
// must not be modified.
var errWrongType = wire.NewError(wire.WrongType,
	"the value is not a byte string: use the Redis commands of its type")

// get executes a native GET and returns the key's partition. It returns nil if the read failed, in
// which case it sets x.out.Err, or if the read must wait for a cross-partition transaction.
func (x *executor) get(r *request.Request) *partition.Partition {
	op := &r.Ops[0]
	out := x.out
	e := &x.entry
	if !r.MayGet(op.Key) {
		out.Err = r.Deny(op)
		return nil
	}
	at := x.service.LocateWithHint(x.slots, nil, op.Key, op.Hint)
	stripe := at.Stripe()
	stripe.Lock()
	defer stripe.Unlock()
	if x.pending != nil && x.blockedByLock(r) {
		return nil
	}
	wantsValue := op.Flags&wire.GetNoValue == 0
	x.touches = wantsValue
	if !x.lookUp(at, op.Key, e) {
		out.Head.Status = wire.NotFound
		return at.Partition
	}
	if wantsValue && e.Kind != command.KindString {
		out.Err = errWrongType
		return nil
	}
	if wantsValue {
		e.Load()
	}
	if size := int64(len(e.Value)); wantsValue && size > r.MaxReply(size) {
		out.Err = request.ErrFrameSize
		return nil
	}
	out.Head.Version = e.Version
	if op.Flags&wire.GetMeta != 0 {
		// A RemainingMs of -1 means that the key does not expire.
		meta := wire.EntryMeta{RemainingMs: -1, ExpireAt: uint64(e.ExpireAt), ValueLen: uint64(e.Bytes())}
		if e.ExpireAt > 0 {
			meta.RemainingMs = e.ExpireAt - x.now
		}
		out.W.Buf = meta.Append(out.W.Buf)
	}
	if wantsValue {
		out.W.Raw(e.Value)
	}
	return at.Partition
}

// getBatch executes a native GETBATCH. Keys are locked one at a time, so each may be read at a
// different point in time. It returns the partition that contains the keys, or nil if they span
// several partitions.
func (x *executor) getBatch(r *request.Request) *partition.Partition {
	data := x.service
	out := x.out
	start := len(out.W.Buf)
	out.W.Buf = wire.BeginBatch(out.W.Buf)
	spaceLeft := int(r.MaxReply(int64(data.Limits.MaxFrame)-wire.MaxReplyHeader)) - (len(out.W.Buf) - start)
	failed := x.failedPartitions()
	x.touches = true

	// The loop is pipelined to hide cache misses. Iteration i starts prefetching the memory for key
	// i, and looks up key i-distance, whose location it kept in a ring buffer.
	const distance = 2 * store.StepLookups
	prefetch := data.PrefetchesReads()
	var loads store.Prefetcher
	var locations [2 * distance]dataset.KeyLocation
	var common *partition.Partition
	for i := range len(r.Ops) + distance {
		if i < len(r.Ops) {
			at := data.Locate(x.slots, r.Ops[i].Key)
			locations[i%len(locations)] = at
			if prefetch {
				loads.Add(at.Partition.Table, at.Hash)
			}
		}
		if prefetch && i%store.StepLookups == store.StepLookups-1 {
			loads.Step()
		}
		n := i - distance
		if n < 0 {
			continue
		}
		at := locations[n%len(locations)]
		if !x.appendItem(r, r.Ops[n].Key, at, failed, &spaceLeft) {
			out.W.Truncate(start)
			out.Err = request.ErrFrameSize
			return nil
		}
		if n == 0 {
			common = at.Partition
		} else if common != at.Partition {
			common = nil
		}
	}
	wire.FinishBatch(out.W.Buf, start, len(r.Ops))
	return common
}

// failedPartitions returns the error status of each partition whose read barrier failed, or nil if
// no barrier failed.
func (x *executor) failedPartitions() (failed map[*partition.Partition]wire.Status) {
	if x.pending == nil {
		return nil
	}
	for _, b := range x.pending.barriers {
		if b.err != nil {
			if failed == nil {
				failed = map[*partition.Partition]wire.Status{}
			}
			failed[b.partition] = dataset.StatusOf(b.err)
		}
	}
	return failed
}

// appendItem appends the result for one key of a GETBATCH to the reply, and subtracts its size from
// spaceLeft. An error that affects only this key is appended as the item's status. It returns false
// if there is not enough space left.
func (x *executor) appendItem(r *request.Request, key []byte, at dataset.KeyLocation,
	failed map[*partition.Partition]wire.Status, spaceLeft *int,
) bool {
	const headerBytes = 16
	add := func(status wire.Status, version uint64, value []byte) bool {
		*spaceLeft -= headerBytes + len(value)
		if w := x.out.W; *spaceLeft >= 0 && w.Reserve(headerBytes+len(value)) {
			w.Buf = wire.AppendItem(w.Buf, status, version, value)
		}
		return *spaceLeft >= 0
	}
	switch {
	case !r.MayGet(key):
		return add(wire.PermissionDenied, 0, nil)
	case failed != nil && failed[at.Partition] != wire.OK:
		return add(failed[at.Partition], 0, nil)
	}
	stripe := at.Stripe()
	e := &x.entry
	stripe.Lock()
	defer stripe.Unlock()
	switch {
	case !x.lookUp(at, key, e):
		return add(wire.NotFound, 0, nil)
	case e.Kind != command.KindString:
		return add(wire.WrongType, 0, nil)
	}
	e.Load()
	return add(wire.OK, x.service.Versions.VersionOffset().Version(e.Version), e.Value)
}
