//go:build simulated

package world

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file implements the queue workload, in which simulated users push and pop list elements
// while faults are injected, sometimes with blocking commands. No element may be lost or popped
// twice. Some elements are large (largeMark stands for 5,000 bytes of filler), and the
// replicaChecker verifies that a retried pop still returns them.
//
// A visit is one step of one user. Its read and write methods send a command, with @ replaced by
// the list's key, and record it in a history that must be linearizable with respect to queueModel.
// v.value returns a unique element.

func readQueue(v visit) lincheck.Reply { return v.read("lrange @ 0 -1") }

// queueStep executes a random list command. In the commands, @ stands for the list's key.
func queueStep(v visit) {
	switch name := pick(v.rng, []string{
		"rpush", "rpush", "rpush", "lpush", "lpop", "rpop", "blpop", "blpop", "lmove", "lrange", "several", "script",
	}); name {
	case "rpush", "lpush":
		v.write("%s @ %s%s", name, v.value(), pick(v.rng, []string{"", "", largeMark}))
	case "several":
		v.write("lpop @ 3")
	case "script":
		v.write("%s", pick(v.rng, []string{
			"eval return(redis.call('lpop',KEYS[1])) 1 @",
			"eval return(redis.call('lpop',ARGV[1])) 0 @", // an undeclared key, which the nodes must locate
		}))
	case "blpop":
		v.record(lincheck.Do, "blpop "+v.key, func() lincheck.Reply { return v.blockingPop(v.key, 3*beat) })
	case "lmove":
		v.write("lmove @ @ left right")
	case "lrange":
		readQueue(v)
	default:
		v.write("%s @", name)
	}
}

// errNoElement is the error of a blocking pop that has returned nil.
const errNoElement = "no element arrived"

// blockingPop pops the first element of a list, waiting if the list is empty. The reply has the
// format of BLPOP. If the wait times out, the outcome is a failure. A Redis user may first name an
// empty list, in the same partition or in another one.
func (u *user) blockingPop(key string, wait time.Duration) lincheck.Reply {
	if u.redis == nil {
		ctx, cancel := timeLimit(wait)
		defer cancel()
		element, err := u.client.List(key).PopLeft(ctx, client.WithWait())
		return replyOf(array(key, element), err)
	}
	ctx, cancel := timeLimit(wait + replyTimeout)
	defer cancel()
	args := pick(u.rng, [][]string{{"blpop"}, {"blpop", "{" + key + "}urgent"}, {"blpop", "urgent"}})
	reply := u.redis.do(ctx, append(args, key, fmt.Sprint(wait.Seconds()))...)
	if reply.Got == "nil" {
		return lincheck.Reply{Outcome: lincheck.Failed, Error: errNoElement}
	}
	return reply
}

// queueModel is the sequential model of a list. It returns the reply that a correct server gives to
// request in the given state, and the resulting state. The state contains the elements in order, so
// "rpop key" in the state "4 7" returns "7" and leaves "4". Both scripts behave like LPOP.
func queueModel(state, request string) (reply, next string) {
	list := strings.Fields(state)
	args := strings.Fields(request)
	at := 0
	switch args[0] {
	case "lrange":
		return array(state), state
	case "rpush":
		return strconv.Itoa(len(list) + 1), strings.TrimSpace(state + " " + args[2])
	case "lpush":
		return strconv.Itoa(len(list) + 1), strings.TrimSpace(args[2] + " " + state)
	case "rpop":
		at = len(list) - 1
	}
	if len(list) == 0 {
		return "nil", ""
	}
	if args[0] == "lpop" && len(args) == 3 {
		n := min(integer(args[2]), len(list))
		return array(list[:n]...), strings.Join(list[n:], " ")
	}
	reply = list[at]
	list = slices.Delete(list, at, at+1)
	switch args[0] {
	case "lmove":
		list = append(list, reply)
	case "blpop":
		reply = array(args[1], reply)
	}
	return reply, strings.Join(list, " ")
}
