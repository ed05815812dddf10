package client

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// Batch executes the writes in b and returns one [Result] for each, in the order in which they were
// added. In a cluster, the client groups the writes by partition, sends the groups in parallel and
// retries each group independently.
//
// The failure of an individual write, such as an unmet condition, is reported by [Result.Err]. The
// error returned by Batch concerns the batch as a whole. It matches [ErrUnknownOutcome] if only
// some of the writes were executed, or if the outcome of any write is unknown. In that case, the
// results report as much as is known, and are nil if no part of the batch received a reply.
//
// Batch accepts the write options (see [Option]).
func (c *Client) Batch(ctx context.Context, b *Batch, opts ...Option) ([]Result, error) {
	if b.err != nil {
		return nil, b.err
	}
	if len(b.items) == 0 {
		return nil, nil
	}
	if c.prefix != "" {
		b = b.withPrefix(c.prefix)
	}
	wire.FinishBatch(b.buf, 0, len(b.items))
	run := batchRun{
		c:       c,
		op:      wire.OpWriteBatch,
		opts:    opts,
		allowed: writeOptions,
		results: make([]Result, len(b.items)),
		encoded: b.buf,
		item:    func(dst []byte, i int) []byte { return append(dst, b.item(i)...) },
		key:     func(i int) []byte { return wire.KeyOfItem(b.item(i)) },
		// The first byte of an encoded item is its operation.
		isInt: func(i int) bool { return wire.Op(b.item(i)[0]) == wire.OpIncrement },
	}
	return run.do(ctx)
}

// item returns the encoded form of the write at index i.
func (b *Batch) item(i int) []byte {
	if i+1 < len(b.items) {
		return b.buf[b.items[i]:b.items[i+1]]
	}
	return b.buf[b.items[i]:]
}

// GetBatch reads several keys and returns one [Result] for each, in the same order as keys. A
// missing key is not an error; [Result.Found] returns false for it.
//
// In a cluster, the client queries the nodes in parallel. If only some of the requests fail,
// GetBatch returns the results that it did receive along with the error.
//
// GetBatch accepts the read options (see [Option]).
func (c *Client) GetBatch(ctx context.Context, keys []string, opts ...Option) ([]Result, error) {
	return c.GetBatchInto(ctx, keys, nil, opts...)
}

// GetBatchInto is like [Client.GetBatch], but stores the results and their values in buf. They
// remain valid only until buf is used again. If buf is nil, GetBatchInto allocates new memory.
//
// A loop that reuses one buffer creates almost no garbage, which saves about a third of the
// client's CPU time.
func (c *Client) GetBatchInto(ctx context.Context, keys []string, buf *BatchBuffer, opts ...Option) ([]Result, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	keys = c.storedKeys(keys)
	prefetchKeys(keys)
	run := batchRun{
		c: c, op: wire.OpGetBatch, opts: opts, allowed: readOptions, buf: buf, results: buf.begin(len(keys)),
		item: func(dst []byte, i int) []byte { return wire.AppendSized(dst, keys[i]) },
		key:  func(i int) []byte { return nodeclient.ViewOf(keys[i]) },
	}
	return run.do(ctx)
}

// prefetchKeys loads the first byte of each key into the CPU cache. In this tight loop, the
// processor can overlap the cache misses, which it could not do while encoding the keys.
func prefetchKeys(keys []string) {
	var sum byte
	for _, key := range keys {
		if key != "" {
			sum += key[0]
		}
	}
	runtime.KeepAlive(sum) // prevent the compiler from eliminating the loop
}

// A batchRun holds the state of one call to Batch or GetBatch. It sends the whole batch in one
// request to a standalone server, and splits it into parts in a cluster.
type batchRun struct {
	c       *Client
	op      wire.Op
	opts    []Option
	allowed optionKind
	encoded []byte // request body for all items, if it is already encoded

	item  func(dst []byte, i int) []byte // appends the encoding of item i
	key   func(i int) []byte
	isInt func(i int) bool // whether item i returns an integer; nil if all items return values

	buf     *BatchBuffer // memory for the replies; allocated if nil
	results []Result
	replied bool  // at least one part has received a reply
	failed  int   // number of items in failed parts
	err     error // error from a failed part; an unknown outcome takes precedence
}

// A batchPart is the subset of a batch that is sent in one request.
type batchPart struct {
	cl    call
	items []uint64 // item indexes, each in the low 32 bits; nil means all items
}

