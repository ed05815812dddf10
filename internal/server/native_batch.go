package server

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// writeBatch is a WRITEBATCH in progress. A session reuses one, so that normal use allocates no memory.
type writeBatch struct {
	items   []batchItem // order of the request
	order   []uint64    // partition<<32 | index into items, sorted; only valid items
	runs    []batchRunOf
	parts   []node.Part
	ops     []byte // encoded operations of all items
	entries []byte // entries for all partitions
	replies []byte // results of all items, which arrive one by one
	fetch   bool   // the items are applied at once, so prefetch their memory
	// tooLarge is set if the requested old values do not fit into a frame.
	tooLarge bool
	mu       sync.Mutex // guards replies and tooLarge after Submit, because several goroutines may apply parts
}

// batchItem is an item with its result.
type batchItem struct {
	op             wire.Op
	opFlags        uint8
	status         wire.Status
	op0, op1       int // its operation is ops[op0:op1]
	reply0, reply1 int // its result is replies[reply0:reply1]
	version        uint64
}

// batchRunOf is the part of the batch for one partition. It receives the results of that partition's entry:
// operation i belongs to items[order[first+i]].
type batchRunOf struct {
	b           *writeBatch
	w           *wait  // nil: the results arrive before Submit returns
	first, last int    // order[first:last]
	most        uint32 // maximum size of all results, so that they fit into a frame
}

// Result stores the result of one item.
func (r *batchRunOf) Result(i int, res *command.Result) {
	switch {
	case r.first+i >= r.last: // the client repeated a sequence number with a different request
	case r.w == nil:
		r.b.keep(r.first+i, res, int(r.most))
	default:
		r.b.mu.Lock()
		r.b.keep(r.first+i, res, int(r.most))
		r.b.mu.Unlock()
	}
}

// keep stores the result of the item at position at in order.
func (b *writeBatch) keep(at int, res *command.Result, most int) {
	item := &b.items[uint32(b.order[at])]
	if restores(item.op, item.opFlags) {
		r := ofRestore(*res)
		res = &r
	}
	item.status, item.version = res.Status, res.Version
	if b.tooLarge = b.tooLarge || len(b.replies)+len(res.Bytes) > most; b.tooLarge {
		return
	}
	if res.Status <= wire.VersionMismatch {
		item.reply0 = len(b.replies)
		b.replies = appendResultBody(b.replies, item.op, item.opFlags, res)
		item.reply1 = len(b.replies)
	}
}

// Later reports whether the results may arrive after Submit has returned.
func (r *batchRunOf) Later() bool { return r.w != nil && r.w.Later() }

// Done is called when all items of the partition have their results.
func (r *batchRunOf) Done() { r.w.Done() }

// Failed sets the error of all items of the partition.
func (r *batchRunOf) Failed(err error) {
	status, _ := statusOf(err)
	for _, at := range r.b.order[r.first:r.last] {
		r.b.items[uint32(at)].status = status
	}
	r.w.Done()
}

// Maximum buffer sizes that a session keeps after a batch.
const (
	keepBatchItems = 1 << 10
	keepBatchBytes = 256 << 10
)

// poolBatchBytes is the maximum size of a batch in Server.batches. A bulk load would otherwise allocate all buffers again for each request.
const poolBatchBytes = 4 << 20

// size returns the memory of the batch in bytes, roughly.
func (b *writeBatch) size() int {
	return cap(b.ops) + cap(b.entries) + cap(b.replies) + cap(b.items)*argBytes
}

// takeBatch returns an empty batch.
func (s *nativeSession) takeBatch() *writeBatch {
	b := s.spareBatch
	s.spareBatch = nil
	if b == nil {
		b, _ = s.srv.batches.Get().(*writeBatch)
	}
	if b == nil {
		b = &writeBatch{}
	}
	return b
}

// returnBatch keeps a batch for reuse: a small one in the session, a larger one in the pool of the server.
func (s *nativeSession) returnBatch(b *writeBatch) {
	bytes := cap(b.ops) + cap(b.entries) + cap(b.replies)
	if bytes > poolBatchBytes {
		return
	}
	clear(b.parts)
	clear(b.runs)
	b.items, b.order, b.runs, b.parts = b.items[:0], b.order[:0], b.runs[:0], b.parts[:0]
	b.ops, b.entries, b.replies, b.tooLarge = b.ops[:0], b.entries[:0], b.replies[:0], false
	if s.spareBatch != nil || cap(b.items) > keepBatchItems || bytes > keepBatchBytes {
		s.srv.batches.Put(b)
		return
	}
	s.spareBatch = b
}

// writeBatch handles a batch of writes. Each partition gets one entry, so its part is atomic. All
// entries are appended to the log together.
func (s *nativeSession) writeBatch(req *wire.Request) error {
	b := s.takeBatch()
	b.fetch = !s.clustered && s.muchData()
	if err := b.encodeItems(s, req.Body); err != nil {
		s.native.returnBatch(b)
		return err
	}
	b.groupItems(s, req)
	err := s.submitBatch(req, b)
	if err != nil {
		s.native.returnBatch(b)
	}
	return err
}

