//go:build faketime

package world

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// The sorted set: users change scores, remove members, and read ranks and ranges.

func readSorted(v visit) history.Reply { return v.read("zrange @ 0 -1 withscores") }

func sortedStep(v visit) {
	member := fmt.Sprintf("m%0*d", 1+100*int(v.w.cfg.Seed%2), v.rng.IntN(8)) // long members have another encoding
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

// ranked is a member of a sorted set in the model.
type ranked struct {
	member string
	score  int
}

// sortedModel is the model of a sorted set. The state has its members and scores as ZRANGE returns them.
func sortedModel(state, request string) (reply, next string) {
	words := strings.Fields(state)
	args := strings.Fields(request)
	var all []ranked
	for i := 0; i < len(words); i += 2 {
		score := integer(words[i+1])
		all = append(all, ranked{words[i], score})
	}
	member := args[len(args)-1]
	score := 0
	if len(args) > 3 {
		score = integer(args[len(args)-2])
	}
	at := slices.IndexFunc(all, func(r ranked) bool { return r.member == member })
	switch args[0] {
	case "zrange":
		return "[" + state + "]", state
	case "zcount":
		least := integer(args[2])
		return strconv.Itoa(len(slices.DeleteFunc(all, func(r ranked) bool { return r.score < least }))), state
	case "zrank":
		if at < 0 {
			return "nil", state
		}
		return strconv.Itoa(at), state
	case "zrem":
		if at < 0 {
			return "0", state
		}
		return "1", rankedText(slices.Delete(all, at, at+1))
	case "zpopmin":
		if len(all) == 0 {
			return "[]", state
		}
		return "[" + rankedText(all[:1]) + "]", rankedText(all[1:])
	case "zincrby":
		if at >= 0 {
			score += all[at].score
		}
		reply = strconv.Itoa(score)
	case "zadd":
		reply = "0"
		if at < 0 || (args[2] == "gt" && score > all[at].score) {
			reply = "1"
		} else if args[2] == "gt" {
			return reply, state
		}
	}
	if at < 0 {
		at = len(all)
		all = append(all, ranked{member: member})
	}
	all[at].score = score
	slices.SortFunc(all, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.member, b.member))
	})
	return reply, rankedText(all)
}

func rankedText(all []ranked) string {
	words := make([]string, 0, 2*len(all))
	for _, r := range all {
		words = append(words, r.member, strconv.Itoa(r.score))
	}
	return strings.Join(words, " ")
}
