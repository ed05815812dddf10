//go:build integration || long

package embedded

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// durable returns an option that makes a node store its data in dir, with the given fsync policy.
func durable(dir, fsync string) func(*vegadb.Config) {
	return func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Fsync = false, dir, fsync }
}

func redisClient(t *testing.T, n *vegadb.Node) *redis.Client {
	return openRedis(t, &redis.Options{Addr: n.Addr()})
}

// If the configuration specifies 0 partitions, the node uses the number stored in its data
// directory, and CONFIG GET must report that number.
func TestNode_ReportsThePartitionCountOfItsDataDirectory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for _, tc := range []struct {
			partitions int
			want       string
			// The first start creates five partitions, and the second reuses the directory.
		}{{5, "5"}, {0, "5"}} {
			node := vegadbtest.Start(t, durable(dir, "never"), func(c *vegadb.Config) { c.Partitions = tc.partitions })
			got, err := redisClient(t, node).ConfigGet(t.Context(), "partitions").Result()
			if err != nil || got["partitions"] != tc.want || node.Facts().Node.Partitions != 5 {
				t.Errorf("configured with %d partitions: CONFIG GET = %v, %v; want 5", tc.partitions, got, err)
			}
			vegadbtest.Stop(t, node)
		}
		node := vegadbtest.Start(t)
		if got, want := node.Settings().Partitions, node.Facts().Node.Partitions; got != want || got == 0 {
			t.Errorf("in memory: %d partitions, want %d", got, want)
		}
	})
}

// A value of the maximum size must be writable under every fsync policy and survive a restart, even
// though its record is larger than the configured log segment and log queue. The ratios between
// these settings are the same as in the defaults.
func TestLargestValue_CanBeWritten(t *testing.T) {
	t.Parallel()
	const largest = 2 << 20
	for _, fsync := range []string{"always", "everysec", "never"} {
		t.Run(fsync, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			start := func() *vegadb.Node {
				return vegadbtest.Start(t, durable(dir, fsync), func(c *vegadb.Config) {
					c.MaxValueBytes = largest
					c.LogSegmentBytes = largest
					c.LogQueueBytes = largest
					c.Partitions = 4
				})
			}
			node := start()
			db := redisClient(t, node)
			for _, fill := range []string{"a", "b", "c"} {
				if err := db.Set(t.Context(), "key", strings.Repeat(fill, largest), 0).Err(); err != nil {
					t.Fatalf("SET with a value of %d bytes failed: %v", largest, err)
				}
			}
			if err := db.Set(t.Context(), "key", strings.Repeat("d", largest+1), 0).Err(); err == nil {
				t.Error("SET with a value above the limit succeeded, want an error")
			}
			vegadbtest.Stop(t, node)
			got, err := redisClient(t, start()).Get(t.Context(), "key").Result()
			if err != nil || got != strings.Repeat("c", largest) {
				t.Errorf("after a restart, GET returned %d bytes, %v; want the last value written", len(got), err)
			}
		})
	}
}
