package stream

import (
	"math"
	"slices"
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
	for i := range sources {
		if sources[i].ready() {
			found.Key = sources[i].key
			return found
		}
	}
	if r.group != nil {
		return command.Found{}
	}
	request := slices.Clone(c.Args)
	for i := range sources { // $ means the end of the stream at this moment
		request[len(request)-len(sources)+i] = sources[i].after.text(nil)
	}
	return command.Found{Later: request}
}
