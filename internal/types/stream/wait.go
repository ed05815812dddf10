package stream

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// waitForStreams and waitInGroup define how XREAD and XREADGROUP, respectively, block when they are
// given the BLOCK option. The server calls the Ready function to find out whether a request has
// anything to read, and runs the command only when it does.
var (
	waitForStreams = &command.Wait{
		Kind: store.KindStream, Limit: blockTimeout, Ready: readyStreams, DropRedundant: dropOverridden,
	}
	waitInGroup = &command.Wait{
		Kind: store.KindStream, Limit: blockTimeout, Ready: readyStreams, DropRedundant: dropOverridden,
		Consumers: competingConsumers, ReplyBytes: estimateDelivery,
	}
)

// dropOverridden implements Wait.DropRedundant. As in Redis, an option may be repeated, and its
// last value counts. Everything from STREAMS or the first invalid option onward is kept unchanged,
// so an invalid request still fails with the same error.
func dropOverridden(args [][]byte) [][]byte {
	var r streamRead
	var options [][][]byte // the latest occurrence of each option, with its values
	rest := args[1:]
	for len(rest) > 0 {
		used, err := r.option(rest, isGroupRead(args))
		if err != nil || r.keys != nil {
			break
		}
		// Keep the order of the options, because an ACL rule can require a particular first argument.
		isOverridden := func(earlier [][]byte) bool { return bytes.EqualFold(earlier[0], rest[0]) }
		if i := slices.IndexFunc(options, isOverridden); i >= 0 {
			options[i] = rest[:used]
		} else {
			options = append(options, rest[:used])
		}
		rest = rest[used:]
	}
	return slices.Concat(args[:1], slices.Concat(options...), rest)
}

// competingConsumers implements Wait.Consumers. It returns a label that is the same for blocked
// requests that compete for the same entries. The label includes the CLAIM argument as well as the
// group, because a request with a lower minimum idle time may be able to claim entries when another
// request cannot.
func competingConsumers(args [][]byte) string {
	r := streamRead{minIdle: -1}
	_ = r.parse(args) // an invalid request never waits
	return strconv.FormatInt(r.minIdle, 10) + " " + string(r.group)
}

// blockTimeout implements Wait.Limit. It returns the BLOCK timeout, and waits is false if the
// request has no BLOCK option.
func blockTimeout(args [][]byte) (limit time.Duration, waits bool, err *resp.Error) {
	var r streamRead
	if err = r.parse(args); err != nil || r.block == nil {
		return 0, false, err
	}
	ms, _ := resp.ParseInt(r.block)
	return parse.Milliseconds(float64(ms)), true, nil
}

// readyStreams implements Wait.Ready for XREAD and XREADGROUP. waited is true if the request has
// already been waiting.
//
// If the result has Args, the server runs the command with them. Key is then the stream that has
// data, and N is the number of waiting requests that can be served. Otherwise the request keeps
// waiting, with IDs as the positions to read from and At as the time at which to check again, if
// they are set.
func readyStreams(c *command.Call, waited bool) command.Found {
	var r streamRead
	if r.parse(c.Args) != nil {
		return command.Found{Args: c.Args} // run the command so that it replies with the error
	}
	sources, ok := r.open(c)
	switch {
	case r.group == nil && !ok:
		return command.Found{}
	case !ok: // the group no longer exists, so all of its consumers receive an error
		return command.Found{Args: c.Args, Key: r.keys[0], N: math.MaxInt}
	case r.group != nil:
		return r.readyInGroup(c, sources, waited)
	}
	ids := make([][]byte, len(sources))
	for i := range sources {
		x := &sources[i]
		if x.ready() {
			// XREAD consumes nothing, so any number of identical requests can proceed.
			return command.Found{Args: c.Args, Key: x.key, N: math.MaxInt}
		}
		ids[i] = x.after.text(nil) // pin "$" to the current end of the stream
	}
	return command.Found{IDs: ids}
}

