//go:build faketime

package world

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// This file implements the compression workload, in which users replace, append to and read long
// strings. Only some of the nodes compress those strings.

func readText(v visit) history.Reply { return v.read("get @") }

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

// textModel is the sequential model of a string.
func textModel(state, request string) (reply, next string) {
	args := strings.Fields(request)
	switch args[0] {
	case "get":
		return cmp.Or(state, "nil"), state
	case "getset":
		return cmp.Or(state, "nil"), args[2]
	}
	next = state + args[len(args)-1]
	return strconv.Itoa(len(strings.ReplaceAll(next, largeMark, largeFiller))), next
}
