package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests check that runs respect the limits on memory as separate commands do.

// connectForRuns opens a node with one partition, and connects to it as an event loop does. If separately
// is true, the node declines all runs, and send passes it one command at a time.
func connectForRuns(
	t *testing.T, separately bool, settings func(*config.Server),
) (c *harness.Conn, send func(lines ...string)) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) {
		c.Partitions = 1
		settings(c)
	}})
	encode := resptest.Commands
	if separately {
		h.InjectBusyLog()
		encode = resptest.Inline
	}
	c = h.Connect()
	c.Session.State.Batched = true
	return c, func(lines ...string) { c.Session.Input([]byte(encode(lines...))) }
}

// The client does not read, so its replies pile up until the session pauses.
func TestRuns_BufferNoMoreRepliesThanSeparateCommands(t *testing.T) {
	const size = 256 << 10
	repeat := func(lines ...string) []string { return slices.Repeat(lines, 60/len(lines)) }
	uncover := []string{"LTRIM rare 3 -1", "INCR n", "INCR n", "INCR n"}
	for name, pipeline := range map[string][]string{
		"strings":                repeat("GETEX large"),
		"transactions":           repeat("MULTI", "INCR n", "GET large", "EXEC"),
		"ranges":                 repeat("MULTI", "INCR n", "LRANGE list 0 2", "EXEC"),
		"pops":                   repeat("RPOP list"),
		"pops after a small one": repeat("LPOP list"),
		"pops of a few outliers": repeat("LPOP skewed"),
		"pops between pushes":    repeat("RPUSH skewed small", "LPOP skewed"),
		"moves after a trim":     append([]string{"LTRIM list 1 -1"}, repeat("LMOVE list list LEFT LEFT")...),
		"an uncovered outlier":   append(uncover, repeat("LMOVE rare rare LEFT LEFT")...),
		"a renamed string":       append([]string{"RENAME large other"}, repeat("GETEX other")...),
	} {
		var buffered [2]int64
		for i, separately := range []bool{false, true} {
			c, send := connectForRuns(t, separately, func(*config.Server) {})
			c.SetLarge("large", size)
			c.Want(1, "RPUSH list small")
			c.Want(1, "RPUSH skewed small")
			large, small := strings.Repeat("x", size), slices.Repeat([]string{"small"}, 50_000)
			c.Want(13, "RPUSH list", slices.Repeat([]string{large}, 12))
			c.Want(50_013, "RPUSH skewed", slices.Repeat([]string{large}, 12), small)
			c.Want(50_004, "RPUSH rare a b c", large, small)
			send(pipeline...)
			for c.Session.Queue.Open > 0 { // a transaction with a long read runs as a job
				c.Session.Complete(<-c.Delivered)
			}
			charged := c.Harness.Server.Buffers.Used()
			buffered[i] = int64(c.Discard())
			if buffered[i] < size {
				t.Errorf("%s: the replies have only %d bytes, so the pipeline has not run", name, buffered[i])
			}
			if charged < buffered[i]-size {
				t.Errorf("%s: %d bytes of replies are charged to buffer-limit as %d", name, buffered[i], charged)
			}
		}
		if buffered[0] > buffered[1]+size {
			t.Errorf("%s: runs have buffered %d bytes, and separate commands %d", name, buffered[0], buffered[1])
		}
	}
}

func TestRuns_ExceedTheMemoryLimitNoMoreThanSeparateCommands(t *testing.T) {
	const limit = 1 << 20
	const inaccuracy = 4 * (4 << 10) // each of the four stripes reports its size in steps
	value := strings.Repeat("x", 480)
	for _, eviction := range []string{"noeviction", "allkeys-lru"} {
		for _, write := range []string{"SET k%d %s", "RPUSH k%d %s", "MULTI;XADD k%d * f %s;EXEC"} {
			var peak [2]int64
			for i, separately := range []bool{false, true} {
				c, send := connectForRuns(t, separately, func(c *config.Server) { c.MemoryLimit = limit })
				limiter := c.Harness.Node.PartitionSet().Limiter
				limiter.Evictor.SetEviction(eviction)
				rejected := false
				for first := 0; first < 2*limit/len(value); first += 64 {
					var lines []string
					for key := first; key < first+64; key++ {
						lines = append(lines, strings.Split(fmt.Sprintf(write, key, value), ";")...)
					}
					send(lines...)
					peak[i] = max(peak[i], limiter.Usage.Data())
					rejected = strings.Contains(c.Pushed(), "-OOM") || rejected
				}
				if rejected != (eviction == "noeviction") {
					t.Errorf("%s, %s: some write was rejected: %v", eviction, write, rejected)
				}
			}
			if peak[0] > peak[1]+inaccuracy {
				t.Errorf("%s, %s: the data reached %d bytes with runs, and %d without", eviction, write, peak[0], peak[1])
			}
		}
	}
}
