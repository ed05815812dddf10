//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// The tests run on a simulated clock and network (package bubble), so their timing is exact.
// inprocess.OneServer(t, n) starts n nodes and returns an address that behaves like a single Redis
// server. fillMemory stores 4 MiB, limitMemory sets maxmemory to 90% of that, and shortReply
// reduces an error reply to its code.

// A node at its memory limit must reclaim expired keys before it rejects a write or evicts a live
// key, even if the background sweeper has not found them yet. To make the expired keys hard to
// find, they are in a different partition and database from the new writes, and are outnumbered by
// live keys. If fields is true, hash fields expire instead of whole keys.
func TestMemoryLimit_RemovesExpiredKeysBeforeRejectingOrEvicting(t *testing.T) {
	t.Parallel()
	const (
		expiring, live = 8, 500
		ttl            = 2 * time.Second
	)
	value := strings.Repeat("x", 256<<10)
	for _, c := range []struct {
		nodes  int
		policy string
		fields bool
	}{
		// Each case gives the number of nodes, the eviction policy, and whether hash fields expire.
		{1, "noeviction", false}, {1, "noeviction", true}, {1, "allkeys-lru", false}, {1, "volatile-random", true},
		{3, "noeviction", false}, {3, "allkeys-lfu", true},
	} {
		bubble.Run(t, fmt.Sprintf("%+v", c), func(t *testing.T) {
			addr := inprocess.OneServer(t, c.nodes, func(config *vegadb.Config) {
				config.Partitions = 4
				config.Eviction = c.policy
				config.MemoryLimit = 4 << 20
			})
			conn := resptest.Dial(t, addr)
			other := resptest.Dial(t, addr, "SELECT 3")
			var fill [][]string
			for i := range live {
				fill = append(fill, []string{"SET", fmt.Sprint("live", i), "v", "EX", "3600"})
			}
			conn.Pipeline(fill)
			// Let the keys expire just after a sweeper pass, so that the writes arrive before the
			// next pass.
			expiresAt := time.Now().Add(ttl).Truncate(time.Second).Add(10 * time.Millisecond)
			at := fmt.Sprint(expiresAt.UnixMilli())
			for i := range expiring {
				if key := fmt.Sprint("{a}", i); c.fields {
					other.Do("HSETEX", key, "PXAT", at, "FIELDS", "1", "field", value)
				} else {
					other.Do("SET", key, value, "PXAT", at)
				}
			}
			if got, want := other.Do("DBSIZE"), fmt.Sprintf(":%d\r\n", expiring); got != want {
				t.Fatalf("DBSIZE of the database with the expiring keys = %q, want %q", got, want)
			}

			time.Sleep(time.Until(expiresAt) + 2*time.Millisecond)
			// Write as many bytes as have expired (2 MiB), in values of one eighth the size. They
			// fit only if expired data is reclaimed.
			const writes = 8 * expiring
			for i := range writes {
				if got := conn.Do("SET", fmt.Sprint("{b}", i), value[:len(value)/8]); got != "+OK\r\n" {
					t.Fatalf("write %d = %q, want OK because expired keys can be removed", i, got)
				}
			}
			time.Sleep(time.Second) // allow time for a late eviction
			if got, want := conn.Do("DBSIZE"), fmt.Sprintf(":%d\r\n", live+writes); got != want {
				t.Errorf("DBSIZE is %q, want %q: live keys were evicted", got, want)
			}
		})
	}
}

// Small keys expire continuously, but never free enough memory. A write must fail promptly instead
// of waiting for more of them to expire.
func TestMemoryLimit_RejectsWritesPromptlyWhileAFewKeysKeepExpiring(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := inprocess.OneServer(t, 1)
		conn := resptest.Dial(t, addr)
		fillMemory(t, conn)
		for i := range 1000 {
			// One key expires every millisecond.
			conn.Do("SET", fmt.Sprint(i), "v", "PX", fmt.Sprint(1+i))
		}
		limitMemory(t, addr)
		for range 5 {
			time.Sleep(150 * time.Millisecond)
			began := time.Now()
			got := shortReply(conn.Do("SET", "n", "1"))
			if took := time.Since(began); got != "-OOM" || took > 50*time.Millisecond {
				t.Fatalf("SET returned %q after %v, want OOM within 50ms", got, took)
			}
		}
	})
}