// submitBatch submits a batch to the node. If it returns no error, the batch is returned for reuse after
// the reply.
func (s *nativeSession) submitBatch(req *wire.Request, b *writeBatch) (err error) {
	if !s.clustered || len(b.parts) == 0 {
		if s.awaitsSync(req) && len(b.parts) > 0 {
			err = s.submitSynced(req, b.submit)
		} else if err = s.submitAllInline(b.parts); err == nil {
			s.w.Buf = b.append(s.w.Buf, s, req)
			s.native.returnBatch(b)
		}
		if !s.joinedCluster(err) {
			return err
		}
	}
	w := s.waitFor(req)
	w.parts.expect(len(b.parts))
	if _, err = b.submit(w); err != nil {
		w.native.batch = nil
		s.abandon(w)
	}
	return err
}

// submit submits all parts. w gets the results.
func (b *writeBatch) submit(w *wait) (pos uint64, err error) {
	w.native.batch = b
	for i := range b.runs {
		b.runs[i].w = w
	}
	return w.s.srv.node.SubmitAll(w.s.now, b.parts)
}

// encodeItems reads the items and encodes their operations. If one item is refused, for example because the
// user has no permission for its key, only this item gets an error. A malformed item refuses the whole
// batch. So does a node that leads none of the partitions.
func (b *writeBatch) encodeItems(s *nativeSession, body []byte) error {
	var items wire.WriteItems
	if err := items.Decode(body, &s.srv.limits); err != nil {
		return err
	}
	var elsewhere error // error of the first item for a partition that this node does not lead
	astray := 0         // number of such items
	var ahead store.Prefetcher
	defer ahead.Flush()
	for {
		var in wire.WriteItem
		ok, err := items.Next(&in)
		if err == nil && !ok && astray > 0 && astray == len(b.items) {
			err = elsewhere
		}
		if err != nil || !ok {
			return err
		}
		item := batchItem{op: in.Op, opFlags: in.OpFlags, op0: len(b.ops)}
		ops, key, err := s.encodeOp(b.ops, in.Op, in.OpFlags, in.Body)
		if err != nil {
			if item.status, _ = statusOf(err); !itemRefusal(item.status) {
				return err
			}
			if item.status == wire.NotLeader || item.status == wire.Unavailable {
				if astray++; elsewhere == nil {
					elsewhere = err
				}
			}
		} else {
			b.ops, item.op1 = ops, len(ops)
			p := s.srv.partition(key)
			if b.fetch {
				ahead.Add(p.Table, p.Table.Hash(key))
			}
			b.order = append(b.order, uint64(p.Number)<<32|uint64(len(b.items)))
		}
		b.items = append(b.items, item)
	}
}

// groupItems creates one entry per partition. The items of a partition stay in order.
func (b *writeBatch) groupItems(s *nativeSession, req *wire.Request) {
	slices.Sort(b.order)
	limit := s.srv.live.Current().MaxValueBytes
	partitions := s.srv.partitions
	b.entries = slices.Grow(b.entries, len(b.ops)+len(b.order)*entryHeadBytes) // entries must not be moved by a later append
	for first := 0; first < len(b.order); {
		p := b.order[first] >> 32
		start, last := len(b.entries), first
		entry := beginEntry(b.entries[start:start:cap(b.entries)], req)
		command.SetValueLimit(entry, limit)
		for ; last < len(b.order) && b.order[last]>>32 == p; last++ {
			item := &b.items[uint32(b.order[last])]
			entry = append(entry, b.ops[item.op0:item.op1]...)
		}
		command.SetCount(entry, last-first)
		b.entries = b.entries[:start+len(entry)]
		b.runs = append(b.runs, batchRunOf{b: b, first: first, last: last, most: s.srv.limits.MaxFrame})
		b.parts = append(b.parts, node.Part{Partition: partitions[p], Entry: entry})
		first = last
	}
	for i := range b.parts {
		b.parts[i].Sink = &b.runs[i]
	}
}

// entryHeadBytes is the maximum size of what command.Begin appends.
const entryHeadBytes = 64

// itemRefusal reports whether a status is about one item, not the whole request.
func itemRefusal(status wire.Status) bool {
	switch status {
	case wire.PermissionDenied, wire.MemoryLimit, wire.NotLeader, wire.Unavailable:
		return true
	}
	return false
}

// errOldValues is the reply to a batch that was executed, but whose old values are too large. Never change
// it.
var errOldValues = &wire.Error{Status: wire.UnknownOutcome, Text: "executed, but the requested old values exceed the maximum frame size"}

// append encodes the reply with the results in the order of the request.
func (b *writeBatch) append(dst []byte, s *nativeSession, req *wire.Request) []byte {
	const perItem = 16
	if b.tooLarge || len(b.replies)+perItem*len(b.items) > int(s.srv.limits.MaxFrame) {
		return appendFailure(dst, req, errOldValues)
	}
	start := len(dst)
	head := s.head(req, wire.OK, 0)
	dst = head.AppendHeader(dst)
	items := len(dst)
	dst = wire.BeginBatch(dst)
	for i := range b.items {
		item := &b.items[i]
		dst = wire.AppendItem(dst, item.status, item.version, b.replies[item.reply0:item.reply1])
	}
	wire.FinishBatch(dst, items, len(b.items))
	wire.FinishFrame(dst, start)
	var p *node.Partition
	if len(b.parts) == 1 {
		p = b.parts[0].Partition
	}
	s.seal(dst, start, &head, req, p, wire.Linearizable)
	return dst
}
