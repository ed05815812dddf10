package proxy

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// dividedBatch is a GETBATCH or WRITEBATCH that is divided by partition. All shares keep the client's
// session, because each partition remembers sessions separately.
type dividedBatch struct {
	reads   bool
	results []wire.ItemResult // in the order of the request
	shares  []*share
}

// share is the part of a batch for one partition.
type share struct {
	partition int
	places    []int // of its items, ascending
	body      []byte
}

// forwardBatch sends a batch. If it has only one partition, it is sent unchanged.
func (c *Conn) forwardBatch(r *request.Request, slots *ring.Table, out *request.Reply) (pending bool) {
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
	case len(b.shares) == 0:
		out.W.Buf = b.appendBody(out.W.Buf)
		return false
	case len(b.shares) == 1 && len(b.shares[0].places) == len(r.Ops):
		c.sendFrame(r.Frame, b.shares[0].partition, completeFrame)
		return true
	}
	c.cluster.NoteDivided()
	f := c.newFrameForward(r.Frame, len(b.shares))
	for i, s := range b.shares {
		wire.FinishBatch(s.body, 0, len(s.places))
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

// add appends an op to the share of its partition.
func (b *dividedBatch) add(place int, op *request.Op, partition int) {
	i := slices.IndexFunc(b.shares, func(s *share) bool { return s.partition == partition })
	if i < 0 {
		i = len(b.shares)
		b.shares = append(b.shares, &share{partition: partition, body: wire.BeginBatch(nil)})
	}
	s := b.shares[i]
	s.places = append(s.places, place)
	if b.reads {
		s.body = wire.AppendBatchKey(s.body, op.Key)
		return
	}
	start := len(s.body)
	s.body = append(wire.BeginWriteItem(s.body, op.Code, op.Flags), op.Body...)
	wire.FinishWriteItem(s.body, start)
}

// complete joins the replies of the shares. If a share has failed, all its items get its status. The
// batch itself fails only if all shares have failed.
func (b *dividedBatch) complete(f *forward) {
	var head wire.Response
	var firstFailure error
	answered := 0
	for i, s := range b.shares {
		p := &f.parts[i]
		err := p.failure()
		if err == nil {
			err = b.decode(s, p.reply.Body)
		}
		if err == nil {
			joinHead(&head, &p.reply, answered == 0)
			answered++
			continue
		}
		firstFailure = cmp.Or(firstFailure, err)
		status, _ := StatusOf(err)
		for _, at := range s.places {
			b.results[at] = wire.ItemResult{Status: status}
		}
	}
	size := 4
	for i := range b.results {
		size += 16 + len(b.results[i].Body)
	}
	tooLarge := size > int(f.conn.proxy.Limits.MaxFrame)-wire.FrameOverhead
	switch {
	case answered == 0:
		f.later.Err = NativeError(firstFailure)
	case tooLarge && b.reads:
		f.later.Err = request.ErrFrameSize
	case tooLarge:
		f.later.Err = request.ErrOldValues
	default:
		f.later.Head = head
		f.later.W.Buf = b.appendBody(f.later.W.Buf)
	}
}

// errShareReply is the error if a node sends an invalid reply. Never change it.
var errShareReply = wire.NewError(wire.Internal, "a node sent an invalid reply to a part of the batch")

// decode stores the results of a share's items.
func (b *dividedBatch) decode(s *share, body []byte) error {
	var results wire.ItemResults
	if results.Decode(body) != nil || results.Len() != len(s.places) {
		return errShareReply
	}
	for _, at := range s.places {
		if ok, err := results.Next(&b.results[at]); err != nil || !ok {
			return errShareReply
		}
	}
	return nil
}

// appendBody encodes the results.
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

// joinHead combines the receipts of several replies into one with the weakest guarantees. There is no
// common index.
func joinHead(all, one *wire.Response, first bool) {
	if first {
		all.Flags = wire.ReplyReceipt | wire.ReplyTiming
		all.Term = one.Term
	}
	all.Flags &= one.Flags
	if all.Term != one.Term {
		all.Term = 0 // terms of different partitions cannot be combined
	}
	all.Consistency = max(all.Consistency, one.Consistency)
	all.Acks = max(all.Acks, one.Acks)
	all.Durability = max(all.Durability, one.Durability)
	all.QueueNs = max(all.QueueNs, one.QueueNs)
	all.ApplyNs = max(all.ApplyNs, one.ApplyNs)
	all.SyncNs = max(all.SyncNs, one.SyncNs)
}
