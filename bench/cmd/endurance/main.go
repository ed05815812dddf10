// Command endurance is a soak test. It runs a cluster of six nearly full nodes with 24 partitions,
// and two routers, each in a 256 MiB cgroup. The servers use compression and GOMAXPROCS=16, and
// proxies add 2 ms to the round trip between the nodes. While a job queue, a search workload,
// transactions, publishers and subscribers run against the cluster, it injects faults of one node,
// outages in which the cluster has no majority for a minute, and sick nodes, which are alive but slow
// or unreliable. It requires Linux, root access and loop devices.
//
//	make endurance                                     run for an hour
//	make endurance SERVER=/usr/local/bin/vega-server   use existing binaries
//	make endurance ARGS="--for 10m"                    run briefly (may miss slow leaks)
//	make endurance ARGS="--for 10m --only-sick"        inject only sick nodes
//
// The test fails if any of the following happens:
//
//   - A feature does not work again soon after a fault, on a client that has stayed up (see
//     probes.go and features.go).
//   - A sick node is not reported, keeps leading, delays writes, or is still held back long after it
//     was healed (see sickness.go).
//   - A write or a job is lost.
//   - A read at the default level is stale, a search returns wrong results, or a recorded history
//     violates its consistency level.
//   - A subscriber misses a message without being disconnected, or receives one twice or out of
//     order (see package pubsubtest).
//   - Replicas diverge.
//   - A server crashes or is killed by the kernel.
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
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	plainredis "github.com/prakashpandey/vegadb/internal/tools/redis"
)

const (
	nodes          = 6
	replicas       = 3
	partitions     = 24
	routers        = 2
	containerBytes = 256 << 20
	serverProcs    = 16                   // GOMAXPROCS of each server
	roundTrip      = 2 * time.Millisecond // added between each pair of nodes
	callTimeout    = 10 * time.Second     // longer than a failover takes
)

type options struct {
	server, dir, cgroup string
	length, calm        time.Duration
	rate                int
	seed                uint64
	onlySick            bool
}

