//go:build integration || long

package embedded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests WATCH on a key that is absent both at the WATCH and at the EXEC. The key's version
// cannot show whether it existed in between.

// commits sends a transaction and reports whether it was executed.
func commits(t *testing.T, c *resptest.Client, commands ...string) bool {
	t.Helper()
	c.SendAll(slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})...)
	reply := c.ReceiveN(len(commands) + 2)[len(commands)+1]
	if strings.HasPrefix(reply, "-") {
		t.Errorf("EXEC of %q = %q, want no error", commands, reply)
	}
	return strings.HasPrefix(reply, "*")
}

func TestExec_AbortsIfAnAbsentKeyMayHaveExisted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		c, other := dialRESP3(t, cluster.Nodes()[0].Addr()), dialRESP3(t, cluster.Nodes()[1].Addr())
		for name, meanwhile := range map[string]func(){
			"the leader changes": func() {
				wantSuccess(t, other, "SET voucher 1", "DEL voucher")
				moveLeaders(t, cluster, func(leader int) int { return (leader + 1) % 3 })
			},
			"the key is swapped in and out": func() {
				wantSuccess(t, other, "SELECT 1", "SET voucher 1", "SWAPDB 0 1", "SWAPDB 0 1", "SELECT 0")
			},
		} {
			c.WantWords("OK", "WATCH voucher")
			meanwhile()
			if commits(t, c, "INCR paid") {
				t.Errorf("EXEC succeeded after %s", name)
			}
			c.WantWords("OK", "WATCH voucher")
			if !commits(t, c, "INCR paid") {
				t.Errorf("the retry failed after %s", name)
			}
		}
	})
}

// Two kinds of clients increment a counter. Pessimists hold a lock key while they do so. The optimist
// watches only the lock key, and writes back the value that it has read plus one. If it misses a
// short-lived lock, an increment is lost.
func TestExec_LosesNoUpdateUnderAShortLivedLock(t *testing.T) {
	seed := suite.Seed(t)
	onMachines(t, func(t *testing.T, m *machines) {
		// With latency between the nodes, a pessimist's write is often still in flight at the EXEC.
		z := newZonedCluster(m)
		database := 0
		for _, counter := range []string{"$b", "$x"} { // in the lock's partition, and in another one
			for _, set := range []string{"SET %s %d", `EVAL "return redis.call('SET', KEYS[1], ARGV[1])" 1 %s %d`} {
				database++
				r := lockRace{
					addrs: z.servers[:], seed: seed + uint64(database), database: database,
					lock: z.keys.Replace("$a"), counter: z.keys.Replace(counter), set: set,
				}
				r.run(t)
			}
		}
	})
}

type lockRace struct {
	addrs         []string
	seed          uint64
	database      int
	lock, counter string
	set           string // the format of the command with which an optimist sets the counter
}

func (r *lockRace) run(t *testing.T) {
	const turns = 40
	dial := func(rng *rand.Rand) *resptest.Client {
		c := dialRESP3(t, r.addrs[rng.IntN(len(r.addrs))])
		c.WantWords("OK", "SELECT", r.database)
		return c
	}
	var clients sync.WaitGroup
	var increments, optimisticIncrements atomic.Int64
	for i := range uint64(3) {
		rng := rand.New(rand.NewPCG(r.seed, i))
		c := dial(rng)
		pessimist := func() bool {
			// The lock never outlives its transaction, so the optimist always finds it absent.
			return commits(t, c, "SET "+r.lock+" 1", "INCR "+r.counter, "DEL "+r.lock)
		}
		optimist := func() bool {
			c.WantWords("OK", "WATCH "+r.lock)
			n, _ := strconv.Atoi(c.Words("GET " + r.counter)) // zero while the counter is absent
			if !commits(t, c, fmt.Sprintf(r.set, r.counter, n+1)) {
				return false
			}
			optimisticIncrements.Add(1)
			return true
		}
		increment, pause := pessimist, 12*roundTrip
		if i == 0 {
			increment, pause = optimist, 4*roundTrip
		}
		clients.Go(func() {
			for range turns {
				time.Sleep(time.Duration(rng.Int64N(int64(pause))))
				if increment() {
					increments.Add(1)
				}
			}
		})
	}
	clients.Wait()
	if optimisticIncrements.Load() == 0 {
		t.Error("no optimistic transaction has committed")
	}
	c := dial(rand.New(rand.NewPCG(r.seed, 0)))
	if got := c.Words("GET " + r.counter); got != fmt.Sprint(increments.Load()) {
		t.Errorf("with %+v, the counter is %s after %d increments", *r, got, increments.Load())
	}
}

func TestExec_CommitsBesideClientsThatPollItsAbsentKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, addr := range everyPort(t) {
			bubble.Step(t, name, func(t *testing.T) {
				var pollers sync.WaitGroup
				var stop atomic.Bool
				for range 4 {
					poller := dialRESP3(t, addr)
					pollers.Go(func() {
						for !stop.Load() {
							poller.DoAll("DEL queue", "LPOP queue", "SET unrelated 1")
							time.Sleep(time.Millisecond)
						}
					})
				}
				c := dialRESP3(t, addr)
				for i := range 50 {
					c.WantWords("OK", "WATCH queue")
					time.Sleep(time.Millisecond)
					if !commits(t, c, "INCR n") {
						t.Errorf("transaction %d was aborted, although nobody created its key", i)
					}
				}
				stop.Store(true)
				pollers.Wait()
			})
		}
	})
}
