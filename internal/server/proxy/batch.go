package proxy

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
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
	results    []wire.ItemResult // in request order; set only for items that are not sent
	subBatches []*subBatch

	mu    sync.Mutex // guards the lease while the sub-batches are in flight
	lease *budget.Lease
}

// subBatch holds the items of a dividedBatch that belong to one partition.
type subBatch struct {
	batch       *dividedBatch
	partition   int
	itemIndexes []int // positions of the items in the original request, ascending
	body        []byte
	reply       wire.Response
	err         error // set if there is no reply
	size        int   // of the reply, once the lease has been asked for it
}

// ReserveReply implements nodeclient.Reserver. If it refuses a reply, the whole read is repeated.
func (s *subBatch) ReserveReply(size int) bool {
	b := s.batch
	b.mu.Lock()
	defer b.mu.Unlock()
	missing := max(size-s.size, 0)
	s.size += missing
	if b.reads {
		return b.lease.Grow(missing)
	}
	b.lease.Force(missing)
	return true
}

// forwardBatch forwards a native GETBATCH or WRITEBATCH, dividing it among the leaders of its keys'
// partitions. Items that the user may not access fail without being sent. If all items are
// permitted and belong to the same partition, the request is forwarded unchanged. It returns false
// if nothing had to be sent, in which case out already holds the reply.
func (n nativeRequest) forwardBatch(slots *ring.Table, out *request.Reply) (pending bool) {
	r := n.Request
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
		out.W.Buf = appendResults(out.W.Buf, b.results)
		return false
	case len(b.subBatches) == 1 && len(b.subBatches[0].itemIndexes) == len(r.Ops):
		n.relay(r.Frame, b.subBatches[0].partition)
		return true
	}
	n.conn.cluster.stats.divided.Add(1)
	for _, s := range b.subBatches {
		wire.FinishBatch(s.body, 0, len(s.itemIndexes))
	}
	f := n.delegateFrame(r.Frame)
	f.Members[0].Reply.Memory = len(b.subBatches) * workerBytes
	f.work = b.run
	return true
}

// run sends the sub-batches concurrently, and merges their replies into the reply of f.
func (b *dividedBatch) run(ctx context.Context, f *call) error {
	b.lease = f.lease()
	if !b.reads { // some partitions could execute their writes while another rejects them
		f.ReplyLimit = 0
	}
	var requests sync.WaitGroup
	for _, s := range b.subBatches {
		requests.Go(func() {
			req := f.req
			req.Body = s.body
			s.err = f.forwardFrame(nodeclient.WithReserver(ctx, s), s.partition, &req, &s.reply)
			s.err = cmp.Or(s.err, failureOf(&s.reply))
			if !s.ReserveReply(len(s.reply.Body)) { // the reply may have to wait for a slow partition
				s.reply.Body = nil
			}
		})
	}
	requests.Wait()
	isShort := b.lease.Err() != nil
	var err error
	if !isShort {
		err = b.merge(f)
	}
	size := 0
	for _, s := range b.subBatches {
		size += s.size
		s.size = 0
		s.reply = wire.Response{}
	}
	if isShort {
		return budget.Short{Need: size}
	}
	return err
}

// add appends op, which is item number index of the request, to the sub-batch for its partition.
func (b *dividedBatch) add(index int, op *request.Op, partition int) {
	i := slices.IndexFunc(b.subBatches, func(s *subBatch) bool { return s.partition == partition })
	if i < 0 {
		i = len(b.subBatches)
		b.subBatches = append(b.subBatches, &subBatch{batch: b, partition: partition, body: wire.BeginBatch(nil)})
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

// merge merges the replies to the sub-batches. If a sub-batch failed, each of its items reports
// that failure's status. The request as a whole fails only if every sub-batch failed, or if the
// merged reply is too large.
func (b *dividedBatch) merge(f *call) error {
	results := slices.Clone(b.results)
	var head wire.Response
	var firstFailure error
	succeeded := 0
	for _, s := range b.subBatches {
		err := s.err
		if f.ReplyLimit > 0 && s.reply.Status == wire.TooLarge {
			return err // the pipeline repeats the read without a limit
		}
		if err == nil {
			err = s.decode(results)
		}
		if err == nil {
			mergeReceipt(&head, &s.reply, succeeded == 0)
			succeeded++
			continue
		}
		firstFailure = cmp.Or(firstFailure, err)
		status, _ := StatusOf(err)
		for _, at := range s.itemIndexes {
			results[at] = wire.ItemResult{Status: status}
		}
	}
	// Estimate the encoded size: an item count, plus a header and a body for each item.
	size := 4
	for i := range results {
		size += 16 + len(results[i].Body)
	}
	tooLarge := size > int(f.conn.proxy.Limits.MaxFrame)-wire.FrameOverhead
	switch {
	case succeeded == 0:
		return firstFailure
	case tooLarge && b.reads:
		return request.ErrFrameSize
	case tooLarge:
		return request.ErrOldValues
	}
	f.reply = head
	f.reply.Body = appendResults(nil, results)
	return nil
}

// errSubBatchReply is returned if a node's reply to a sub-batch is malformed. The value is shared
// and must not be modified.
var errSubBatchReply = wire.NewError(wire.Internal, "a node sent an invalid reply for part of the batch")

// decode parses the reply to the sub-batch, and stores each item's result at its position in results.
func (s *subBatch) decode(results []wire.ItemResult) error {
	var items wire.ItemResults
	if items.Decode(s.reply.Body) != nil || items.Len() != len(s.itemIndexes) {
		return errSubBatchReply
	}
	for _, at := range s.itemIndexes {
		if ok, err := items.Next(&results[at]); err != nil || !ok {
			return errSubBatchReply
		}
	}
	return nil
}

// appendResults appends the encoded results to dst.
func appendResults(dst []byte, results []wire.ItemResult) []byte {
	start := len(dst)
	dst = wire.BeginBatch(dst)
	for i := range results {
		r := &results[i]
		dst = wire.AppendItem(dst, r.Status, r.Version, r.Body)
	}
	wire.FinishBatch(dst, start, len(results))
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
