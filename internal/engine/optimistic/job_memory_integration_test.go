//go:build integration || long

package optimistic

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
)

// Several connections send jobs that share keys, while memory runs out at random points of their runs.
// Every job must take effect exactly once, in the order of its connection, and leave nothing charged.
func TestJob_TakesEffectOnceAndInOrderIfMemoryIsRefused(t *testing.T) {
	const connections, rounds = 4, 6
	for seed := range uint64(3) {
		inBothModes(t, func(t *testing.T, f *fixture) {
			enginetest.Write(t, f.Dataset, "SETRANGE {k}large 199999 x")
			logged := new(lineCounter)
			f.Logger = slog.New(slog.NewTextHandler(logged, nil))
			var mu sync.Mutex // guards the variables below
			shortages := rand.New(rand.NewPCG(seed, connections))
			var jobs, logs, runs int
			f.onPing = func() {
				mu.Lock()
				defer mu.Unlock()
				if shortages.IntN(4) == 0 {
					f.useUpMemory(time.Duration(shortages.IntN(50)) * time.Millisecond)
				}
			}
			var clients sync.WaitGroup
			for number := range uint64(connections) {
				clients.Go(func() {
					c := f.newClient()
					rng := rand.New(rand.NewPCG(seed, number))
					// In a cluster, the last connection's jobs use two-phase commit.
					spans := f.Clustered && number == connections-1
					counter := fmt.Sprint("{k}", number)
					if spans {
						counter = "elsewhere"
					}
					sent := 0
					for range rounds {
						// Only scripts in one partition can be pipelined.
						depth := 1
						if !spans {
							depth += rng.IntN(4)
						}
						for i := range depth {
							r, lines := c.randomJob(rng, counter, sent+i+1, depth == 1)
							if spans {
								_ = c.conn.Enqueue(r, Target{Route: *c.client.Route(r), Scope: Coordinated})
							} else {
								c.start(t, r)
							}
							mu.Lock()
							jobs++
							logs += lines
							mu.Unlock()
						}
						c.conn.Flush()
						for range depth {
							out := c.client.Next()
							sent++
							_, reply, _ := strings.Cut(string(out.W.Buf), "\r\n")
							if out.Err != nil || !strings.HasPrefix(reply, fmt.Sprintf(":%d\r\n", sent)) {
								t.Errorf("seed %d: job %d of %s returned %.200q and %v", seed, sent, counter, out.W.Buf, out.Err)
							}
							if held := out.Lease.Held(); held != out.W.Charged() {
								t.Errorf("seed %d: a finished job holds %d bytes, but its reply only %d", seed, held, out.W.Charged())
							}
							out.Lease.Close()
							mu.Lock()
							runs += out.Runs.Count
							mu.Unlock()
						}
					}
				})
			}
			clients.Wait()
			time.Sleep(time.Second)
			if total, _ := enginetest.Lookup(f.Dataset, "{k}total"); total != fmt.Sprint(jobs) || logged.lines != logs {
				t.Errorf("seed %d: %d jobs took effect %s times and logged %d of %d lines", seed, jobs, total, logged.lines, logs)
			}
			if runs <= jobs || f.Buffers.Leased() != 0 || f.Buffers.Waiting() != 0 {
				t.Errorf("seed %d: %d jobs ran %d times, and left %d bytes leased and %d requests waiting",
					seed, jobs, runs, f.Buffers.Leased(), f.Buffers.Waiting())
			}
		})
	}
}
