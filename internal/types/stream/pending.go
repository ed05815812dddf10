package stream

import (
	"math"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the commands that work on a consumer group's pending entries, which have
// been delivered to a consumer but not yet acknowledged. XACK acknowledges them, XPENDING lists
// them, and XCLAIM and XAUTOCLAIM transfer them to another consumer.
//
// Pending entries are stored in ID order in g.side, an ordered collection next to the stream's
// entries. g.positions returns the range of positions for a range of IDs, and g.pendingAt reads one
// position. An entry can stay pending after it has been deleted from the stream, in which case
// g.has reports false.
//
// Where the length of a reply is not known in advance, collection.ReplyCounted first writes the
// elements and then inserts the header in front of them.

func doXAck(c *command.Call) {
	s := openStream(c, c.Args[1])
	if s == nil {
		return
	}
	g := s.group(c.Args[2])
	if g == nil {
		c.W.Int(0)
		return
	}
	ids, err := parseStreamIDs(c, c.Args[3:])
	if c.ReplyIfError(err) {
		return
	}
	n := int64(0)
	for _, id := range ids {
		n += collection.OneIf(g.acknowledge(id))
	}
	c.W.Int(n)
}

// openGroup returns the group identified by the command's key and group arguments. If the group
// does not exist, it replies with an error and returns nil.
func openGroup(c *command.Call) *group {
	key := c.Args[1]
	name := c.Args[2]
	s := openStream(c, key)
	if s == nil {
		return nil
	}
	g := s.group(name)
	if g == nil {
		c.W.Errorf("NOGROUP", "No such key '%s' or consumer group '%s'",
			command.QuotedKey(key), command.Quoted(name))
	}
	return g
}

func doXPending(c *command.Call) {
	if len(c.Args) == 3 {
		if g := openGroup(c); g != nil {
			g.writeSummary(c.W)
		}
		return
	}
	options := c.Args[3:]
	if len(options) < 3 || len(options) > 6 {
		c.W.Error(command.ErrSyntax)
		return
	}
	idle := int64(0)
	if resp.EqualFold(options[0], "idle") {
		var ok bool
		if idle, ok = parse.Int(c, options[1]); !ok {
			return
		}
		if options = options[2:]; len(options) < 3 {
			c.W.Error(command.ErrSyntax)
			return
		}
	}
	count, ok := parse.Int(c, options[2])
	if !ok {
		return
	}
	first, last, err := parseStreamRange(idArg(c, &options[0]), idArg(c, &options[1]))
	if c.ReplyIfError(err) {
		return
	}
	g := openGroup(c)
	if g == nil {
		return
	}
	var owner *consumer
	if len(options) > 3 {
		if owner = g.consumer(options[3]); owner == nil {
			c.W.Array(0)
			return
		}
	}
	collection.ReplyCounted(c.W, c.W.Array, func() (n int) {
		for i, to := g.positions(owner, first, last); i < to && int64(n) < count; i++ {
			p := g.pendingAt(i)
			g.addWork(1)
			if !p.idleFor(idle, c.Now) {
				continue
			}
			c.W.Array(4)
			writeStreamID(c.W, p.id)
			c.W.Bulk(g.nameOf(p.consumer))
			c.W.Int(p.idle(c.Now))
			c.W.Int(p.deliveries)
			n++
		}
		return n
	})
}

// writeSummary writes the reply for the summary form of XPENDING, which consists of the number of
// pending entries, their lowest and highest IDs, and a count for each consumer.
func (g *group) writeSummary(w *resp.Writer) {
	from, to := g.span(g.groupKey(sidePending))
	w.Array(4)
	w.Count(to - from)
	if from == to {
		w.Null()
		w.Null()
		w.NullArray()
		return
	}
	// In the key, the ID follows the kind byte and the 4-byte group number.
	writeStreamID(w, streamIDOf(g.side.At(from).Key[5:]))
	writeStreamID(w, streamIDOf(g.side.At(to - 1).Key[5:]))
	collection.ReplyCounted(w, w.Array, func() (n int) {
		for _, c := range g.consumers() {
			if pending := c.pending(); pending > 0 {
				w.Array(2)
				w.Bulk(c.name)
				w.BulkInt(pending)
				n++
			}
		}
		return n
	})
}

// claim holds the arguments that XCLAIM and XAUTOCLAIM have in common. Both commands transfer idle
// pending entries to a consumer, typically after the previous owner has failed.
type claim struct {
	group       *group
	consumer    *consumer
	minIdle     int64 // minimum time since the last delivery, in ms
	deliveredAt int64 // delivery time to set, in Unix ms
	deliveries  int64 // delivery count to set, or -1 to increment it
	justID      bool
}

// newClaim parses the min-idle-time argument of the named command. If the argument is invalid, it
// replies with an error and returns false.
func newClaim(c *command.Call, name string) (t claim, ok bool) {
	idle, ok := resp.ParseInt(c.Args[4])
	if !ok {
		c.W.Errf("Invalid min-idle-time argument for %s", name)
	}
	return claim{minIdle: idle, deliveredAt: c.Now, deliveries: -1}, ok
}

// mayClaim charges an entry that might be claimed against the command's limits, and reports whether
// the command may continue.
func (t *claim) mayClaim(c *command.Call, id streamID) bool {
	c.AddWork(recordSteps)
	if t.justID || c.Limits.Reply == 0 {
		// With JUSTID, the reply holds only the ID. Without a reply limit, the exact size does not
		// matter.
		return c.MayReply(2 * command.ElementOverhead)
	}
	return c.MayReply(t.group.replyBytesOf(id))
}

// mayClaimFrom calls mayClaim for each entry that claimFrom would return. It does not modify the
// group, so the command can still be rejected without any effect.
func (t *claim) mayClaimFrom(c *command.Call, first streamID, count int64) bool {
	if c.Limits.Reply == 0 {
		return true
	}
	g := t.group
	i, end := g.positions(nil, first, maxStreamID)
	for attempts := count * claimAttempts; attempts > 0 && count > 0 && i < end; attempts-- {
		p := g.pendingAt(i)
		i++
		c.AddWork(1)
		if g.has(p.id) && !p.idleFor(t.minIdle, c.Now) {
			continue
		}
		if !t.mayClaim(c, p.id) {
			return false
		}
		count--
	}
	return true
}

// claimEntry transfers a pending entry to the claiming consumer and writes it to the reply.
func (t *claim) claimEntry(w *resp.Writer, p pending, now int64) {
	prevOwner := p.consumer
	p.consumer = t.consumer.number
	p.deliveredAt = t.deliveredAt
	switch {
	case t.deliveries >= 0:
		p.deliveries = t.deliveries
	case !t.justID:
		p.deliveries = incrementDeliveries(p.deliveries)
	}
	t.group.assign(p, prevOwner)
	t.consumer.active = now
	if t.justID {
		writeStreamID(w, p.id)
		return
	}
	e, _ := t.group.Get(t.group.entryKey(p.id))
	t.group.writeEntry(w, e)
}

func doXClaim(c *command.Call) {
	g := openGroup(c)
	if g == nil {
		return
	}
	t, ok := newClaim(c, "XCLAIM")
	if !ok {
		return
	}
	t.group = g
	// The list of IDs ends at the first argument that is not a valid ID.
	var ids []streamID
	options := c.Args[5:]
	for len(options) > 0 {
		id, err := parseStreamID(idArg(c, &options[0]), 0)
		if err != nil {
			break
		}
		ids = append(ids, id)
		options = options[1:]
	}
	force, last, err := t.parse(c, options)
	if c.ReplyIfError(err) {
		return
	}
	for _, id := range ids {
		if !t.mayClaim(c, id) {
			return
		}
	}
	if g.last.less(last) {
		g.last = last
		g.save()
	}
	t.consumer = readingConsumer(c, c.Args[1], g, c.Args[3])
	collection.ReplyCounted(c.W, c.W.Array, func() (n int) {
		for _, id := range ids {
			p, found := g.pending(id)
			switch {
			// An entry that was deleted from the stream cannot be claimed, so it stops being
			// pending.
			case !g.has(id):
				g.acknowledge(id)
			// Skip an entry that is not pending (unless FORCE was given) or has not been idle long
			// enough.
			case !found && !force, found && !p.idleFor(t.minIdle, c.Now):
			default:
				if !found {
					p = pending{id: id, deliveries: 1}
				}
				t.claimEntry(c.W, p, c.Now)
				n++
			}
		}
		return n
	})
	t.consumer.save()
}

// parse parses the options that follow the IDs in XCLAIM.
func (t *claim) parse(c *command.Call, options [][]byte) (force bool, last streamID, err *resp.Error) {
	number := func(i int, name string) (v int64) {
		v, ok := resp.ParseInt(options[i])
		if !ok {
			err = resp.Errf("Invalid %s option argument for XCLAIM", name)
		}
		return v
	}
	for i := 0; i < len(options) && err == nil; i++ {
		hasValue := i+1 < len(options)
		switch word := parse.Keyword(options[i]); {
		case word == "force":
			force = true
		case word == "justid":
			t.justID = true
		case word == "idle" && hasValue:
			i++
			t.deliveredAt = c.Now - number(i, "IDLE")
		case word == "time" && hasValue:
			i++
			t.deliveredAt = number(i, "TIME")
		case word == "retrycount" && hasValue:
			i++
			t.deliveries = max(number(i, "RETRYCOUNT"), -1)
		case word == "lastid" && hasValue:
			i++
			last, err = parseStreamID(idArg(c, &options[i]), 0)
		default:
			err = resp.Errf("Unrecognized XCLAIM option '%s'", command.Quoted(options[i]))
		}
	}
	if t.deliveredAt < 0 || t.deliveredAt > c.Now { // not an error, because the client's clock may differ from ours
		t.deliveredAt = c.Now
	}
	return force, last, err
}

// claimAttempts bounds the work of XAUTOCLAIM, which examines at most claimAttempts × COUNT pending
// entries.
const claimAttempts = 10

// autoClaimCount is the default COUNT of XAUTOCLAIM.
const autoClaimCount = 100

func doXAutoClaim(c *command.Call) {
	t, ok := newClaim(c, "XAUTOCLAIM")
	if !ok {
		return
	}
	first, err := parseRangeStart(idArg(c, &c.Args[5]))
	if c.ReplyIfError(err) {
		return
	}
	count := int64(autoClaimCount)
	for i := 6; i < len(c.Args); i++ {
		switch word := parse.Keyword(c.Args[i]); {
		case word == "count" && i+1 < len(c.Args):
			i++
			// The upper bound keeps count * claimAttempts from overflowing.
			if count, ok = resp.ParseInt(c.Args[i]); !ok || count < 1 || count > math.MaxInt64/16 {
				c.W.Errf("COUNT must be > 0")
				return
			}
		case word == "justid":
			t.justID = true
		default:
			c.W.Error(command.ErrSyntax)
			return
		}
	}
	g := openGroup(c)
	if g == nil {
		return
	}
	t.group = g
	if !t.mayClaimFrom(c, first, count) {
		return
	}
	t.consumer = readingConsumer(c, c.Args[1], g, c.Args[3])
	t.claimFrom(c, first, count)
	t.consumer.save()
}

// claimFrom claims up to count idle entries, starting at the ID first, and writes the XAUTOCLAIM
// reply. The reply consists of the cursor for the next call, the claimed entries, and the IDs of
// pending entries that were found to be deleted from the stream.
func (t *claim) claimFrom(c *command.Call, first streamID, count int64) {
	g := t.group
	i, _ := g.positions(nil, first, maxStreamID)
	_, end := g.span(g.groupKey(sidePending))
	var next streamID // stays 0-0 if the scan reaches the end
	var deleted []streamID
	c.W.Array(3)
	// The cursor comes first in the reply but is known last, so it is written as the header.
	collection.ReplyCounted(c.W, func(int) { writeStreamID(c.W, next) }, func() int {
		collection.ReplyCounted(c.W, c.W.Array, func() (n int) {
			for attempts := count * claimAttempts; attempts > 0 && count > 0 && i < end; attempts-- {
				p := g.pendingAt(i)
				if !g.has(p.id) {
					g.acknowledge(p.id)
					deleted = append(deleted, p.id)
					// Removing the record shifts the later ones down, so i already refers to the
					// next one.
					end--
					count--
					continue
				}
				i++
				if p.idleFor(t.minIdle, c.Now) {
					t.claimEntry(c.W, p, c.Now)
					n++
					count--
				}
			}
			return n
		})
		if i < end {
			next = g.pendingAt(i).id
		}
		return 0
	})
	c.W.Array(len(deleted))
	for _, id := range deleted {
		writeStreamID(c.W, id)
	}
}