func main() {
	r := &run{}
	flag.DurationVar(&r.length, "for", time.Hour, "duration of the run, not including the time to fill the nodes")
	flag.DurationVar(&r.calm, "calm", 30*time.Second, "time between the recovery from a fault and the next fault")
	flag.IntVar(&r.rate, "rate", 15, "operations per second for each workload (jobs, updates, messages and histories)")
	flag.Uint64Var(&r.seed, "seed", rand.Uint64()>>12, "random seed for the workloads and faults")
	flag.BoolVar(&r.onlySick, "only-sick", false, "inject only sick nodes (a stalling disk, a slow network, "+
		"a pausing process and a crash loop), without the outages and other faults")
	flag.StringVar(&r.server, "server", "../vega-server", "vega-server binary to run; vega-router must be next to it")
	flag.StringVar(&r.dir, "dir", "", "directory for disk images, logs and samples (default: the "+
		"temporary directory)")
	flag.StringVar(&r.cgroup, "cgroup", "", "create cgroups under this directory (default: the current cgroup)")
	flag.Parse()
	if r.length <= 0 || r.calm <= 0 || r.rate <= 0 {
		log.Fatal("--for, --calm and --rate must be positive")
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
	// grow throughout the run and look like a leak. A feed must still be able to resume after an
	// outage.
	retention := max(r.length/12, 3*outageLength)
	args := []string{"--history", retention.String(), "--log-segment-bytes", "8MiB", "--compression"}
	log.Printf("running for %v with seed %d and server flags %v; logs and samples are in %s",
		r.length, r.seed, args, r.dir)
	prefix := append(groups.Prefix, "env", fmt.Sprint("GOMAXPROCS=", serverProcs))
	r.cluster, err = clustertest.Open(ctx, clustertest.Options{
		Server: r.server, Dir: r.dir, Nodes: nodes, Replicas: replicas, Partitions: partitions,
		ServerDefaults: true, Args: args, Prefix: prefix, Network: clustertest.Proxied, DiskBytes: 3 << 30,
	})
	if err != nil {
		return err
	}
	stopServers, err := r.startServers(ctx, prefix)
	if err == nil {
		err = r.exercise(ctx)
	}
	stopServers()
	r.save("events.log", r.cluster.Report())
	r.save("retries.log", r.retries.join("\n"))
	return errors.Join(err, r.cluster.Close())
}

func (r *run) save(name, text string) {
	r.check(os.WriteFile(filepath.Join(r.dir, name), []byte(text+"\n"), 0o600))
}

// exercise fills the nodes, runs the workloads while injecting faults, and checks the final state.
func (r *run) exercise(ctx context.Context) error {
	r.redis = connect(addrs(r.servers))
	defer r.redis.Close()
	for _, from := range r.cluster.Nodes() {
		for _, to := range r.cluster.Nodes() {
			r.cluster.Link(from, to).Slow(roundTrip/2, 0)
		}
	}
	for _, servers := range [][]*server{r.servers[:nodes], r.servers[nodes:]} {
		db, err := client.Open(ctx, client.Options{Addresses: addrs(servers), Timeout: callTimeout})
		if err != nil {
			return err
		}
		defer db.Close()
		r.native = append(r.native, goClients{r, db, "connected to the " + servers[0].kind + "s"})
	}
	db := r.native[0].db
	docs := &documents{run: r}
	if err := docs.fill(ctx, db); err != nil {
		return err
	}
	if err := r.checkConditions(ctx, db); err != nil {
		return err
	}
	ctx, stopClients := context.WithCancel(ctx)
	defer stopClients()
	if err := r.startClients(ctx, len(docs.versions)); err != nil {
		return err
	}
	var servers []*plainredis.Server
	for _, s := range r.servers {
		servers = append(servers, &plainredis.Server{Address: s.addr, Timeout: callTimeout})
	}
	messages := pubsubtest.Start(ctx, servers, time.Duration(len(servers))*r.interval())
	defer messages.Stop()
	r.began = time.Now()
	r.cluster.Event("workloads started at %s", r.began.Format(time.TimeOnly))
	var tasks sync.WaitGroup
	for writer := range writers {
		tasks.Go(func() { docs.keepUpdating(ctx, writer) })
	}
	tasks.Go(func() { r.check(r.runJobs(ctx)) })
	tasks.Go(func() { r.check(r.watchUsage(ctx)) })
	tasks.Go(func() { r.check(r.injectFaults(ctx)) })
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

// startClients starts the clients that stay up for the whole run, and fills in r.probes.
func (r *run) startClients(ctx context.Context, documents int) (err error) {
	for i, s := range r.servers {
		next := r.servers[(i+1)%len(r.servers)]
		err = errors.Join(err, redisClients{r, s, next.redis}.start(ctx, documents))
	}
	for _, c := range r.native {
		err = errors.Join(err, c.start(ctx))
	}
	r.probes = append(r.probes, probe{"asynq", "connected to random servers", r.awaitJob})
	return err
}

// connect returns a client that opens each connection to a random server, as if it were behind a load
// balancer.
func connect(addrs []string) *redis.Client {
	// Disable the client's logging, which would report every attempt to reach a node that is
	// intentionally down.
	logging.Disable()
	return redis.NewClient(&redis.Options{
		Protocol: 2, ReadTimeout: callTimeout, PoolSize: 16,
		ConnMaxLifetime: 20 * time.Second, // otherwise, all connections would end up on the spared servers
		Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addrs[rand.N(len(addrs))])
		},
	})
}

// checkHistory records a history of single-key operations and cross-partition transactions until ctx
// is done, and checks it against the consistency level that was requested. The cluster must be
// healthy at that point, because every key is read once more.
func (r *run) checkHistory(ctx context.Context, i int) error {
	// Successive histories cycle through these sets of read consistency levels.
	levels := [][]lincheck.Level{
		{lincheck.Lease}, {lincheck.Linearizable}, {lincheck.Linearizable, lincheck.Session, lincheck.Bounded},
	}
	// The schedule has an odd length, so each Go client sees every class of fault.
	db := r.native[i%len(r.native)].db
	result, err := checker.Run(ctx, db, checker.Options{
		Workload: lincheck.Workload{
			Seed: r.seed + uint64(i), Clients: writers, Pause: 2 * writers * r.interval(), Timeout: callTimeout,
			Levels: levels[i%len(levels)], Prefix: fmt.Sprintf("check:%d:", i),
		},
		Dial: func(ctx context.Context) (net.Conn, error) { return r.redis.Options().Dialer(ctx, "tcp", "") },
	})
	if err != nil {
		return err
	}
	// Promised is the result of checking each operation against the level that it requested.
	legal := result.Promised.Verdict == lincheck.Legal && result.Transactions.Verdict == lincheck.Legal
	if !legal || result.Unread > 0 {
		return fmt.Errorf("history check failed: %d keys were unreadable; single keys: %s; transactions: %s",
			result.Unread, result.Promised, result.Transactions.Evidence())
	}
	r.counts.add("operations in histories", result.Promised.Ops)
	r.counts.add("transactions in histories", int(result.Transactions.Total().OK))
	return nil
}
