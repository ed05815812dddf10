//go:build simulated

package world

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// lanes is a workload in which two connections pipeline scripts. The server runs each script as a
// job, and groups jobs into batches that pass through a pipeline called a lane, so several batches
// are in flight at once. A third user sends plain writes that conflict with some of those batches
// and make them fail. The history must be linearizable, and the scripts of each connection must
// take effect in order.
type lanes struct{ *objects }

// laneScripts are the scripts that the workload runs, each on one of three keys. Some give the key
// a new version, while others only delete or read it.
var laneScripts = map[string]string{
	"swap":  `return redis.call('SET', KEYS[1], ARGV[1], 'GET')`,
	"claim": `local v = redis.call('GET', KEYS[1]) if not v then redis.call('SET', KEYS[1], ARGV[1]) end return v`,
	"take":  `local v = redis.call('GET', KEYS[1]) if v then redis.call('DEL', KEYS[1]) end return v`,
	"peek":  `return redis.call('GET', KEYS[1])`,
}

const (
	laneBurst = 5                    // number of scripts that a connection pipelines at a time
	laneGap   = 1 * time.Millisecond // maximum delay between two of those scripts
)

// run starts the three users (simulated clients). Each step of a user receives a visit, which
// combines the user's connection with the current set of three keys, named v.key followed by 0, 1
// or 2. v.value returns a new, higher number on each call, and v.write sends a command and records
// it in the history.
func (l lanes) run(ctx context.Context) {
	for i, port := range []string{clusterPort, clientPort} {
		l.start(ctx, l.w.newUser(l.name, i).useRedis(port), func(v visit) { v.sendScripts(i) })
	}
	l.start(ctx, l.w.newUser(l.name, 2), disturbLanes)
}

// laneKey returns a random key. It favors the first key, so that consecutive requests often
// conflict.
func (v visit) laneKey() string { return fmt.Sprint(v.key, max(v.rng.IntN(6)-3, 0)) }

// disturbLanes sends a plain write that may conflict with the scripts in flight.
func disturbLanes(v visit) {
	if v.rng.IntN(2) == 0 {
		v.write("set %s %s", v.laneKey(), v.value())
	} else {
		v.write("del %s", v.laneKey())
	}
}

// sendScripts pipelines several scripts and then reads their replies.
func (v visit) sendScripts(connection int) {
	if v.redis.connect(v.ctx) != nil {
		return
	}
	deadline, _ := v.ctx.Deadline()
	var calls []lincheck.Call
	for range laneBurst {
		name := pick(v.rng, []string{"swap", "claim", "claim", "take", "take", "peek"})
		key := v.laneKey()
		value := v.value()
		request := fmt.Sprintf("%s %s %s %d", name, key, value, connection)
		calls = append(calls, v.rec.Begin(lincheck.Op{Client: v.number, Kind: lincheck.Do, Key: v.key, Value: request}))
		v.redis.write(deadline, "eval", laneScripts[name], "1", key, value)
		time.Sleep(v.upTo(laneGap))
	}
	moved := false
	for _, call := range calls {
		reply := v.redis.receive(deadline)
		call.End(reply)
		moved = moved || strings.HasPrefix(reply.Error, "!MOVED")
		if reply.Outcome == lincheck.Unknown {
			v.unknown++
		}
	}
	if moved {
		v.redis.close() // try another node next time
	}
}

// laneModel is the sequential model of the three keys, which the linearizability checker uses to
// test candidate orders. It returns the reply that a correct server gives to request in the given
// state, and the resulting state.
//
// The state contains the keys' values, followed by the argument of each connection's most recent
// script. For example, "swap k1 7 0" turns "nil nil nil 0 0" into "nil 7 nil 7 0". A connection's
// arguments always increase, which lets the model detect reordering.
func laneModel(state, request string) (reply, next string) {
	fields := strings.Fields(cmp.Or(state, "nil nil nil 0 0"))
	args := strings.Fields(request)
	if args[0] == "mget" {
		return array(fields[:3]...), state
	}
	// The last digit of the key is the index of its value in the state.
	value := &fields[args[1][len(args[1])-1]-'0']
	reply = *value
	if laneScripts[args[0]] != "" {
		// A script request is "name key value connection". No server replies "overtaken", so that
		// reply rules out any order in which a connection's scripts are swapped.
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