// do executes the batch. Items that turn out to have been sent to the wrong node are regrouped by
// partition and sent once more.
func (b *batchRun) do(ctx context.Context) ([]Result, error) {
	c := b.c
	start := time.Time{}
	var moved []int // items that were sent to the wrong node
	if r := c.nodes.Routes(); r != nil {
		start = time.Now()
		moved = b.send(ctx, b.split(r, b.all(), b.op == wire.OpGetBatch && !b.usesSessionReads()))
	} else {
		moved = b.send(ctx, []batchPart{{cl: *c.begin(b.op, "")}})
	}
	if len(moved) > 0 {
		if _, ok := ctx.Deadline(); !ok && c.nodes.Timeout() > 0 {
			remaining := c.nodes.Timeout()
			if !start.IsZero() {
				remaining -= time.Since(start)
			}
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, remaining)
			defer cancel()
		}
		if r := c.nodes.AwaitRoutes(ctx); r != nil {
			moved = b.send(ctx, b.split(r, moved, false))
		}
		failure := &Error{Status: statusUnavailable, Cause: ctx.Err(),
			Message: "the leader of the key's partition is unknown"}
		if c.nodes.IsClosed() {
			failure = publicError(*c.nodes.ClosedError())
		}
		failure.Op = b.op.Name()
		for _, i := range moved {
			b.fail(i, failure)
		}
	}
	return b.outcome()
}

// all returns the indexes of all items.
func (b *batchRun) all() []int {
	all := make([]int, len(b.results))
	for i := range all {
		all[i] = i
	}
	return all
}

// usesSessionReads reports whether the batch uses SessionReads. If so, each partition needs a
// separate request, because a request can carry only one token, the log index that the read must
// reflect.
func (b *batchRun) usesSessionReads() bool {
	return slices.ContainsFunc(b.opts, func(o Option) bool {
		return o.kind == optConsistency && o.n == uint64(SessionReads)
	})
}

// split groups the given items into parts, by partition or, if byNode is set, by the node that
// currently serves them. A part that is grouped by node is attempted only once, because its items
// may have moved to different nodes by the time of a retry.
func (b *batchRun) split(r *nodeclient.Routes, items []int, byNode bool) (parts []batchPart) {
	allowFollower := slices.ContainsFunc(b.opts, func(o Option) bool {
		return o.kind == optMaxStaleness || (o.kind == optConsistency && o.n >= uint64(SessionReads))
	})
	// Pack each item's group into the high 32 bits and its index into the low 32 bits, so that
	// sorting makes each group contiguous and preserves the order within it.
	order := make([]uint64, len(items))
	for pos, i := range items {
		order[pos] = uint64(r.Group(b.key(i), byNode, allowFollower))<<32 | uint64(i)
	}
	slices.Sort(order)
	for first := 0; first < len(order); {
		last := first + 1
		for last < len(order) && order[last]>>32 == order[first]>>32 {
			last++
		}
		cl := *b.c.begin(b.op, "")
		r.Direct(cl.Call, int(order[first]>>32), b.key(int(uint32(order[first]))))
		parts = append(parts, batchPart{cl: cl, items: order[first:last]})
		first = last
	}
	return parts
}

// send executes the parts, stores their results and releases their calls. It returns the indexes of
// the items that were sent to the wrong node.
func (b *batchRun) send(ctx context.Context, parts []batchPart) (moved []int) {
	defer func() {
		for i := range parts {
			b.buf.put(parts[i].cl.Dst)
			b.c.release(&parts[i].cl)
		}
	}()
	for i := range parts {
		parts[i].cl.Dst = b.buf.get()
		if err := b.encode(&parts[i]); err != nil {
			b.err = err // an invalid option, which affects all parts equally
			return nil
		}
	}
	if len(parts) == 1 {
		return b.storeOutcome(&parts[0], b.c.nodes.Do(ctx, parts[0].cl.Call), nil)
	}
	calls := make([]*nodeclient.Call, len(parts))
	for i := range parts {
		calls[i] = parts[i].cl.Call
	}
	for i, err := range b.c.nodes.DoAll(ctx, calls) {
		moved = b.storeOutcome(&parts[i], err, moved)
	}
	return moved
}

// encode applies the batch's options to the part's call and encodes its request body.
func (b *batchRun) encode(p *batchPart) error {
	cl := &p.cl
	if err := cl.apply(b.opts, b.allowed); err != nil {
		return err
	}
	cl.Limit = uint32(p.len(b))
	if p.items == nil && b.encoded != nil {
		cl.Value = b.encoded
		return nil
	}
	cl.Body = wire.BeginBatch(cl.Body[:0])
	for pos := range p.len(b) {
		cl.Body = b.item(cl.Body, p.index(pos))
	}
	wire.FinishBatch(cl.Body, 0, p.len(b))
	cl.Value = cl.Body
	return nil
}

