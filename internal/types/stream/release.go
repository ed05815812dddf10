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

// XREADGROUP with CLAIM takes the pending entries that have waited longest, and XNACK puts entries
// before all others. So they need an index by the time of delivery. It costs every delivery and
// acknowledgement one more change, so a group gets it only when one of these commands first uses it.

// noConsumer is the consumer of an entry that XNACK has released.
const noConsumer = math.MaxUint32

// firstRelease plus group.releases is the time of a released entry. So these entries are idle
// longer than all others, and keep the order of their release.
const firstRelease = math.MinInt64 / 2

// delivered returns when the entry was delivered last, in unix ms; 0 if it is released.
func (p pending) delivered() int64 {
	if p.consumer == noConsumer {
		return 0
	}
	return p.at
}

// idle returns the milliseconds since the last delivery; -1 if the entry is released.
func (p pending) idle(now int64) int64 {
	if p.consumer == noConsumer {
		return -1
	}
	return max(now-p.at, 0)
}

// idleFor reports whether the entry may be claimed by a request with this least idle time in ms.
func (p pending) idleFor(least, now int64) bool {
	return least <= 0 || p.consumer == noConsumer || now-p.at >= least
}

// oneMore returns the number of deliveries after another one. The largest number, which XNACK FATAL
// sets, stays.
func oneMore(times int64) int64 {
	if times == math.MaxInt64 {
		return times
	}
	return times + 1
}

// deliveredKey returns the key of an entry in the index, which is valid as that of key is.
func (g *group) deliveredKey(p pending) []byte {
	ordered := uint64(p.at) ^ 1<<63 // negative times come first
	return p.id.append(be.AppendUint64(g.groupKey(sideDelivered), ordered))
}

// unindex removes a pending entry from the index, if there are both.
func (g *group) unindex(id streamID) {
	if !g.indexed {
		return
	}
	if p, ok := g.pending(id); ok {
		g.side.Delete(g.deliveredKey(p))
	}
}

// index builds the index, unless the group has it. It returns the steps that this has taken.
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

// allPending returns the pending entries in the order of the index.
func (g *group) allPending() (all []pending) {
	from, to := g.span(g.groupKey(sidePending))
	for e := range collection.Range(g.side, from, to, false) {
		all = append(all, pendingOf(streamIDOf(e.Key[5:]), e.Value))
	}
	slices.SortStableFunc(all, byTime)
	return all
}

func byTime(a, b pending) int { return cmp.Compare(a.at, b.at) }

// longestIdle returns the pending entries, the longest idle one first. The group must not change meanwhile.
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

// release takes a pending entry from its consumer, which is 0 if the entry was not pending.
func (g *group) release(p pending) {
	before := p.consumer
	p.consumer = noConsumer
	p.at = firstRelease + g.releases
	g.releases++
	g.assign(p, before)
}

// refusal is an XNACK.
type refusal struct {
	silent, fatal bool
	ids           [][]byte
	times         int64 // RETRYCOUNT; -1: by the mode
	force         bool  // entries that are not pending become so
}

func (r *refusal) parse(args [][]byte) (err *resp.Error) {
	r.times = -1
	r.silent = resp.EqualFold(args[0], "silent")
	r.fatal = resp.EqualFold(args[0], "fatal")
	if !r.silent && !r.fatal && !resp.EqualFold(args[0], "fail") {
		return resp.Err("mode must be SILENT, FAIL, or FATAL")
	}
	for args = args[1:]; len(args) > 0; args = args[1:] {
		switch word, more := parse.Keyword(args[0]), len(args) > 1; {
		case word == "ids" && more:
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
		case word == "retrycount" && more:
			args = args[1:]
			r.times, err = parse.Integer(args[0])
			if r.times < 0 {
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

// deliveries returns the number of deliveries of a released entry.
func (r *refusal) deliveries(before int64) int64 {
	switch {
	case r.times >= 0:
		return r.times
	case r.fatal:
		return math.MaxInt64
	case r.silent && before > 0:
		return before - 1
	}
	return before
}

func doXNack(c *command.Call) {
	g := openGroup(c)
	if g == nil {
		return
	}
	var r refusal
	var ids []streamID
	err := r.parse(c.Args[3:])
	if err == nil {
		ids, err = parseStreamIDs(r.ids)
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
		g.addWork(g.index())
		p.id = id
		p.times = r.deliveries(p.times)
		g.release(p)
		n++
	}
	if n > 0 {
		g.save()
	}
	c.W.Int(n)
}
