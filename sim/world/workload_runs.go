//go:build simulated

package world

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// runs is a workload for the parallel writes of a standalone node (see partition.Run). Several
// connections send pipelines that push onto the same lists, while replicaChecker.Preempt interleaves
// them. Each element must stay at the position that its push returned, even after a restart has
// replayed the log. Another list keeps expiring meanwhile, and is checked by the replay workload.
type runs struct {
	w      *World
	pushed map[string][]pushedAt // the acknowledged pushes to each list
}

type pushedAt struct {
	element  string
	position int // starts at 1
}

func (l *runs) run(ctx context.Context) {
	l.w.replicaChecker.preemptions = l.w.cfg.random("preemptions")
	for i := range 8 {
		l.w.newRedisUser(featureRuns, i).start(ctx, l.push)
	}
}

// push sends one pipeline. Each beat has two sets of lists, so that some runs do not conflict.
func (l *runs) push(ctx context.Context, u *user) {
	if u.redis.connect(ctx) != nil {
		return
	}
	prefix := fmt.Sprintf("{runs}%d-%d-", time.Since(l.w.began)/beat, u.rng.IntN(2))
	expiring := prefix + "expiring"
	keys := []string{prefix + "a", prefix + "b", expiring}
	var commands [][]string
	for range 1 + u.rng.IntN(12) {
		commands = append(commands, []string{"rpush", pick(u.rng, keys), u.value()})
	}
	commands = slices.Insert(commands, u.rng.IntN(len(commands)), []string{"pexpire", expiring, "1"})
	var encoded []byte
	for _, args := range commands {
		encoded = resp.AppendCommand(encoded, args)
	}
	deadline, _ := ctx.Deadline()
	u.redis.writeRaw(deadline, encoded)
	for _, args := range commands {
		reply := u.redis.receive(deadline)
		if key := args[1]; reply.Outcome == lincheck.OK && key != expiring {
			l.pushed[key] = append(l.pushed[key], pushedAt{args[2], integer(reply.Got)})
		}
	}
}

func (l *runs) check(ctx context.Context) {
	u := l.w.newUser(featureRuns, 0)
	for _, key := range slices.Sorted(maps.Keys(l.pushed)) {
		got, ok := u.readEventually(ctx, key, "lrange", key, "0", "-1")
		if !ok {
			return
		}
		elements := strings.Fields(strings.Trim(got, "[]"))
		for _, p := range l.pushed[key] {
			if slices.Index(elements, p.element)+1 != p.position {
				l.w.fail("%s is %s, but the push of %s returned %d", key, got, p.element, p.position)
			}
		}
	}
}
