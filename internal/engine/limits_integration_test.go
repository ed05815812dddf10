//go:build integration || long

package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues limits_test.go with tests that are too slow to run by default.

// This test runs random transactions on a node with tight limits. Each transaction must either be
// aborted without any effect, or behave exactly as it does on a node with generous limits.
func TestExec_LimitsRejectAllOrNothing(t *testing.T) {
	commands := []string{
		"INCR n", "LPUSH s x", "RPUSH l VALUE VALUE VALUE", "LPOP l", "LPOP l 40", "LTRIM l 1 -1", "LRANGE l 0 -1",
		"LMOVE l l2 LEFT LEFT", "RENAME l2 l", "SORT l ALPHA GET s STORE l2", "DEL l",
		"SET s VALUE", "SET t VALUE GET", "APPEND s VALUE", "GET s", "MGET s t s t", "GETDEL t", "RENAME s t",
		"SETRANGE t 40000 VALUE", "COPY s t REPLACE", "HSET h f VALUE", "HMGET h f f f", "HGETDEL h FIELDS 1 f",
		"SETBIT t 500000 1", "BITFIELD t SET u8 500000 1",
		"ZADD z 1 VALUE", "ZPOPMIN z 30", "ZUNIONSTORE z2 4 z z z z", "ZREMRANGEBYRANK z 0 0",
		`EVAL "redis.call('INCR', 'n') return redis.pcall('LPOP', 'l', 40)" 0`,
	}
	state := []string{"GET n", "STRLEN s", "STRLEN t", "LLEN l", "LLEN l2", "HSTRLEN h f", "ZCARD z", "ZCARD z2"}
	random := rand.New(rand.NewPCG(suite.Seed(t), 0))
	for _, partitions := range []int{1, 8} {
		generous := harness.New(t, harness.Options{}).Connect()
		tight := harness.New(t, harness.Options{Settings: func(c *config.Server) {
			c.Partitions = partitions
			c.OutputLimit = 64 << 10
			c.MaxValueBytes = 50_000
			c.WorkLimit = 2000
		}}).Connect()
		aborted := 0
		for i := range 1500 {
			value := strings.Repeat(fmt.Sprint(i%10), 1<<random.IntN(15))
			var names, queue []string
			for range 1 + random.IntN(4) {
				name := commands[random.IntN(len(commands))]
				names = append(names, name)
				queue = append(queue, strings.ReplaceAll(name, "VALUE", value))
			}
			queue = append(queue, "INCR n")
			if got := exec(tight, queue...); strings.HasPrefix(got, "-EXECABORT") {
				aborted++
			} else if want := exec(generous, queue...); got != want {
				t.Fatalf("%d partitions: %q returned %.200q, want %.200q", partitions, names, got, want)
			}
			if got, want := tight.DoAll(state...), generous.DoAll(state...); got != want {
				t.Fatalf("%d partitions: after %q, %q returned %q, want %q", partitions, names, state, got, want)
			}
		}
		// The test is meaningful only if both outcomes occur regularly.
		if aborted < 10 || aborted > 1000 {
			t.Errorf("%d partitions: %d transactions were aborted, want some but not most", partitions, aborted)
		}
	}
}
