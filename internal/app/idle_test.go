//go:build integration || long

package app_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// The test runs on a fake clock. It counts a wake-up for each instant at which the server reads
// the time, which its periodic work does whenever it runs.
func TestIdleServer_RarelyWakesUpButExpiresKeysPromptly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		instants := map[time.Time]bool{}
		now := func() time.Time {
			mu.Lock()
			defer mu.Unlock()
			instants[time.Now()] = true
			return time.Now()
		}
		start := time.Now()
		cfg := app.Config{Server: config.Default(), MemoryBudget: 4 << 30}
		cfg.DataDir = "data"
		cfg.LogSegmentBytes = 1 << 20
		cfg.Addr = "127.0.0.1:0"
		cfg.AdminAddr = ""
		cfg.Machine = &node.Machine{
			FS: vfs.NewMem(), Network: bubble.Network(t), Clock: now,
			Elapsed: func() time.Duration { return now().Sub(start) },
		}
		n, err := app.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close(context.Background())
		conn, err := (&redis.Server{Address: n.Addr(), Timeout: time.Minute, Dialer: bubble.Dialer(t)}).Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		do := func(command string) string { return exchange(conn, strings.Fields(command)) }
		do("SET unused v")
		do("SET later v EX 9000")
		do("SET soon v PX 60350")
		do("HSETEX hash PX 80350 FIELDS 1 f v")
		written := time.Now()

		// The memory monitor stays awake while the process grows, so judge the quietest period.
		fewest := 1000
		for range 10 {
			mu.Lock()
			clear(instants)
			mu.Unlock()
			time.Sleep(5 * time.Second)
			mu.Lock()
			fewest = min(fewest, len(instants))
			mu.Unlock()
		}
		if fewest > 20 {
			t.Errorf("the idle server woke up %d times in 5 seconds, want at most 20", fewest)
		}

		// Requests would end the rest, so read the number of keys directly.
		for _, step := range []struct {
			at   time.Duration
			keys int64
		}{{60_600 * time.Millisecond, 3}, {80_600 * time.Millisecond, 2}} {
			time.Sleep(time.Until(written.Add(step.at)))
			if got := n.Facts().Node.Keys; got != step.keys {
				t.Errorf("the server stores %d keys after %v, want %d", got, step.at, step.keys)
			}
		}

		time.Sleep(time.Until(written.Add(100_900 * time.Millisecond)))
		do("GET later")
		time.Sleep(1200 * time.Millisecond)
		for key, want := range map[string]int64{"unused": 101, "later": 0} {
			if v, err := conn.Do("OBJECT", "IDLETIME", key); err != nil || v.N != want {
				t.Errorf("OBJECT IDLETIME %s = %d, %v; want %d", key, v.N, err, want)
			}
		}
	})
}
