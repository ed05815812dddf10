// Command endurance is a soak test. It runs a three-node cluster whose nodes are nearly full, each
// in a 512 MiB cgroup. The servers use compression and GOMAXPROCS=16, and proxies add 2 ms to the
// round trip between them. While a job queue, a search workload, publishers and subscribers run
// against the cluster, it injects a fault every minute. It requires Linux, root access and loop
// devices.
//
//	make endurance                                     run for an hour
//	make endurance SERVER=/usr/local/bin/vega-server   use an existing binary
//	make endurance ARGS="--for 5m --fault-every 25s"   run briefly (may miss slow leaks)
//
// The test fails if any of the following happens:
//
//   - A write or a job is lost.
//   - A read at the default level is stale, a search returns wrong results, or a recorded history
//     violates its consistency level.
//   - A subscriber misses a message without being disconnected, or receives one twice or out of
//     order (see package pubsubtest).
//   - Replicas diverge.
//   - A node crashes or is killed by the kernel.
//   - The usage of a resource keeps growing (see usage.go).
//   - The conditions above do not hold, for example because the data is not compressed (see
//     conditions.go).
//
// Clients retry failed calls, and a call counts as a failure only if it keeps failing for five
// minutes, so the test can run on a busy machine. The run continues after a failure. Logs and
// samples are left in a directory whose path is printed at startup.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/pubsubtest"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	plainredis "github.com/prakashpandey/vegadb/internal/tools/redis"
)

const (
	nodes          = 3
	containerBytes = 512 << 20
	serverProcs    = 16                   // GOMAXPROCS of each server
	roundTrip      = 2 * time.Millisecond // added between each pair of nodes
	callTimeout    = 10 * time.Second     // longer than a failover takes
)

type options struct {
	server, dir, cgroup string
	length, faultEvery  time.Duration
	rate                int
	seed                uint64
}

