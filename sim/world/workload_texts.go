//go:build simulated

package world

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file implements the compression workload, in which simulated users replace, append to and
// read long strings. Only some of the nodes compress those strings, and clients must not be able to
// tell the difference. Every request and reply is recorded, and the history is later checked
// against textModel.
//
// In the commands below, "@" stands for the string's key, and largeMark stands for the long filler
// text (largeFiller) that is actually sent. See workload_objects.go for the code that drives the
// workload.

func readText(v visit) lincheck.Reply { return v.read("get @") }

// textStep sends one random command: GETSET, APPEND (directly or from a script) or GET.
func textStep(v visit) {
	switch v.rng.IntN(5) {
	case 0:
		v.write("getset @ %s%s", v.value(), largeMark)
	case 1:
		v.write("append @ ,%s", v.value())
	case 2:
		v.write("eval return(redis.call('append',KEYS[1],ARGV[1])) 1 @ ,%s", v.value())
	default:
		readText(v)
	}
}

// textModel is the sequential model of a string. It returns the reply that a correct server gives
// to request in the given state, and the resulting state. The state is the string's value, or "" if
// the key does not exist.
func textModel(state, request string) (reply, next string) {
	args := strings.Fields(request)
	switch args[0] {
	case "get":
		return cmp.Or(state, "nil"), state
	case "getset":
		return cmp.Or(state, "nil"), args[2]
	}
	// The remaining requests are appends, which return the length of the real value.
	next = state + args[len(args)-1]
	return strconv.Itoa(len(strings.ReplaceAll(next, largeMark, largeFiller))), next
}
