//go:build integration || long

package embedded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests bursts, in which many clients receive large replies at the same time and the
// replies do not all fit in the server's buffers. The server must neither lose a reply nor delay
// small requests. A "job" here is an item of an application's work queue.
//
// useSmallBuffers sets buffer-limit, the buffer memory of all connections together, to 8 MiB. A
// router is a proxy in front of the cluster. bubble.Run and bubble.Test use a simulated clock and
// network, and Want(reply, command...) sends a command and checks its reply.

// The replies to one burst add up to three times buffer-limit.
const (
	burstJobBytes = 600 << 10
	burstWorkers  = 40
)

// onEveryRoute runs test against a standalone node, two nodes of a cluster, and a router, all
// configured with small buffers.
func onEveryRoute(t *testing.T, test func(t *testing.T, addr string)) {
	settings := func(c *vegadb.Config) {
		useSmallBuffers(&c.Settings)
		c.ProxyTimeout = time.Minute
	}
	bubble.Run(t, "standalone", func(t *testing.T) { test(t, vegadbtest.Start(t, settings).Addr()) })
	bubble.Run(t, "cluster", func(t *testing.T) {
		for _, addr := range vegadbtest.StartCluster(t, 3, settings).Addrs()[:2] {
			test(t, addr)
		}
	})
	bubble.Run(t, "router", func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, settings)
		test(t, inprocess.StartRouter(t, cluster.Addrs(), func(r *config.Router) {
			useSmallBuffers(&r.Front)
			r.RequestTimeout = time.Minute
		}).Addr())
	})
}

// All workers remove a large job at the same time and delay reading the reply. If the server
// discarded a reply for lack of buffer space after removing the job, that job would be lost.
func TestBursts_EveryRemovedJobReachesAWorker(t *testing.T) {
	t.Parallel()
	// Each kind consists of a command that stores a job under a key, and the commands that remove
	// the job. "#" stands for the key.
	kinds := []struct{ store, remove string }{
		{"RPUSH #", "LPOP #"},
		{"RPUSH #", "BRPOP # 0"},
		{"RPUSH #", "LMPOP 1 # LEFT COUNT 5"},
		{"RPUSH #", "MULTI;LINDEX # 0;DEL #;EXEC"},
		{"RPUSH #", "EVAL return(redis.call('LPOP',KEYS[1])) 1 #"},
		{"SADD #", "SPOP #"},
		{"ZADD # 1", "ZPOPMIN #"},
		{"SET #", "GETDEL #"},
	}
	onEveryRoute(t, func(t *testing.T, addr string) {
		rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
		admin := resptest.Dial(t, addr)
		job := strings.Repeat("j", burstJobBytes)
		// Store one job per worker, and choose the commands with which the worker will remove it.
		requests := make([][]string, burstWorkers)
		for i := range requests {
			kind := kinds[rng.IntN(len(kinds))]
			key := fmt.Sprint("job", i)
			admin.Do(strings.ReplaceAll(kind.store, "#", key), job)
			requests[i] = strings.Split(strings.ReplaceAll(kind.remove, "#", key), ";")
		}
		replies := make([]string, burstWorkers)
		var workers sync.WaitGroup
		for i, lines := range requests {
			conn := resptest.Dial(t, addr)
			workers.Go(func() {
				for _, line := range lines {
					conn.Send(strings.Fields(line))
				}
				time.Sleep(time.Second) // let all replies queue up before reading any
				replies[i] = conn.ReceiveN(len(lines))[len(lines)-1]
			})
		}
		workers.Wait()
		for i, reply := range replies {
			// A script or transaction may fail if there is no memory for its reply, but then it
			// must have no effect.
			mayFail := len(requests[i]) > 1 || strings.HasPrefix(requests[i][0], "EVAL")
			received := strings.Contains(reply, job)
			removed := admin.Int("DEL", fmt.Sprint("job", i)) == 0
			if received != removed || !(received || mayFail) {
				t.Errorf("%q returned %.150q, job removed: %v; want the job to be both returned and removed",
					requests[i], reply, removed)
			}
		}
	})
}

