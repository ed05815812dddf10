package engine

import (
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// maxEstimatedKeys is the maximum number of keys that EstimateReply looks up.
const maxEstimatedKeys = 16

// EstimateReply implements request.Engine. It estimates the size of the stored values that a write
// such as LPOP will return, before the write is executed, so that the connection can delay a
// request whose reply would be large. For example, "LPOP key 10" on a list of 100 elements and 5000
// bytes is estimated at 500 bytes. The sizes come from this node's replicas, so scripts and keys
// without a local replica count as zero.
//
// The estimate deliberately errs on the low side. An overestimate would needlessly delay a small
// request, whereas the connection can detect an underestimate.
func (e *Engine) EstimateReply(r *request.Request) (bytes int) {
	lookups := 0
	add := func(key []byte, count int) (more bool) {
		bytes += e.bytesOfElements(key, count)
		lookups++
		return lookups < maxEstimatedKeys
	}
	// Ops are the operations of the native binary protocol, and Commands are Redis commands.
	for i := range r.Ops {
		if op := &r.Ops[i]; op.ReturnsOld() && !add(op.Key, 1) {
			return bytes
		}
	}
	for i := range r.Commands {
		c := &r.Commands[i]
		// GET appears here when it is part of a transaction.
		if !c.ReturnsData() && c.Spec.Tag != command.TagGet {
			continue
		}
		count := requestedCount(c)
		keys := c.KeyList()
		for key := range keys.All {
			if !add(key, count) {
				return bytes
			}
		}
	}
	return bytes
}

// requestedCount returns the number of elements that a command requests. This is the argument after
// COUNT if there is one, and otherwise the last argument, as in "LPOP key 10".
func requestedCount(c *request.Command) int {
	// NeedsLimits is false for a request whose reply cannot be far larger than the request itself
	// suggests, such as LPOP without a count.
	if !c.Spec.NeedsLimits(c.Args) {
		return 1
	}
	countArg := c.Args[len(c.Args)-1]
	for i, arg := range c.Args[:len(c.Args)-1] {
		if resp.EqualFold(arg, "count") {
			countArg = c.Args[i+1]
		}
	}
	count, _ := strconv.Atoi(string(countArg))
	return max(count, 1)
}

// bytesOfElements returns the size of the value at key if it is a string, or the estimated size of
// count elements if it is a collection.
func (e *Engine) bytesOfElements(key []byte, count int) int {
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
		return int(entry.Bytes())
	}
	var elements store.Collection
	elements.View(&entry)
	n := max(elements.Len(), 1)
	elementBytes := int(entry.Bytes()) / n
	// A pop removes the first or last element, which may be much smaller than the average.
	if entry.Kind == store.KindList && elementBytes > request.PromptReplyBytes {
		elementBytes = min(elementBytes, len(elements.At(0).Value), len(elements.At(n-1).Value))
	}
	return elementBytes * min(count, n)
}
