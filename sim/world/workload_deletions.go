//go:build simulated

package world

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// deletions is a workload that reads keys in several partitions while they are deleted and
// recreated. A deleted key leaves no version behind, so a read that has copied it from a stale
// replica must notice the deletion in another way than it notices a write.
//
// Each user follows its write with a read through another node, whose replica has often not applied
// the write yet. Every value is unique, and the history must be linearizable.
type deletions struct{ *objects }

// scatteredKeys lists the three keys of an object. Their hash tags select different quarters of the
// slot range, and also serve as their indexes in deletionsModel.
const scatteredKeys = "{0}@ {1}@ {2}@"

func (l deletions) run(ctx context.Context) {
	for i := range 2 {
		reader := l.w.newRedisUser(l.name, i+2)
		l.start(ctx, l.w.newRedisUser(l.name, i), func(v visit) {
			writeScattered(v)
			if v.rng.IntN(4) == 0 {
				reader.redis.close() // move to another node
			}
			v.user = reader
			pick(v.rng, []func(visit) lincheck.Reply{readScattered, countScattered, readInTransaction})(v)
		})
	}
}

func writeScattered(v visit) {
	order := v.rng.Perm(3)
	switch v.rng.IntN(6) {
	case 0, 1:
		v.write("del {%d}@", order[0])
	case 2:
		v.write("del {%d}@ {%d}@", order[0], order[1])
	case 3:
		v.write("set {%d}@ %s", order[0], v.value())
	default:
		v.write("mset {%d}@ %s {%d}@ %s", order[0], v.value(), order[1], v.value())
	}
}

func readScattered(v visit) lincheck.Reply  { return v.read("mget " + scatteredKeys) }
func countScattered(v visit) lincheck.Reply { return v.read("exists " + scatteredKeys) }

// readInTransaction reads the keys with MULTI, one GET for each key, and EXEC.
func readInTransaction(v visit) lincheck.Reply {
	return v.record(lincheck.Get, "exec", func() lincheck.Reply {
		commands := [][]string{{"multi"}}
		for key := range strings.FieldsSeq(strings.ReplaceAll(scatteredKeys, "@", v.key)) {
			commands = append(commands, []string{"get", key})
		}
		for _, command := range commands {
			if err := errorOf(v.redis.do(v.ctx, command...)); err != nil {
				v.redis.close()
				return replyOf("", err)
			}
		}
		return v.redis.do(v.ctx, "exec")
	})
}

// deletionsModel is the sequential model of the three keys. The state lists their values, with "nil"
// for a missing key.
func deletionsModel(state, request string) (reply, next string) {
	values := strings.Fields(cmp.Or(state, "nil nil nil"))
	valueOf := func(key string) *string { return &values[key[1]-'0'] }
	args := strings.Fields(request)
	switch args[0] {
	case "set", "mset":
		for i := 1; i < len(args); i += 2 {
			*valueOf(args[i]) = args[i+1]
		}
		reply = "OK"
	case "del", "exists":
		found := 0
		for _, key := range args[1:] {
			if *valueOf(key) != "nil" {
				found++
			}
			if args[0] == "del" {
				*valueOf(key) = "nil"
			}
		}
		reply = fmt.Sprint(found)
	default:
		reply = array(values...)
	}
	return reply, strings.Join(values, " ")
}
