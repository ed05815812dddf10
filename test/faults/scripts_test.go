//go:build unix && long

package faults

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// scriptCommands are the templates from which random scripts are built. K is replaced by a key,
// which may hold any type, V by a value, and N by a number.
var scriptCommands = []string{
	// The TTLs are about 25 hours, so that no key expires during the test.
	"'SET', K, V", "'SET', K, V, 'PX', 90000000 + N", "'APPEND', K, V", "'INCRBY', K, N", "'INCRBYFLOAT', K, N / 7", "'SETRANGE', K, N, V", "'GETDEL', K", "'DEL', K", "'RENAME', K, K",
	"'PEXPIRE', K, 90000000 + N", "'PERSIST', K", "'COPY', K, K, 'REPLACE'", "'HSET', K, V, V, N, V", "'HINCRBY', K, V, N", "'HDEL', K, V", "'RPUSH', K, V, N, V", "'LPUSH', K, V", "'LPOP', K, N",
	"'LMOVE', K, K, 'LEFT', 'RIGHT'", "'LREM', K, 0, V", "'SADD', K, V, N, V", "'SPOP', K", "'SMOVE', K, K, V", "'SUNIONSTORE', K, K, K", "'ZADD', K, N, V, N / 3, V", "'ZINCRBY', K, N, V",
	"'ZPOPMIN', K", "'ZUNIONSTORE', K, 2, K, K", "'XADD', K, '*', V, N", "'XTRIM', K, 'MAXLEN', N", "'PFADD', K, V, N", "'SETBIT', K, N, N % 2", "'SORT', K, 'ALPHA', 'STORE', K",
	// These would give different results if each replica ran the script itself.
	"'SET', K, redis.call('TIME')[2]", "'SET', K, math.random(N + 1)", "'RPUSH', K, redis.pcall('SRANDMEMBER', K) or V",
}

const (
	scriptKeys     = 20   // per hash tag
	scriptsPerKill = 1000 // when -scripts is set
)

var scriptWord = regexp.MustCompile(`\b[KVN]\b`)

// randomScript returns a script that runs up to five commands on keys with the same hash tag. The
// script continues if a command fails.
func randomScript(r *rand.Rand, tag int) string {
	var b strings.Builder
	for range 1 + r.IntN(5) {
		b.WriteString(scriptWord.ReplaceAllStringFunc(scriptCommands[r.IntN(len(scriptCommands))], func(word string) string {
			switch word {
			case "K":
				return fmt.Sprintf("'{%d}%d'", tag, r.IntN(scriptKeys))
			case "V":
				return fmt.Sprintf("'v%d'", r.IntN(30))
			default:
				return fmt.Sprint(r.IntN(100))
			}
		}))
		b.WriteByte('\n')
	}
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")
	return "redis.pcall(" + strings.Join(lines, ") redis.pcall(") + ") return 1"
}

var scripts = flag.Int64("scripts", 0, "minimum number of random scripts to run in "+
	"TestReplicas_AreEqualAfterRandomScripts")

// Scripts run only on the leader, and the other replicas apply their effects. All replicas must end
// up with the same data, whichever nodes are killed along the way.
func TestReplicas_AreEqualAfterRandomScripts(t *testing.T) {
	t.Parallel()
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	t.Logf("seed %d", seed)
	c := clustertest.Start(t, clustertest.Options{Nodes: 3})
	stop := make(chan struct{})
	var clients sync.WaitGroup
	var executed atomic.Int64
	for i := range 8 {
		addr := startRouter(t, c).Addr()
		clients.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			conn := resptest.Dial(t, addr)
			conn.Timeout = 2 * waitLimit
			for {
				select {
				case <-stop:
					return
				default:
				}
				tag := r.IntN(4)
				switch reply := conn.Do("EVAL", randomScript(r, tag), "1", fmt.Sprintf("{%d}0", tag)); {
				case reply == ":1\r\n":
					executed.Add(1)
				case !strings.HasPrefix(reply, "-"):
					t.Errorf("EVAL returned %q, want 1 or an error", reply)
					return
				}
			}
		})
	}
	until := time.Now().Add(*lasting)
	kills := 0
	for round := 0; round < 2 || executed.Load() < *scripts || time.Now().Before(until); round++ {
		// Let the scripts run without faults for a while.
		err := clustertest.Poll(waitCtx(t), func() error {
			if n := executed.Load(); n < min(*scripts, int64(round)*scriptsPerKill) {
				return fmt.Errorf("only %d scripts were executed", n)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		n := c.Nodes()[round%3]
		c.Event("killing %s", n)
		n.Kill()
		kills++
		if err := n.Start(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		if err := c.WaitSettled(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	clients.Wait()
	t.Logf("%d scripts, %d kills", executed.Load(), kills)
	var hashes []string
	// Poll until every replica has applied the whole log.
	err := clustertest.Poll(waitCtx(t), func() error {
		hashes = nil
		for _, n := range c.Nodes() {
			hashes = append(hashes, contentHash(t, n.Addr))
		}
		if hashes[0] != hashes[1] || hashes[1] != hashes[2] {
			return fmt.Errorf("the replicas differ: %v", hashes)
		}
		return nil
	})
	if err != nil || executed.Load() == 0 {
		t.Errorf("after %d scripts: %v; want at least one script and identical replicas", executed.Load(), err)
	}
}

// contentHash returns a hash of the values and expiration times of all test keys, as stored on the
// node at addr. If a read is rejected, it returns the error reply instead.
func contentHash(t *testing.T, addr string) string {
	conn := resptest.Dial(t, addr)
	conn.Timeout = 2 * waitLimit
	defer conn.Close()
	conn.Do("READONLY")
	conn.Do("VEGA", "CONSISTENCY", "local")
	h := sha256.New()
	for tag := range 4 {
		for i := range scriptKeys {
			key := fmt.Sprintf("{%d}%d", tag, i)
			for _, command := range []string{"DUMP", "PEXPIRETIME"} {
				reply := conn.Do(command, key)
				if resptest.Lost(reply) {
					t.Errorf("%s %s got no reply: %s", command, key, reply)
				}
				if strings.HasPrefix(reply, "-") {
					return reply
				}
				fmt.Fprintf(h, "%s %s", key, reply)
			}
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}
