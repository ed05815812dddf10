//go:build simulated

package world

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// This file implements the sorted set workload, in which simulated users change scores, remove
// members, and read ranks and ranges while faults are injected. Every request and reply is
// recorded, and the history is later checked against sortedModel.
//
// In the commands below, "@" stands for the key of the sorted set. See workload_objects.go for the
// code that drives the workload.

// readSorted reads all members and their scores.
func readSorted(v visit) lincheck.Reply { return v.read("zrange @ 0 -1 withscores") }

// sortedStep sends one random command.
func sortedStep(v visit) {
	// Half of the seeds use long members, which are stored in a different encoding.
	member := fmt.Sprintf("m%0*d", 1+100*int(v.w.cfg.Seed%2), v.rng.IntN(8))
	score := v.rng.IntN(20)
	switch v.rng.IntN(10) {
	case 0, 1, 2:
		v.write("zadd @ %d %s", score, member)
	case 3:
		v.write("zadd @ gt ch %d %s", score, member)
	case 4:
		v.write("zincrby @ %d %s", score-10, member)
	case 5:
		v.write("zrem @ %s", member)
	case 6:
		v.write("zpopmin @")
	case 7:
		v.read("zrank @ %s", member)
	case 8:
		v.read("zcount @ %d +inf", score)
	default:
		readSorted(v)
	}
}

// sortedModel is the sequential model of a sorted set. It returns the reply that a correct server
// gives to request in the given state, and the resulting state. A state lists the members and
// scores in the order in which ZRANGE returns them, as in "m3 5 m1 12".
func sortedModel(state, request string) (reply, next string) {
	words := strings.Fields(state)
	scores := map[string]int{}
	for pair := range slices.Chunk(words, 2) {
		scores[pair[0]] = integer(pair[1])
	}
	args := strings.Fields(request)
	// Commands with a score and a member end with them, as in "zadd key 5 m3". For ZCOUNT, score is
	// the lower bound. The other commands ignore whichever value does not apply.
	member := args[len(args)-1]
	score := integer(args[len(args)-2])
	old, exists := scores[member]
	reply = "0"
	switch args[0] {
	case "zrange":
		return array(state), state
	case "zcount":
		maps.DeleteFunc(scores, func(_ string, other int) bool { return other < score })
		return strconv.Itoa(len(scores)), state
	case "zrank":
		if !exists {
			return "nil", state
		}
		// Each member occupies two words of the state.
		return strconv.Itoa(slices.Index(words, member) / 2), state
	case "zpopmin":
		first := min(2, len(words))
		return array(words[:first]...), strings.Join(words[first:], " ")
	case "zrem":
		if exists {
			reply = "1"
		}
		delete(scores, member)
	case "zincrby":
		scores[member] += score
		reply = strconv.Itoa(scores[member])
	case "zadd":
		onlyGreater := args[2] == "gt" // always sent with CH, so the reply also counts updates
		if exists && onlyGreater && score <= old {
			return reply, state
		}
		if !exists || onlyGreater {
			reply = "1"
		}
		scores[member] = score
	}
	return reply, rankedText(scores)
}

// rankedText formats the members and their scores in rank order.
func rankedText(scores map[string]int) string {
	ranked := slices.SortedFunc(maps.Keys(scores), func(a, b string) int {
		return cmp.Or(scores[a]-scores[b], cmp.Compare(a, b))
	})
	for i, member := range ranked {
		ranked[i] += " " + strconv.Itoa(scores[member])
	}
	return strings.Join(ranked, " ")
}
