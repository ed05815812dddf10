package stream

import (
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// waitForStreams is for XREAD and XREADGROUP with BLOCK.
var waitForStreams = &command.Wait{Kind: store.KindStream, Limit: streamLimit, Ready: readyStreams}

func streamLimit(args [][]byte) (limit time.Duration, waits bool, err *resp.Error) {
	var r streamRead
	if err = r.parse(args); err != nil || r.block == nil {
		return 0, false, err
	}
	ms, _ := resp.ParseInt(r.block)
	return parse.Milliseconds(float64(ms)), true, nil
}

// readyStreams is Wait.Ready. The first XREADGROUP is always executed, because it also records that
// the consumer exists.
func readyStreams(c *command.Call, again bool) command.Found {
	var r streamRead
	if r.parse(c.Args) != nil {
		return command.Found{}
	}
	found := command.Found{Args: c.Args, Key: r.keys[0], N: math.MaxInt}
	if r.group != nil && !again {
		return found
	}
	sources, ok := r.open(c)
	switch {
	case !ok && r.group != nil: // its group is gone, and the reply says so
		return found
	case !ok:
		return command.Found{}
	}
	due := int64(math.MaxInt64)
	for i := range sources {
		x := &sources[i]
		if x.claims {
			due = min(due, x.group.nextIdle(c, r.idle))
		}
		if x.ready() || due <= c.Now {
			found.Key = x.key
			return found
		}
	}
	switch {
	case due != math.MaxInt64:
		return command.Found{At: due}
	case r.group != nil:
		return command.Found{}
	}
	ids := make([][]byte, len(sources))
	for i := range sources { // $ means the end of the stream at this moment
		ids[i] = sources[i].after.text(nil)
	}
	return command.Found{IDs: ids}
}

// nextIdle returns when the first pending entry has been idle for so many ms, in unix ms;
// math.MaxInt64: never.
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
