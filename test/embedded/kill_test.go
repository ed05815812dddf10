//go:build integration || long

package embedded

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// serverEnv is the environment variable that makes this test binary run as a server, so that a test
// can kill it. Its value is a data directory and an fsync policy, separated by a space.
const serverEnv = "VEGADB_TEST_SERVER"

func TestMain(m *testing.M) {
	suite.SetParallelism(8)
	if spec := os.Getenv(serverEnv); spec != "" {
		serveUntilKilled(spec)
	}
	suite.ReduceGCFrequency()
	os.Exit(m.Run())
}

// serveUntilKilled starts a server as specified by the value of serverEnv, prints its address, and
// never returns.
func serveUntilKilled(spec string) {
	dir, policy, _ := strings.Cut(spec, " ")
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = ""
	cfg.DataDir = dir
	cfg.Fsync = policy
	cfg.LogSegmentBytes = 4 << 20
	cfg.MaxValueBytes = 1 << 20
	// Take snapshots often, so that a kill may interrupt one.
	cfg.SnapshotLogBytes = 1 << 20
	node, err := vegadb.Start(cfg)
	if err != nil {
		fmt.Println("error:", err)
		os.Exit(1)
	}
	fmt.Println("listening:", node.Addr())
	select {}
}

// serverProcess is a server running in a child process.
type serverProcess struct {
	cmd  *exec.Cmd
	addr string
}

func startServer(t *testing.T, dir, policy string) *serverProcess {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), serverEnv+"="+dir+" "+policy)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	addr, ok := strings.CutPrefix(strings.TrimSpace(line), "listening: ")
	if err != nil || !ok {
		cmd.Process.Kill()
		t.Fatalf("server did not start: %q, %v", line, err)
	}
	return &serverProcess{cmd, addr}
}

// kill sends SIGKILL, so the process has no chance to finish any work.
func (s *serverProcess) kill() { s.cmd.Process.Kill() }

// progress tracks what one worker has sent and what the server has acknowledged. After a restart,
// the worker's data must be between these two bounds. Each worker has a register (a key that it
// overwrites), a counter, and a pair of keys that it writes with one MSET.
type progress struct {
	acked, sent       atomic.Int64 // latest values for the register and the pair of keys
	increments, tried atomic.Int64 // acknowledged and attempted increments of the counter
}

// TestKill_LosesNothingAcknowledged repeatedly kills a server under load, and checks after each
// restart that every acknowledged write is present. This holds under every fsync policy, because a
// write is acknowledged only after its log record has been passed to the operating system, which
// outlives the process.
func TestKill_LosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	// suite.Size selects the number of kills for the short or the long suite.
	for policy, kills := range map[string]int{"always": suite.Size(4, 20), "everysec": suite.Size(2, 8), "never": suite.Size(2, 4)} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			workers := make([]progress, 12)
			rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
			for round := range kills {
				server := startServer(t, dir, policy)
				checkRecovered(t, server.addr, workers, round)
				load(t, server, workers, time.Duration(50+rng.IntN(200))*time.Millisecond)
			}
			server := startServer(t, dir, policy)
			defer func() { server.kill(); server.cmd.Wait() }()
			checkRecovered(t, server.addr, workers, kills)
			var total int64
			for i := range workers {
				total += workers[i].increments.Load()
			}
			t.Logf("%d kills, %d acknowledged rounds of SET, INCR and MSET, none lost", kills, total)
			if total < int64(kills) {
				t.Errorf("only %d rounds were acknowledged, want at least one per kill", total)
			}
		})
	}
}

// load runs one writing worker for each element of workers. It kills the server killAfter after the
// first acknowledgment.
func load(t *testing.T, server *serverProcess, workers []progress, killAfter time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// Disable retries, which could apply an increment more often than the worker has counted.
	c := openRedis(t, &redis.Options{Addr: server.addr, MaxRetries: -1, PoolSize: len(workers)})
	var wg sync.WaitGroup
	var first sync.Once
	for i := range workers {
		wg.Go(func() {
			for writeOnce(ctx, c, i, &workers[i]) == nil {
				first.Do(func() { time.AfterFunc(killAfter, server.kill) })
			}
		})
	}
	wg.Wait()
	server.kill()
	server.cmd.Wait()
}

// writeOnce advances worker i's register, counter and pair of keys by one, in a single pipeline.
func writeOnce(ctx context.Context, c *redis.Client, i int, p *progress) error {
	next := p.acked.Load() + 1
	if sent := p.sent.Load(); sent >= next {
		next = sent + 1 // an earlier attempt may have taken effect
	}
	p.sent.Store(next)
	p.tried.Add(1)
	_, err := c.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		pipe.Set(ctx, fmt.Sprintf("register-%d", i), next, 0)
		pipe.IncrBy(ctx, fmt.Sprintf("counter-%d", i), 1)
		pipe.MSet(ctx, fmt.Sprintf("{pair-%d}a", i), next, fmt.Sprintf("{pair-%d}b", i), next, fmt.Sprintf("{pair-%d}padding", i), strings.Repeat("x", 500))
		return nil
	})
	if err == nil {
		p.acked.Store(next)
		p.increments.Add(1)
	}
	return err
}

// checkRecovered checks that each worker's data is within its bounds, and that no MSET was
// partially applied.
func checkRecovered(t *testing.T, addr string, workers []progress, round int) {
	t.Helper()
	c := openRedis(t, &redis.Options{Addr: addr})
	get := func(key string) int64 {
		v, err := c.Get(t.Context(), key).Result()
		if err == redis.Nil {
			return 0
		}
		if err != nil {
			t.Fatal(err)
		}
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			t.Fatalf("the counter %s is %q, want a number", key, v)
		}
		return n
	}
	for i := range workers {
		acked := workers[i].acked.Load()
		sent := workers[i].sent.Load()
		register := get(fmt.Sprintf("register-%d", i))
		counter := get(fmt.Sprintf("counter-%d", i))
		a := get(fmt.Sprintf("{pair-%d}a", i))
		b := get(fmt.Sprintf("{pair-%d}b", i))
		if register < acked || register > sent {
			t.Errorf("start %d, worker %d: register = %d, want between %d (acknowledged) and %d (sent)",
				round, i, register, acked, sent)
		}
		if a != b {
			t.Errorf("start %d, worker %d: MSET was partially applied: its keys hold %d and %d", round, i, a, b)
		}
		if a < acked || a > sent {
			t.Errorf("start %d, worker %d: pair = %d, want between %d (acknowledged) and %d (sent)",
				round, i, a, acked, sent)
		}
		if low, high := workers[i].increments.Load(), workers[i].tried.Load(); counter < low || counter > high {
			t.Errorf("start %d, worker %d: counter = %d, want between %d (acknowledged) and %d (sent)",
				round, i, counter, low, high)
		}
	}
}