// Clients that never read their replies fill the server's buffers. Small requests must still
// complete promptly, another large read must succeed, and the server must close the stalled
// clients.
func TestBursts_StalledReadersDelayNoSmallRequestAndAreClosed(t *testing.T) {
	t.Parallel()
	onEveryRoute(t, func(t *testing.T, addr string) {
		conn := resptest.Dial(t, addr)
		large := strings.Repeat("x", burstJobBytes)
		conn.Want("+OK", "SET large", large)
		conn.Want(1, "RPUSH small job")
		defer suite.Eventually(t, "the stalled clients are closed and their replies released", func() bool {
			// A router does not report this field.
			_, held, reported := strings.Cut(conn.Do("INFO memory"), "output_held:")
			return !strings.Contains(conn.Do("CLIENT LIST"), "name=stalled") && (!reported || held[0] == '0')
		})
		// Fill the buffers with clients that each request the large value twice and never read.
		for range burstWorkers / 2 {
			stalled := resptest.Dial(t, addr, "CLIENT SETNAME stalled")
			defer stalled.Close()
			stalled.SendAll("GET large", "GET large")
		}
		subscriber := resptest.Dial(t, addr)
		subscriber.Want([]any{"subscribe", "news", 1}, "SUBSCRIBE news")
		time.Sleep(time.Second)

		// Plain commands, a transaction, a script and small messages must all complete promptly.
		began := time.Now()
		conn.Want(nil, "GET absent")
		conn.Want("job", "LPOP small")
		resptest.Check(t, conn.DoAll("MULTI", "STRLEN large", "DEL absent", "EXEC"),
			"+OK", "+QUEUED", "+QUEUED", []any{burstJobBytes, 0})
		conn.Want(0, `EVAL "return redis.call('DEL', KEYS[1])" 1 small`)
		const messages = 100
		conn.Pipeline(slices.Repeat([][]string{{"PUBLISH", "news", strings.Repeat("m", 1000)}}, messages))
		if last := subscriber.ReceiveN(messages)[messages-1]; resptest.Lost(last) {
			t.Errorf("a subscriber that keeps reading received %q, want all messages", last)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("small requests took %v while other clients were stalled, want at most 1s", took)
		}
		conn.Want(large, "GET large")
		if took := time.Since(began); took > 4*time.Second {
			t.Errorf("a large read took %v, want it to finish before any stalled client is closed", took)
		}
	})
}

func TestBursts_ABroadcastReachesEverySubscriber(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t, func(c *vegadb.Config) { useSmallBuffers(&c.Settings) }).Addr()
		message := strings.Repeat("m", burstJobBytes)
		var subscribers sync.WaitGroup
		for range burstWorkers {
			conn := resptest.Dial(t, addr)
			conn.Do("SUBSCRIBE news")
			subscribers.Go(func() {
				time.Sleep(time.Second)
				if got := conn.Receive(); !strings.Contains(got, message) {
					t.Errorf("a subscriber got %.80q, want the message", got)
				}
			})
		}
		resptest.Dial(t, addr).Want(burstWorkers, "PUBLISH news", message)
		subscribers.Wait()
	})
}

// Each worker has its own Go client, and sends no further write that could acknowledge its reply. The
// partition can store only a few of the replies, and would keep each of them for four seconds.
func TestBursts_IdleGoClientsFreeTheirStoredReplies(t *testing.T) {
	t.Parallel()
	onEveryRoute(t, func(t *testing.T, addr string) {
		admin := resptest.Dial(t, addr)
		admin.Want("+OK", "SET", "job", strings.Repeat("x", burstJobBytes))
		admin.Want(resptest.Any, "DEL {job}runs")
		var workers sync.WaitGroup
		for range burstWorkers / 2 {
			db := inprocess.Open(t, client.Options{Addresses: []string{addr}})
			workers.Go(func() {
				const script = "redis.call('INCR', KEYS[2]) return redis.call('GET', KEYS[1])"
				if _, err := db.Do(t.Context(), "EVAL", script, 2, "job", "{job}runs"); err != nil {
					t.Errorf("a script with a large reply failed: %v", err)
				}
			})
		}
		workers.Wait()
		admin.Want(fmt.Sprint(burstWorkers/2), "GET {job}runs")
	})
}