// len returns the number of items in the part.
func (p *batchPart) len(b *batchRun) int {
	if p.items == nil {
		return len(b.results)
	}
	return len(p.items)
}

// index converts a position within the part to an index in the whole batch.
func (p *batchPart) index(pos int) int {
	if p.items == nil {
		return pos
	}
	return int(uint32(p.items[pos]))
}

// storeOutcome stores the results or the error of a finished part. It appends the items that must
// be sent to another node to moved, and returns the extended slice.
func (b *batchRun) storeOutcome(p *batchPart, err error, moved []int) []int {
	cl := &p.cl
	if err == nil {
		moved, err = b.decode(p, moved)
	}
	switch {
	case err == nil:
		b.replied = true
		if cl.receipt != nil {
			cl.receipt.fill(cl.Call)
		}
		return moved
	case cl.OutcomeUnknown():
		b.err = err
	case cl.SingleAttempt && b.c.nodes.MayTryAgain(cl.Call),
		cl.Try.Outcome == retry.Replied && cl.BoundToNode() && cl.WrongNode():
		for pos := range p.len(b) {
			moved = append(moved, p.index(pos))
		}
		return moved
	}
	for pos := range p.len(b) {
		b.fail(p.index(pos), err)
	}
	return moved
}

// fail records that item i has failed with err.
func (b *batchRun) fail(i int, err error) {
	b.failed++
	b.err = cmp.Or(b.err, err)
	if e, ok := err.(*Error); ok {
		b.results[i].Status = e.Status
	}
}

// decode stores the results from a part's reply, and appends any misrouted items to moved.
func (b *batchRun) decode(p *batchPart, moved []int) ([]int, error) {
	c := b.c
	cl := &p.cl
	var items wire.ItemResults
	if err := items.Decode(cl.Dst); err != nil {
		return moved, c.malformed(cl, err)
	}
	if items.Len() != p.len(b) {
		return moved, c.malformed(cl, wire.ErrTruncated)
	}
	var item wire.ItemResult
	for pos := range items.Len() {
		if _, err := items.Next(&item); err != nil {
			return moved, c.malformed(cl, err)
		}
		i := p.index(pos)
		r := &b.results[i]
		r.Status = Status(item.Status)
		r.Version = item.Version
		misrouted := item.Status == wire.NotLeader || item.Status == wire.WrongEpoch
		switch {
		case misrouted, item.Status == wire.Unavailable && cl.SingleAttempt:
			// Only a part that mixes partitions needs regrouping. A single-partition part is
			// retried as a whole by package nodeclient.
			if cl.Partition < 0 || cl.SingleAttempt {
				moved = append(moved, i)
			}
		case item.Status == wire.PermissionDenied:
			r.denial = b.denial(i, cl.Node)
		case b.op == wire.OpWriteBatch && wire.EffectOf(item.Status) == wire.MaybeExecuted:
			b.fail(i, &Error{Op: b.op.Name(), Node: cl.Node, Status: r.Status})
		case item.Status != wire.OK:
		case b.isInt == nil:
			r.Value = item.Body
		case b.isInt(i):
			sum, err := wire.DecodeInt(item.Body)
			if err != nil {
				return moved, c.malformed(cl, err)
			}
			r.Int = sum
		}
		c.nodes.RecordItem(cl.Call, item.Version)
	}
	return moved, nil
}

// denial returns the error for an item that the user does not have permission to access. The reply
// contains only a status, so the client builds a message that names the user, the operation and the
// key, worded like the server's other permission errors.
func (b *batchRun) denial(i int, node string) *Error {
	op := wire.OpGet
	if b.op == wire.OpWriteBatch {
		op = wire.Op(b.item(nil, i)[0])
	}
	key := b.c.userKey(string(b.key(i)))
	user := cmp.Or(b.c.opts.Username, "default")
	text := fmt.Sprintf("user %s may not run 'native.%s' on the key %.100q", user, op.Name(), key)
	return &Error{Op: op.Name(), Key: key, Node: node, Status: Status(wire.PermissionDenied), Message: text}
}

// outcome returns the results and the error for the batch as a whole.
func (b *batchRun) outcome() ([]Result, error) {
	switch {
	case b.err == nil:
		return b.results, nil
	case !b.replied:
		return nil, b.err
	case b.op == wire.OpGetBatch:
		return b.results, b.err
	}
	text := fmt.Sprintf("%d of %d writes failed or have an unknown outcome: see the results", b.failed, len(b.results))
	return b.results, &Error{
		Op:      b.op.Name(),
		Status:  statusUnknownOutcome,
		Cause:   b.err,
		Message: wire.UnknownText(text),
	}
}
