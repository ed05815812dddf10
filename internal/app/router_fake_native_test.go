//go:build integration || long

package app_test

import (
	"sort"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements the operations of VegaDB's native binary protocol for fakeProxyClient, an
// in-memory fake cluster for testing the router (the proxy in front of a cluster). The fake keeps
// the keys of all partitions (shards) in the map f.data. It fails the test if the router sends a
// key to a partition other than its owner, which f.slots.Of returns.

// native executes a native protocol operation against the fake's data. f.mu must be held.
func (f *fakeProxyClient) native(partition int, req *wire.Request, reply *wire.Response) (err error) {
	lim := wire.DefaultLimits()
	// A receipt is an optional part of a reply that reports the Raft term and log index of the
	// request, and the guarantees with which it was executed. Derive the term and index from the
	// partition, so that tests can tell which partition replied.
	if req.Flags&wire.FlagReceipt != 0 {
		reply.Flags |= wire.ReplyReceipt | wire.ReplyIndex
		reply.Term = uint64(partition + 1)
		reply.Consistency = wire.Linearizable
		reply.Acks = wire.AcksQuorum
		reply.Durability = wire.DurabilityAlways
		reply.Index = 1000 + uint64(partition)
	}
	switch req.Op {
	case wire.OpScan:
		reply.Body, err = f.scan(partition, req, &lim)
		return err
	case wire.OpGetBatch:
		var keys wire.Keys
		if err := keys.Decode(req.Body, &lim); err != nil {
			return err
		}
		body := wire.BeginBatch(nil)
		for {
			key, ok, err := keys.Next(&lim)
			if err != nil || !ok {
				wire.FinishBatch(body, 0, keys.Len())
				reply.Body = body
				return err
			}
			status, version, value := f.executeOp(partition, wire.OpGet, 0, key)
			body = wire.AppendItem(body, status, version, value)
		}
	case wire.OpWriteBatch:
		var items wire.WriteItems
		if err := items.Decode(req.Body, &lim); err != nil {
			return err
		}
		body := wire.BeginBatch(nil)
		for {
			var item wire.WriteItem
			ok, err := items.Next(&item)
			if err != nil || !ok {
				wire.FinishBatch(body, 0, items.Len())
				reply.Body = body
				return err
			}
			status, version, value := f.executeOp(partition, item.Op, item.OpFlags, item.Body)
			body = wire.AppendItem(body, status, version, value)
		}
	}
	reply.Status, reply.Version, reply.Body = f.executeOp(partition, req.Op, req.OpFlags, req.Body)
	if reply.Version != 0 {
		reply.Flags |= wire.ReplyVersion
	}
	return nil
}

// executeOp executes a single-key native operation. f.mu must be held.
func (f *fakeProxyClient) executeOp(
	partition int, op wire.Op, flags uint8, body []byte,
) (status wire.Status, version uint64, out []byte) {
	lim := wire.DefaultLimits()
	check := func(key []byte) string {
		if p := f.slots.Of(key); p != partition {
			f.t.Errorf("%v for key %q was sent to partition %d, want partition %d", op, key, partition, p)
		}
		return string(key)
	}
	switch op {
	case wire.OpGet:
		value, ok := f.data[check(body)]
		if !ok {
			return wire.NotFound, 0, nil
		}
		// The fake does not track a version for each key, so reads always report version 1.
		return wire.OK, 1, []byte(value)
	case wire.OpPut:
		var b wire.PutBody
		if err := b.Decode(flags, body, &lim); err != nil {
			return wire.StatusOf(err), 0, nil
		}
		f.data[check(b.Key)] = string(b.Value)
	case wire.OpDelete:
		var b wire.DeleteBody
		if err := b.Decode(flags, body, &lim); err != nil {
			return wire.StatusOf(err), 0, nil
		}
		if _, ok := f.data[check(b.Key)]; !ok {
			return wire.NotFound, 0, nil
		}
		delete(f.data, string(b.Key))
	case wire.OpIncrement:
		var b wire.IncrementBody
		if err := b.Decode(flags, body, &lim); err != nil {
			return wire.StatusOf(err), 0, nil
		}
		n, _ := strconv.ParseInt(f.data[check(b.Key)], 10, 64)
		f.data[string(b.Key)] = strconv.FormatInt(n+b.Delta, 10)
		out = wire.AppendInt(nil, n+b.Delta)
	case wire.OpExpire:
		var b wire.ExpireBody
		if err := b.Decode(flags, body, &lim); err != nil {
			return wire.StatusOf(err), 0, nil
		}
		check(b.Key)
	case wire.OpCount:
		// Only RANDOMKEY sends this operation, in order to weight the partitions.
		out = wire.AppendInt(nil, 1)
	case wire.OpPersist:
		check(body)
	case wire.OpTopology:
		// Before a router rejects a database number, it asks whether the number has been raised.
		out = new(wire.Topology).Append(nil)
	default:
		f.t.Errorf("unexpected operation %v was forwarded to the cluster", op)
		return wire.Unsupported, 0, nil
	}
	f.version++
	return wire.OK, f.version, out
}

// scan returns a page of one partition's keys in sorted order. The cursor encodes the index of the
// next key.
func (f *fakeProxyClient) scan(partition int, req *wire.Request, lim *wire.Limits) ([]byte, error) {
	var scan wire.ScanBody
	if err := scan.Decode(req.Body, lim); err != nil {
		return nil, err
	}
	if partitionOf(scan.Cursor) != partition {
		f.t.Errorf("cursor %#x was sent to partition %d, want the partition that it encodes", scan.Cursor, partition)
	}
	var keys []string
	for key := range f.data {
		if f.slots.Of([]byte(key)) == partition {
			keys = append(keys, key)
		}
	}
	sort.Strings(keys)
	// Extract the position, which occupies the bits between spareBits and startedBit.
	pos := int(scan.Cursor & (startedBit - 1) >> spareBits)
	page := wire.BeginScanPage(nil)
	n := 0
	for ; pos < len(keys) && n < int(scan.Limit); pos++ {
		if !strings.HasPrefix(keys[pos], string(scan.Prefix)) || !wire.ScanWants(req.OpFlags, store.KindString) {
			continue
		}
		if req.OpFlags&wire.ScanKeysOnly != 0 {
			page = wire.AppendSized(page, []byte(keys[pos]))
		} else {
			page = wire.AppendScanEntry(page, []byte(keys[pos]), []byte(f.data[keys[pos]]), 1, 0)
		}
		n++
	}
	next := startOf(partition) | startedBit | uint64(pos)<<spareBits
	// This partition is finished. Continue with the next one, or return cursor 0 after the last.
	if pos >= len(keys) {
		if next = startOf(partition + 1); partition+1 >= f.slots.Len() {
			next = 0
		}
	}
	wire.FinishScanPage(page, 0, next, n)
	return page, nil
}

// The fake's scan cursors use this layout (see SCAN in docs/protocol.md):
//
//	bits 48-63  the partition to scan next
//	bit  34     set once the scan of that partition has started
//	bits 9-33   the index of the next key among the partition's sorted keys
//	bits 0-8    unused by the fake
//
// For example, the cursor for key 5 of partition 2 is 2<<48 | 1<<34 | 5<<9.
const cursorBits, startedBit, spareBits = 48, 1 << 34, 9

func startOf(partition int) uint64  { return uint64(partition) << cursorBits }
func partitionOf(cursor uint64) int { return int(cursor >> cursorBits) }
