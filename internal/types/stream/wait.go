package stream

import (
	"math"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// waitForStreams and waitInGroup define how XREAD and XREADGROUP, respectively, block when they are
// given the BLOCK option.
var (
	waitForStreams = &command.Wait{Kind: store.KindStream, Limit: streamLimit, Ready: readyStreams}
	waitInGroup    = &command.Wait{
		Kind: store.KindStream, Limit: streamLimit, Ready: readyStreams, Consumers: competingConsumers,
	}
)

// competingConsumers implements Wait.Consumers. The result includes the CLAIM argument as well as
// the group, because a request with a lower minimum idle time may be able to claim entries when
// another request cannot.
func competingConsumers(args [][]byte) string {
	r := streamRead{idle: -1}
	_ = r.parse(args) // an invalid request never waits
	return strconv.FormatInt(r.idle, 10) + " " + string(r.group)
}

func streamLimit(args [][]byte) (limit time.Duration, waits bool, err *resp.Error) {
	var r streamRead
	if err = r.parse(args); err != nil || r.block == nil {
		return 0, false, err
	}
	ms, _ := resp.ParseInt(r.block)
	return parse.Milliseconds(float64(ms)), true, nil
}

// readyStreams implements Wait.Ready for XREAD and XREADGROUP.
func readyStreams(c *command.Call, again bool) command.Found {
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
		return r.readyInGroup(c, sources, again)
	}
	ids := make([][]byte, len(sources))
	for i := range sources {
		x := &sources[i]
		if x.ready() {
			return command.Found{Args: c.Args, Key: x.key, N: math.MaxInt}
		}
		ids[i] = x.after.text(nil) // pin $ to the current end of the stream
	}
	return command.Found{IDs: ids}
}

// readyInGroup implements Wait.Ready for a valid XREADGROUP request. If there are no entries for a
// new request, the request is recorded as a poll, which marks the consumer as active without
// writing to the log; see command.Polls.
func (r *streamRead) readyInGroup(c *command.Call, sources []streamSource, again bool) command.Found {
	for i := range sources {
		x := &sources[i]
		if !x.new || (!again && x.group.mustLogPoll(r.consumer, c.Now)) {
			return command.Found{Args: c.Args}
		}
	}
	due := int64(math.MaxInt64)
	for i := range sources {
		x := &sources[i]
		if x.claims {
			due = min(due, x.group.nextIdle(c, r.idle))
		}
		if x.ready() || due <= c.Now {
			return command.Found{Args: c.Args, Key: x.key, N: x.group.consumersNeeded(r.count)}
		}
	}
	for _, key := range r.keys {
		if !again && !c.Polls.Record(key, r.group, r.consumer, c.Now) {
			return command.Found{Args: c.Args}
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
		case !g.has(p.id):
		case p.idleFor(idle, c.Now):
			return c.Now
		case p.at > math.MaxInt64-idle:
			return math.MaxInt64
		default:
			return max(p.at+idle, c.Now+1)
		}
	}
	return math.MaxInt64
}
