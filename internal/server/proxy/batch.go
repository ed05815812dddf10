package proxy

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// dividedBatch is a GETBATCH or WRITEBATCH, a multi-key request in VegaDB's native binary protocol,
// that has been divided into one sub-batch per partition. The sub-batches are sent to their
// partitions' leaders concurrently, and the results are merged back into request order.
//
// For example, if keys a and c are in partition 1 and b is in partition 2, GETBATCH a b c becomes
// the sub-batch [a c] with itemIndexes [0 2] and the sub-batch [b] with itemIndexes [1].
//
// Every sub-batch can reuse the client's session, the ID by which a partition recognizes a retried
// write, because each partition tracks sessions independently.
type dividedBatch struct {
	reads      bool
	results    []wire.ItemResult // in request order
	subBatches []*subBatch
}

// subBatch holds the items of a dividedBatch that belong to one partition.
type subBatch struct {
	partition   int
	itemIndexes []int // positions of the items in the original request, ascending
	body        []byte
}

// forwardBatch forwards a native GETBATCH or WRITEBATCH, dividing it among the leaders of its keys'
// partitions. Items that the user may not access fail without being sent. If all items are
// permitted and belong to the same partition, the request is forwarded unchanged. It returns false
// if nothing had to be sent, in which case out already holds the reply.
func (c *ConnBackend) forwardBatch(r *request.Request, slots *ring.Table, out *request.Reply) (pending bool) {
	b := &dividedBatch{reads: r.Frame.Op == wire.OpGetBatch, results: make([]wire.ItemResult, len(r.Ops))}
	for i := range r.Ops {
		op := &r.Ops[i]
		if r.MayExecute(op) {
			b.add(i, op, slots.Of(op.Key))
		} else {
			b.results[i].Status = wire.PermissionDenied
		}
	}
	switch {
	case len(b.subBatches) == 0:
		out.W.Buf = b.appendBody(out.W.Buf)
		return false
	case len(b.subBatches) == 1 && len(b.subBatches[0].itemIndexes) == len(r.Ops):
		c.sendFrame(r.Frame, b.subBatches[0].partition, completeFrame)
		return true
	}
	c.cluster.stats.divided.Add(1)
	// f.parts[i] carries sub-batch i. Once every part has a reply or an error, f calls b.complete.
	f := c.newForwardedFrame(r.Frame, len(b.subBatches))
	for i, s := range b.subBatches {
		wire.FinishBatch(s.body, 0, len(s.itemIndexes))
		p := &f.parts[i]
		p.partition = s.partition
		p.req = *r.Frame
		p.req.Body = s.body
	}
	f.complete = b.complete
	f.countBytes()
	f.start(f.arrived)
	return true
}

// add appends op, which is item number index of the request, to the sub-batch for its partition.
func (b *dividedBatch) add(index int, op *request.Op, partition int) {
	i := slices.IndexFunc(b.subBatches, func(s *subBatch) bool { return s.partition == partition })
	if i < 0 {
		i = len(b.subBatches)
		b.subBatches = append(b.subBatches, &subBatch{partition: partition, body: wire.BeginBatch(nil)})
	}
	s := b.subBatches[i]
	s.itemIndexes = append(s.itemIndexes, index)
	if b.reads {
		s.body = wire.AppendSized(s.body, op.Key)
		return
	}
	start := len(s.body)
	s.body = append(wire.BeginWriteItem(s.body, op.Code, op.Flags), op.Body...)
	wire.FinishWriteItem(s.body, start)
}

// complete merges the replies to the sub-batches. If a sub-batch failed, each of its items reports
// that failure's status. The request as a whole fails only if every sub-batch failed, or if the
// merged reply is too large.
func (b *dividedBatch) complete(f *forwardedRequest) {
	var head wire.Response
	var firstFailure error
	succeeded := 0
	for i, s := range b.subBatches {
		p := &f.parts[i]
		err := p.failure()
		if err == nil {
			err = b.decode(s, p.reply.Body)
		}
		if err == nil {
			mergeReceipt(&head, &p.reply, succeeded == 0)
			succeeded++
			continue
		}
		firstFailure = cmp.Or(firstFailure, err)
		status, _ := StatusOf(err)
		for _, at := range s.itemIndexes {
			b.results[at] = wire.ItemResult{Status: status}
		}
	}
	// Estimate the encoded size: an item count, plus a header and a body for each item.
	size := 4
	for i := range b.results {
		size += 16 + len(b.results[i].Body)
	}
	tooLarge := size > int(f.conn.proxy.Limits.MaxFrame)-wire.FrameOverhead
	switch {
	case succeeded == 0:
		f.clientReply.Err = NativeError(firstFailure)
	case tooLarge && b.reads:
		f.clientReply.Err = request.ErrFrameSize
	case tooLarge:
		f.clientReply.Err = request.ErrOldValues
	default:
		f.clientReply.Head = head
		f.clientReply.W.Buf = b.appendBody(f.clientReply.W.Buf)
	}
}

// errSubBatchReply is returned if a node's reply to a sub-batch is malformed. The value is shared
// and must not be modified.
var errSubBatchReply = wire.NewError(wire.Internal, "a node sent an invalid reply for part of the batch")

// decode parses the reply to sub-batch s and stores each item's result in b.results.
func (b *dividedBatch) decode(s *subBatch, body []byte) error {
	var results wire.ItemResults
	if results.Decode(body) != nil || results.Len() != len(s.itemIndexes) {
		return errSubBatchReply
	}
	for _, at := range s.itemIndexes {
		if ok, err := results.Next(&b.results[at]); err != nil || !ok {
			return errSubBatchReply
		}
	}
	return nil
}

// appendBody appends the encoded results to dst.
func (b *dividedBatch) appendBody(dst []byte) []byte {
	start := len(dst)
	dst = wire.BeginBatch(dst)
	for i := range b.results {
		r := &b.results[i]
		dst = wire.AppendItem(dst, r.Status, r.Version, r.Body)
	}
	wire.FinishBatch(dst, start, len(b.results))
	return dst
}

// mergeReceipt merges the receipt of one reply into merged. A receipt is the part of a response
// header that reports the guarantees and timings of a request. The result keeps the weaker of each
// pair of guarantees (the larger enum value) and the longer of each pair of times. It does not
// include a log index, because each partition has its own log.
func mergeReceipt(merged, reply *wire.Response, first bool) {
	if first {
		merged.Flags = wire.ReplyReceipt | wire.ReplyTiming
		merged.Term = reply.Term
	}
	// Report a receipt or timings only if every reply includes them.
	merged.Flags &= reply.Flags
	if merged.Term != reply.Term {
		merged.Term = 0 // terms of different partitions are unrelated
	}
	merged.Consistency = max(merged.Consistency, reply.Consistency)
	merged.Acks = max(merged.Acks, reply.Acks)
	merged.Durability = max(merged.Durability, reply.Durability)
	merged.QueueNs = max(merged.QueueNs, reply.QueueNs)
	merged.ApplyNs = max(merged.ApplyNs, reply.ApplyNs)
	merged.SyncNs = max(merged.SyncNs, reply.SyncNs)
}
