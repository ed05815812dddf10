package engine

import (
	"bytes"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file obtains the memory for the reply to a direct write, such as LPOP. The reply exists only
// once the write has been applied, and can then be neither discarded nor produced again. The write
// therefore reserves an estimate before it enters the log, and overdraws if the estimate was too low.

// measuredElements is the number of elements whose actual sizes an estimate adds up. Any others are
// assumed to be of average size.
const measuredElements = 64

// reserveReply reports whether the direct write r may proceed. If not, it sets out.Err to a
// budget.Short or a *request.LeaseError.
func (c *conn) reserveReply(r *request.Request, out *request.Reply) bool {
	if !r.WritesAndReturnsData() || c.mayReplyUnestimated(r) {
		return true
	}
	e := c.engine
	need := min(e.estimateReply(r, nil), int(e.Live.Current().OutputLimit))
	// The estimate cannot see the values that earlier commands are about to write. Such requests must
	// not deepen an overdraft.
	if (c.pending > 0 || r.Form == request.Transaction) && e.Buffers.Above(100, 0) {
		need = max(need, budget.Prompt+1)
	}
	// A retry must receive its stored reply, whatever the keys hold now.
	if need <= budget.Prompt || c.wasExecuted(r) {
		return true
	}
	out.Err = r.CheckLease(need)
	// An estimate that is too high must not keep the write from ever running.
	if out.Err == nil && !out.Lease.Reserve(min(need, int(e.Buffers.RequestCapacity()/8*3))) {
		out.Err = out.Lease.Err()
	}
	return out.Err == nil
}

// mayReplyUnestimated reports whether r needs no estimate. On a single node, an event loop builds one
// reply at a time, so it can skip the estimate until replies pile up.
func (c *conn) mayReplyUnestimated(r *request.Request) bool {
	isSequential := !c.engine.Clustered && c.client.State().Batched
	return isSequential && r.ReplyLease == 0 && c.engine.Buffers.Leased() <= budget.Prompt
}

// wasExecuted reports whether r is a retry of a write whose outcome its partition has stored.
func (c *conn) wasExecuted(r *request.Request) bool {
	number, _ := r.Locate(c.plan.Slots)
	if !r.Retryable || number < 0 {
		return false
	}
	id := r.Session
	id.After = 0
	_, isNew := c.engine.Set.Writer.Outcome(c.engine.Partitions[number], id)
	return !isNew
}

// estimateReply estimates the size of the stored values that a write will return. For example,
// "SPOP key 10" on a set of 100 members and 5000 bytes is estimated at 500 bytes. The sizes come from
// this node's replicas, so scripts and keys without a local replica count as zero. If r is to
// join a run, run holds all of that run's commands, whose effects the keys do not show yet.
func (e *Engine) estimateReply(r *request.Request, run []request.Command) (bytes int) {
	for i := range r.Ops {
		if op := &r.Ops[i]; op.ReturnsOld() {
			bytes += e.bytesReturned(op.Key, nil)
		}
	}
	for i := range r.Commands {
		c := &r.Commands[i]
		spec := c.Spec
		isLookup := spec.ReadsData()
		if !isLookup && !c.ReturnsData() {
			continue
		}
		keys := c.KeyList()
		if keys.Len() == 0 {
			continue
		}
		if spec.Wait != nil && spec.Wait.ReplyBytes != nil && keys.Len() <= command.KeysPerLock {
			bytes += e.EstimateDelivery(c, r.Now)
			continue
		}
		wanted := selectionOf(c)
		wanted.run = run
		for key := range keys.All {
			n := e.bytesReturned(key, &wanted)
			bytes += n
			if n > 0 && !isLookup { // a pop uses only the first key that has elements
				break
			}
		}
	}
	return bytes
}

// bytesReturned estimates how much of the value at key the command c returns. c is nil for a native
// op, which returns a whole string.
func (e *Engine) bytesReturned(key []byte, c *selection) int {
	p := e.Partition(key)
	if !p.IsOpen() {
		return 0
	}
	stripe, h := p.Table.LockKey(key)
	defer stripe.Unlock()
	var entry store.Entry
	if !stripe.Find(h, key, &entry) {
		return 0
	}
	if store.IsBlob(entry.Kind) {
		// Of the lookups, only GET and MGET return a whole string.
		if c == nil || c.Spec.Kind == command.KindWrite || c.Spec.Tag == command.TagGet || !c.Spec.OneKey() {
			return int(entry.Bytes())
		}
		return 0
	}
	if c == nil {
		return 0
	}
	if c.Spec.IsLongRead() {
		return int(entry.Bytes())
	}
	var elements store.Collection
	elements.View(&entry)
	count := min(c.countFor(entry.Kind), elements.Len())
	average := int(entry.Bytes()) / max(elements.Len(), 1)
	if entry.Bytes() <= budget.Prompt {
		return count * average
	}
	bytes := 0
	switch entry.Kind {
	case store.KindHash:
		if !c.Spec.OneKey() { // the arguments are keys rather than fields
			break
		}
		for _, field := range c.Args[2:] {
			element, _ := elements.Get(field)
			bytes += len(element.Value)
		}
		return bytes
	case store.KindList, store.KindSorted:
		pops, isKnown := c.earlierPops(key)
		if !isKnown {
			return int(entry.Bytes())
		}
		first := min(pops*count, elements.Len())
		measured := min(count, measuredElements, elements.Len()-first)
		if c.fromEnd {
			first = elements.Len() - first - measured
		}
		for i := range measured {
			bytes += command.ElementBytes(elements.At(first + i))
		}
		count -= measured
	}
	return bytes + count*average
}

// popsLast reports whether c takes its elements from the end of a list or sorted set.
func popsLast(c *request.Command) bool {
	if c.Spec.PopsLast {
		return true
	}
	for _, arg := range c.Args[2:] {
		switch {
		case resp.EqualFold(arg, "left"):
			return false
		case resp.EqualFold(arg, "right"), resp.EqualFold(arg, "max"):
			return true
		}
	}
	return false
}

// A selection is a command together with the elements that it requests from each of its keys. Finding
// those takes a pass over the arguments, which must not be repeated for every key.
type selection struct {
	*request.Command
	count    int  // the argument after COUNT, or the command's default; 0 if there is neither
	trailing int  // the last argument if it is a count, as in "LPOP key 10", and otherwise 1
	fromEnd  bool // see popsLast

	run []request.Command // see estimateReply
}

func selectionOf(c *request.Command) selection {
	s := selection{Command: c, count: c.Spec.DefaultCount, trailing: 1, fromEnd: popsLast(c)}
	parseCount := func(arg []byte) int {
		n, _ := resp.ParseInt(arg)
		return int(min(max(n, 1), math.MaxInt32))
	}
	last := len(c.Args) - 1
	for i, arg := range c.Args[:last] {
		if i > 1 && resp.EqualFold(arg, "count") {
			s.count = parseCount(c.Args[i+1])
			break
		}
	}
	if c.Spec.NeedsLimits(c.Args) { // false for LPOP without a count, for example
		s.trailing = parseCount(c.Args[last])
	}
	return s
}

// earlierPops returns the number of commands that pop from key before s in its run. isKnown is false if a
// different command, such as LTRIM, precedes s on that key, so that s might return any element. A guess
// would not do, because every entry of the run could return the same huge element.
func (s *selection) earlierPops(key []byte) (pops int, isKnown bool) {
	if s.Spec.Kind == command.KindRead { // a short lookup, such as ZSCORE, does not return elements
		return 0, true
	}
	isKey := func(arg []byte) bool { return bytes.Equal(arg, key) }
	for i := 0; i < len(s.run) && &s.run[i] != s.Command; i++ {
		switch earlier := &s.run[i]; {
		case earlier.Spec.OneKey() && earlier.Spec.Pushes == command.ListPush:
			// It adds only small elements, and does not uncover any.
		case slices.EqualFunc(earlier.Args, s.Args, bytes.Equal):
			pops++
		case slices.ContainsFunc(earlier.Args[1:], isKey):
			return 0, false
		}
	}
	return pops, true
}

// countFor returns the number of elements that are requested from a collection of the given kind.
func (s *selection) countFor(kind uint8) int {
	switch {
	case s.count > 0:
		return s.count
	case kind == store.KindHash, kind == store.KindStream: // the arguments name the elements
		return max(len(s.Args)-2, 1)
	}
	return s.trailing
}
