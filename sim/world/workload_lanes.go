//go:build faketime

package world

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// lanes is a workload in which two connections send scripts without waiting for replies, so that
// several batches of a lane are in flight. Plain writes make some of these batches fail. The history
// must be linearizable, with the scripts of each connection in their order.
type lanes struct{ *objects }

// laneScripts use one of three keys. Some leave a key with a new version, and some only delete or read.
var laneScripts = map[string]string{
	"swap":  `return redis.call('SET', KEYS[1], ARGV[1], 'GET')`,
	"claim": `local v = redis.call('GET', KEYS[1]) if not v then redis.call('SET', KEYS[1], ARGV[1]) end return v`,
	"take":  `local v = redis.call('GET', KEYS[1]) if v then redis.call('DEL', KEYS[1]) end return v`,
	"peek":  `return redis.call('GET', KEYS[1])`,
}

const (
	laneBurst = 5                    // scripts that a connection sends at each beat
	laneGap   = 1 * time.Millisecond // between them, at most
)

func (l lanes) run(ctx context.Context) {
	for i, port := range []string{clusterPort, clientPort} {
		l.start(ctx, l.w.newUser(l.name, i).speakRedis(port), func(v visit) { v.sendScripts(i) })
	}
	l.start(ctx, l.w.newUser(l.name, 2), disturbLanes)
}

// laneKey returns the first key more often than the others, so that neighbouring requests meet.
func (v visit) laneKey() string { return fmt.Sprint(v.key, max(v.rng.IntN(6)-3, 0)) }

func disturbLanes(v visit) {
	if v.rng.IntN(2) == 0 {
		v.write("set %s %s", v.laneKey(), v.value())
	} else {
		v.write("del %s", v.laneKey())
	}
}

// sendScripts sends several scripts, and then reads their replies.
func (v visit) sendScripts(connection int) {
	if v.redis.connect(v.ctx) != nil {
		return
	}
	deadline, _ := v.ctx.Deadline()
	var calls []history.Call
	for range laneBurst {
		name := pick(v.rng, []string{"swap", "claim", "claim", "take", "take", "peek"})
		key := v.laneKey()
		value := v.value()
		request := fmt.Sprintf("%s %s %s %d", name, key, value, connection)
		calls = append(calls, v.rec.Begin(history.Op{Client: v.number, Kind: history.Do, Key: v.key, Value: request}))
		v.redis.write(deadline, "eval", laneScripts[name], "1", key, value)
		time.Sleep(v.upTo(laneGap))
	}
	moved := false
	for _, call := range calls {
		reply := v.redis.receive(deadline)
		call.End(reply)
		moved = moved || strings.HasPrefix(reply.Error, "!MOVED")
		if reply.Outcome == history.Unknown {
			v.unknown++
		}
	}
	if moved {
		v.redis.close() // and try another node
	}
}

// laneModel is the model of three keys. The state has their values, and for each connection the
// argument of its last script. These arguments ascend.
func laneModel(state, request string) (reply, next string) {
	fields := strings.Fields(cmp.Or(state, "nil nil nil 0 0"))
	args := strings.Fields(request)
	if args[0] == "mget" {
		return array(fields[:3]...), state
	}
	value := &fields[args[1][len(args[1])-1]-'0']
	reply = *value
	if laneScripts[args[0]] != "" {
		last := &fields[3+integer(args[3])]
		if integer(args[2]) < integer(*last) {
			return "overtaken", state
		}
		*last = args[2]
	}
	switch {
	case args[0] == "set":
		reply = "OK"
		*value = args[2]
	case args[0] == "del" && *value == "nil":
		reply = "0"
	case args[0] == "del":
		reply = "1"
		*value = "nil"
	case args[0] == "take":
		*value = "nil"
	case args[0] == "swap", args[0] == "claim" && *value == "nil":
		*value = args[2]
	}
	return reply, strings.Join(fields, " ")
}