// readyInGroup implements Wait.Ready for a valid XREADGROUP request.
//
// XREADGROUP is a write even when it finds nothing, because it updates the consumer's last-seen
// time. To keep such empty reads out of the replicated log, a new request that finds no entries is
// only recorded in memory, as a poll; see command.Polls.
func (r *streamRead) readyInGroup(c *command.Call, sources []streamSource, waited bool) command.Found {
	for i := range sources {
		x := &sources[i]
		// Run immediately if the request reads the consumer's history, which never blocks, or if
		// the poll has to be logged.
		if !x.new || (!waited && x.group.mustLogPoll(r.consumer, c.Now)) {
			return command.Found{Args: c.Args}
		}
	}
	// due is the earliest time at which the CLAIM option could claim a pending entry.
	due := int64(math.MaxInt64)
	for i := range sources {
		x := &sources[i]
		if x.claims {
			due = min(due, x.group.nextIdle(c, r.minIdle))
		}
		if x.ready() || due <= c.Now {
			return command.Found{Args: c.Args, Key: x.key, N: x.group.consumersNeeded(r.count)}
		}
	}
	if !waited {
		for _, key := range r.keys {
			c.Polls.Record(key, r.group, r.consumer, c.Now)
		}
	}
	if due != math.MaxInt64 {
		return command.Found{At: due}
	}
	return command.Found{}
}

// consumersNeeded returns the number of requests with the given COUNT that are needed to deliver
// all unread entries. The result is at least 1.
func (g *group) consumersNeeded(count int64) int {
	entries := int64(g.Len() - g.BelowKey(g.entryKey(g.last), true))
	if count < 0 || entries == 0 {
		return 1
	}
	return int((entries-1)/count + 1)
}

// mustLogPoll reports whether a poll must be written to the log even if there is nothing to read,
// either to create the consumer or to refresh its stored last-seen time.
func (g *group) mustLogPoll(name []byte, now int64) bool {
	x := g.consumer(name)
	return x == nil || now-x.seen >= command.MaxUnloggedPolling.Milliseconds()
}

// lastSeen returns the time of the consumer's latest known attempt to read or claim, including
// polls that were not logged. key is the stream's key.
func (r *consumer) lastSeen(c *command.Call, key []byte) int64 {
	if c.Polls == nil {
		return r.seen
	}
	return max(r.seen, c.Polls.Latest(key, r.group.name, r.name))
}

// idle returns a lower bound on the number of milliseconds since the consumer last tried to read or
// claim.
//
// Overestimating would be dangerous, because applications delete idle consumers along with their
// pending entries. The result therefore allows for unlogged polls that only a previous leader saw.
func (r *consumer) idle(c *command.Call, key []byte) int64 {
	seen := r.lastSeen(c, key)
	if c.Polls != nil {
		// An unknown poll can be no later than MaxUnloggedPolling after the stored time, and no
		// later than the time since which this node's record of polls is complete.
		mayHavePolled := min(r.seen+command.MaxUnloggedPolling.Milliseconds(), c.Polls.CompleteSince(key, c.Now))
		seen = max(seen, mayHavePolled)
	}
	return max(c.Now-seen, 0)
}

// nextIdle returns the earliest time, in Unix milliseconds, at which a pending entry will have been
// idle for idle milliseconds. It returns math.MaxInt64 if that will never happen.
func (g *group) nextIdle(c *command.Call, idle int64) int64 {
	for p := range g.longestIdle(c) {
		switch {
		// An entry that was deleted from the stream cannot be claimed.
		case !g.has(p.id):
		case p.idleFor(idle, c.Now):
			return c.Now
		case p.deliveredAt > math.MaxInt64-idle:
			return math.MaxInt64
		default:
			return max(p.deliveredAt+idle, c.Now+1)
		}
	}
	return math.MaxInt64
}

// estimateDelivery implements Wait.ReplyBytes. It multiplies the number of entries by the size of the
// first or the last one, whichever is larger.
func estimateDelivery(c *command.Call) (bytes int) {
	var r streamRead
	if r.parse(c.Args) != nil {
		return 0
	}
	sources, _ := r.open(c)
	for i := range sources {
		x := &sources[i]
		first, _ := x.after.next()
		from, to := x.stream.between(first, maxStreamID)
		var owner *consumer
		if !x.new {
			owner = x.group.consumer(r.consumer)
			to = from
		}
		entries := to - from
		if x.claims || owner != nil {
			begin, end := x.group.positions(owner, streamID{}, maxStreamID)
			entries += end - begin
		}
		entries = limitEnd(0, limitEnd(0, entries, r.count), r.quota.entries)
		if entries > 0 && x.stream.Len() > 0 {
			size := func(i int) int { return x.stream.replyBytes(x.stream.At(min(i, x.stream.Len()-1))) }
			bytes += entries * max(size(from), size(from+entries-1))
		}
	}
	return bytes
}
