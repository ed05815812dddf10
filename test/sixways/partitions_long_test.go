//go:build long

package sixways

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Partitioning must be invisible to clients. The test runs the same commands on a node with a
// single partition and on a cluster with 12, and compares the replies. It does not compare keyspace
// events, because events from different partitions are not ordered.
//
// The commands (steps) come from the conformance files, which are scripts of Redis commands that
// may also advance the clock. They are sent in five ways: as plain commands, inside MULTI, inside
// MULTI together with a script, from Lua, and over VegaDB's native protocol. Both servers use a
// clock that is stopped at the same time, so that their TTLs agree.
func TestCommands_ReplyTheSameWithTwelvePartitions(t *testing.T) {
	steps := readSteps(t)
	now := time.Now().Truncate(time.Second).Round(0)
	for _, w := range []way{plain, multi, multiWithScript, lua, native} {
		t.Run(string(w), func(t *testing.T) {
			t.Parallel()
			want := replies(t, w, startServer(t, w, now), steps)
			got := replies(t, w, startPartitioned(t, now), steps)
			compare(t, w, reply, steps, want, got, map[string]bool{})
		})
	}
}

// startPartitioned starts a cluster with 12 partitions and a clock that is stopped at now.
func startPartitioned(t *testing.T, now time.Time) server {
	s, settings := stoppedClock(now)
	cluster := vegadbtest.StartCluster(t, 3, settings, func(cfg *vegadb.Config) { cfg.Partitions = 12 })
	s.addr = cluster.Nodes()[2].Addr()
	s.nativeAddr = cluster.Addrs()[2]
	return s
}

// replies sends the steps to s in the given way and returns one outcome per step, which contains
// only the reply. It flushes the server at the start of each conformance file. A step without
// arguments advances the clock.
func replies(t *testing.T, w way, s server, steps []step) []outcome {
	conn := resptest.Dial(t, s.addr)
	send := sender(t, w, s, conn)
	outcomes := make([]outcome, len(steps))
	for i, st := range steps {
		if st.first {
			conn.Do("FLUSHALL")
		}
		if st.args == nil {
			s.advance(st.advance)
			continue
		}
		outcomes[i] = outcome{reply: sortRandomReply(st.args, send(st.args))}
	}
	return outcomes
}