func main() {
	r := &run{}
	flag.DurationVar(&r.length, "for", time.Hour, "duration of the run, not including the time to fill the nodes")
	flag.DurationVar(&r.faultEvery, "fault-every", time.Minute, "interval between faults")
	flag.IntVar(&r.rate, "rate", 15, "operations per second for each workload (jobs, updates, messages and histories)")
	flag.Uint64Var(&r.seed, "seed", rand.Uint64()>>12, "random seed for the workloads and faults")
	flag.StringVar(&r.server, "server", "../vega-server", "vega-server binary to run")
	flag.StringVar(&r.dir, "dir", "", "directory for disk images, logs and samples (default: the "+
		"temporary directory)")
	flag.StringVar(&r.cgroup, "cgroup", "", "create cgroups under this directory (default: the current cgroup)")
	flag.Parse()
	if r.length <= 0 || r.faultEvery <= 0 || r.rate <= 0 {
		log.Fatal("--for, --fault-every and --rate must be positive")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r.check(r.withCluster(ctx))
	r.check(ctx.Err())
	if r.failures.Load() > 0 {
		log.Fatalf("FAIL: %d failures; %v; see %s", r.failures.Load(), &r.counts, r.dir)
	}
	log.Printf("PASS: %v", &r.counts)
}

// withCluster starts the cluster, runs the test on it, and then removes everything except the logs
// and samples.
func (r *run) withCluster(ctx context.Context) (err error) {
	r.dir, err = os.MkdirTemp(r.dir, "endurance-")
	if err != nil {
		return err
	}
	groups, err := clustertest.NewCgroups(r.cgroup, containerBytes)
	if err != nil {
		return err
	}
	defer func() { r.check(groups.Close()) }()

	// Shorten the history retention. With the default of one hour, disk usage would legitimately
	// grow throughout the run and look like a leak.
	retention := max(r.length/12, time.Minute)
	args := []string{"--history", retention.String(), "--log-segment-bytes", "8MiB", "--compression"}
	log.Printf("running for %v with seed %d and server flags %v; logs and samples are in %s",
		r.length, r.seed, args, r.dir)
	r.cluster, err = clustertest.Open(ctx, clustertest.Options{
		Server: r.server, Dir: r.dir, Nodes: nodes, Partitions: 6, ServerDefaults: true, Args: args,
		Prefix:  append(groups.Prefix, "env", fmt.Sprint("GOMAXPROCS=", serverProcs)),
		Network: clustertest.Proxied, DiskBytes: 6 << 30,
	})
	if err != nil {
		return err
	}
	err = r.exercise(ctx)
	r.save("events.log", r.cluster.Report())
	r.save("retries.log", r.retries.join("\n"))
	for _, n := range r.cluster.Nodes() {
		r.save(fmt.Sprintf("node-%d.log", n.Number), n.Log(math.MaxInt))
	}
	return errors.Join(err, r.cluster.Close())
}

func (r *run) save(name, text string) {
	r.check(os.WriteFile(filepath.Join(r.dir, name), []byte(text+"\n"), 0o600))
}

// exercise fills the nodes, runs the workloads while injecting faults, and checks the final state.
func (r *run) exercise(ctx context.Context) error {
	r.redis = connect(r.cluster.Addrs())
	defer r.redis.Close()
	var servers []*plainredis.Server
	for _, from := range r.cluster.Nodes() {
		servers = append(servers, &plainredis.Server{Address: from.Addr, Timeout: callTimeout})
		c := redis.NewClient(&redis.Options{Addr: from.Addr, Protocol: 2, ReadTimeout: callTimeout, MaxRetries: -1})
		defer c.Close()
		r.direct = append(r.direct, c)
		for _, to := range r.cluster.Nodes() {
			r.cluster.Link(from, to).Slow(roundTrip/2, 0)
		}
	}
	db, err := client.Open(ctx, client.Options{Addresses: r.cluster.Addrs(), Timeout: callTimeout})
	if err != nil {
		return err
	}
	defer db.Close()
	docs := &documents{run: r}
	if err := docs.fill(ctx); err != nil {
		return err
	}
	if err := r.checkConditions(ctx, db); err != nil {
		return err
	}
	messages := pubsubtest.Start(ctx, servers, nodes*r.interval())
	defer messages.Stop()
	r.began = time.Now()
	r.cluster.Event("workloads started at %s", r.began.Format(time.TimeOnly))
	var tasks sync.WaitGroup
	for writer := range writers {
		tasks.Go(func() { docs.keepUpdating(ctx, writer) })
	}
	tasks.Go(func() { r.check(r.runJobs(ctx)) })
	tasks.Go(func() { r.checkHistories(ctx, db) })
	tasks.Go(func() { r.check(r.watchUsage(ctx)) })
	tasks.Go(func() { r.injectFaults(ctx) })
	// Also compare the replicas during the run, because a snapshot from the leader could repair a
	// divergent replica before the final comparison.
	tasks.Go(func() { r.repeat(ctx, r.length/4, func(int) error { return r.compareReplicas(ctx) }) })
	tasks.Wait()
	if err := r.awaitRecovery(ctx); err != nil {
		return err
	}
	summary, err := messages.Check()
	r.check(err)
	messages.Stop()
	log.Print("pub/sub: ", summary)
	log.Print("reading all documents and comparing the replicas")
	return errors.Join(docs.checkAvailability(), r.checkConditions(ctx, db), docs.checkAll(ctx), r.compareReplicas(ctx))
}

// connect returns a client that opens each connection to a random node, as if it were behind a load
// balancer.
func connect(addrs []string) *redis.Client {
	// Disable the client's logging, which would report every attempt to reach a node that is
	// intentionally down.
	logging.Disable()
	return redis.NewClient(&redis.Options{
		Protocol: 2, ReadTimeout: callTimeout, PoolSize: 16,
		ConnMaxLifetime: 20 * time.Second, // otherwise, all connections would end up on the spared node
		Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addrs[rand.N(len(addrs))])
		},
	})
}

// checkHistories repeatedly records a history of operations made through the Go client, and checks
// it against the consistency level that was requested.
func (r *run) checkHistories(ctx context.Context, db *client.Client) {
	// Successive histories cycle through these sets of read consistency levels.
	levels := [][]history.Level{
		{history.Lease}, {history.Linearizable}, {history.Linearizable, history.Session, history.Bounded},
	}
	r.repeat(ctx, time.Second, func(i int) error {
		result, err := checker.Run(ctx, db, checker.Options{For: 90 * time.Second, Workload: history.Workload{
			Seed: r.seed + uint64(i), Clients: writers, Pause: writers * r.interval(), Timeout: callTimeout,
			Levels: levels[i%len(levels)], Prefix: fmt.Sprintf("check:%d:", i),
		}})
		if err != nil {
			return err
		}
		// Promised is the result of checking each operation against the level that it requested.
		if result.Promised.Verdict != history.Legal || result.Unread > 0 {
			return fmt.Errorf("history check failed: %d keys were unreadable, and the history is %s",
				result.Unread, result.Promised)
		}
		r.counts.add("operations in histories", result.Promised.Ops)
		return nil
	})
}
