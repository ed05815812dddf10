package stream

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements XNACK and the index that orders a group's pending entries by delivery time.
// A pending entry has been delivered to a consumer but not acknowledged. XNACK releases such an
// entry, which leaves it pending but without an owner, so that any consumer can claim it
// immediately.
//
// XREADGROUP with CLAIM uses the index to find the entries that have been idle longest, and XNACK
// moves the entries that it releases to the front of the index. Maintaining the index adds a write
// to every delivery and acknowledgment, so a group builds it only when one of these commands first
// needs it.

// noConsumer is the owner of a pending entry that XNACK has released.
const noConsumer = math.MaxUint32

// firstRelease is the base for the artificial delivery times of released entries. Each entry's time
// is firstRelease + group.releases, so released entries sort before all other entries, in the order
// in which they were released.
const firstRelease = math.MinInt64 / 2

// delivered returns the time of the entry's last delivery in Unix milliseconds, or 0 if the entry
// has been released.
func (p pending) delivered() int64 {
	if p.consumer == noConsumer {
		return 0
	}
	return p.deliveredAt
}

// idle returns the number of milliseconds since the entry's last delivery, or -1 if the entry has
// been released.
func (p pending) idle(now int64) int64 {
	if p.consumer == noConsumer {
		return -1
	}
	return max(now-p.deliveredAt, 0)
}

// idleFor reports whether the entry has been idle for at least minIdle milliseconds, and may
// therefore be claimed. A released entry can always be claimed.
func (p pending) idleFor(minIdle, now int64) bool {
	return minIdle <= 0 || p.consumer == noConsumer || now-p.deliveredAt >= minIdle
}

// incrementDeliveries increments a delivery count. It saturates at math.MaxInt64, which is the
// count that XNACK FATAL sets.
func incrementDeliveries(count int64) int64 {
	if count == math.MaxInt64 {
		return count
	}
	return count + 1
}

// deliveredKey returns the entry's key in the delivery-time index. The result is valid only until
// the next key is built.
func (g *group) deliveredKey(p pending) []byte {
	ordered := uint64(p.deliveredAt) ^ 1<<63 // flip the sign bit so that negative times sort first
	return p.id.append(be.AppendUint64(g.groupKey(sideDelivered), ordered))
}

// unindex removes a pending entry from the delivery-time index. It does nothing if the group has no
// index or the entry is not pending.
func (g *group) unindex(id streamID) {
	if !g.indexed {
		return
	}
	if p, ok := g.pending(id); ok {
		g.side.Delete(g.deliveredKey(p))
	}
}

// index builds the delivery-time index if the group does not have one yet. It returns the number of
// entries indexed, which the caller can count as work.
func (g *group) index() (steps int) {
	if g.indexed {
		return 0
	}
	all := g.allPending()
	for _, p := range all {
		g.put(g.deliveredKey(p), nil)
	}
	g.indexed = true
	g.save()
	return len(all)
}

// allPending returns all of the group's pending entries, sorted by delivery time as in the index.
func (g *group) allPending() (all []pending) {
	from, to := g.span(g.groupKey(sidePending))
	for e := range collection.Range(g.side, from, to, false) {
		// In the key, the ID follows the kind byte and the 4-byte group number.
		all = append(all, decodePending(streamIDOf(e.Key[5:]), e.Value))
	}
	slices.SortStableFunc(all, byTime)
	return all
}

func byTime(a, b pending) int { return cmp.Compare(a.deliveredAt, b.deliveredAt) }

// longestIdle iterates over the pending entries, starting with the one that has been idle longest.
// The group must not be modified during the iteration.
func (g *group) longestIdle(c *command.Call) iter.Seq[pending] {
	if !g.indexed {
		all := g.allPending()
		c.AddWork(len(all))
		return slices.Values(all)
	}
	return func(yield func(pending) bool) {
		for i, to := g.span(g.groupKey(sideDelivered)); i < to; i++ {
			key := g.side.At(i).Key
			p, _ := g.pending(streamIDOf(key[len(key)-16:]))
			c.AddWork(1)
			if !yield(p) {
				return
			}
		}
	}
}

// release marks a pending entry as released, so that it has no owner. p.consumer is the current
// owner, or 0 if the entry was not pending.
func (g *group) release(p pending) {
	prevOwner := p.consumer
	p.consumer = noConsumer
	p.deliveredAt = firstRelease + g.releases
	g.releases++
	g.assign(p, prevOwner)
}

// nackRequest is a parsed XNACK request.
type nackRequest struct {
	silent, fatal bool
	ids           [][]byte
	retryCount    int64 // RETRYCOUNT, or -1 to derive the delivery count from the mode
	force         bool  // also release entries that are not pending
}

func (r *nackRequest) parse(args [][]byte) (err *resp.Error) {
	r.retryCount = -1
	r.silent = resp.EqualFold(args[0], "silent")
	r.fatal = resp.EqualFold(args[0], "fatal")
	if !r.silent && !r.fatal && !resp.EqualFold(args[0], "fail") {
		return resp.Err("mode must be SILENT, FAIL, or FATAL")
	}
	for args = args[1:]; len(args) > 0; args = args[1:] {
		switch word, hasValue := parse.Keyword(args[0]), len(args) > 1; {
		case word == "ids" && hasValue:
			n, ok := resp.ParseInt(args[1])
			if !ok || n < 1 {
				return resp.Err("numids must be a positive integer")
			}
			if n > int64(len(args)-2) {
				return resp.Err("number of IDs doesn't match numids")
			}
			r.ids = args[2:][:n]
			args = args[1+n:]
		case word == "force":
			r.force = true
		case word == "retrycount" && hasValue:
			args = args[1:]
			r.retryCount, err = parse.Integer(args[0])
			if r.retryCount < 0 {
				err = resp.Err("Invalid RETRYCOUNT value, must be >= 0")
			}
			if err != nil {
				return err
			}
		default:
			return resp.Errf("Unrecognized XNACK option '%s'", command.Quoted(args[0]))
		}
	}
	if r.ids == nil {
		return resp.Err("syntax error, expected IDS keyword")
	}
	return nil
}

// deliveries returns the delivery count to store for a released entry, given its current count.
// Unless RETRYCOUNT overrides it, SILENT decrements the count, FAIL leaves it unchanged, and FATAL
// sets it to the maximum.
func (r *nackRequest) deliveries(current int64) int64 {
	switch {
	case r.retryCount >= 0:
		return r.retryCount
	case r.fatal:
		return math.MaxInt64
	case r.silent && current > 0:
		return current - 1
	}
	return current
}

func doXNack(c *command.Call) {
	g := openGroup(c)
	if g == nil {
		return
	}
	var r nackRequest
	var ids []streamID
	err := r.parse(c.Args[3:])
	if err == nil {
		ids, err = parseStreamIDs(c, r.ids)
	}
	if c.ReplyIfError(err) {
		return
	}
	n := int64(0)
	for _, id := range ids {
		p, found := g.pending(id)
		if !found && !(r.force && g.has(id)) {
			continue
		}
		// Build the index on first use. Later calls do nothing.
		g.addWork(g.index())
		p.id = id
		p.deliveries = r.deliveries(p.deliveries)
		g.release(p)
		n++
	}
	if n > 0 {
		g.save()
	}
	c.W.Int(n)
}
