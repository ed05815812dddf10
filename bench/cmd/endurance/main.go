// Command endurance runs three nodes of VegaDB under load, with one fault after the other.
//
//	make endurance                    an hour
//	make endurance ARGS="--for 10m"   too short to find slow leaks
//
// It fails if a call fails, if a history is not legal, or if a resource grows (usage.go).
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/bench/internal/adapter"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// callTimeout is longer than a failover.
const callTimeout = 10 * time.Second

type options struct {
	server, dir  string
	length, rest time.Duration
	rate         float64
	entries      int64
	seed         uint64
}

func main() {
	var o options
	flag.DurationVar(&o.length, "for", time.Hour, "duration of the run")
	flag.DurationVar(&o.rest, "rest", 20*time.Second, "average time between two faults")
	flag.Float64Var(&o.rate, "rate", 1000, "keys per second of each of the three workloads")
	flag.Int64Var(&o.entries, "entries", 100_000, "keys in use")
	flag.Uint64Var(&o.seed, "seed", rand.Uint64()>>12, "seed of the load and the faults")
	flag.StringVar(&o.server, "server", "../vega-server", "the vega-server to run")
	flag.StringVar(&o.dir, "dir", "", "directory for the files of the nodes (default: a temporary directory)")
	flag.Parse()
	log.Printf("%v with seed %d", o.length, o.seed)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, o options) (err error) {
	// With small files, an hour has the snapshots and truncations of a day. The history reaches its full length
	// within the first third of the run.
	args := "--log-segment-bytes 8MiB --snapshot-log-bytes 16MiB --history " + max(o.length/12, time.Minute).String()
	c, err := clustertest.Open(ctx, clustertest.Options{
		Server: o.server, Dir: o.dir, Nodes: 3, Partitions: 12, Args: strings.Fields(args),
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			log.Print(c.Report())
		}
		err = errors.Join(err, c.Close())
	}()
	addrs := c.Addrs()
	db, err := client.Open(ctx, client.Options{Addresses: addrs, Timeout: callTimeout})
	if err != nil {
		return err
	}
	defer db.Close()

	group, ctx := errgroup.WithContext(ctx)
	running, cancel := context.WithTimeout(ctx, o.length)
	defer cancel()
	group.Go(func() error { return o.load(ctx, workload.Native{Client: db}, "read=60,update=39,scan=1", 1) })
	group.Go(func() error { return o.load(ctx, workload.Native{Client: db}, "update=1", 20) })
	group.Go(func() error { return o.load(ctx, goRedis(addrs), "a", 1) })
	group.Go(func() error { return check(running, db, o.seed) })
	group.Go(func() error {
		count, err := clustertest.Nemesis{Seed: o.seed, Pause: o.rest, Faults: faults()}.Run(running, c)
		log.Printf("%d faults", count)
		return err
	})
	used := watchUsage(running, c, o.length)
	if err := group.Wait(); err != nil {
		return err
	}
	return used.check(os.Stdout)
}

// load runs a workload at a steady rate. It ends at the first failed call, so that the logs still show the cause.
func (o options) load(ctx context.Context, target workload.Target, mix string, batch int) error {
	defer target.Close()
	shares, err := workload.ParseMix(mix)
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	report, err := workload.Run(ctx, target, workload.Config{
		Mix: shares, Batch: batch, Distribution: workload.Uniform, Records: o.entries,
		ValueSizes: workload.Sizes{Min: 50, Max: 150}, Callers: 8, Rate: o.rate, Duration: o.length, Seed: o.seed,
		Classify: func(err error) string {
			fail(err)
			return "failed"
		},
	})
	if err := cmp.Or(err, context.Cause(ctx)); err != nil {
		return fmt.Errorf("workload %s: %w", mix, err)
	}
	log.Printf("workload %s: %d calls, none failed", mix, report.Run.All.Count)
	return nil
}

// goRedis returns a client for Redis Cluster. The keys that it writes expire within a minute.
func goRedis(addrs []string) workload.Target {
	logging.Disable() // it reports every attempt to reach a node that is meant to be down
	c := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: addrs,
		// Only the deadline ends a call, as in the Go client.
		MaxRedirects: 10_000,
		// A dead node sends no MOVED, and by default the client reloads the slots only once a minute.
		ClusterStateReloadInterval: 2 * time.Second,
		// With the default dialer, a call skips an address that it has failed to dial, even if
		// that node has restarted and leads again.
		Dialer: new(net.Dialer).DialContext,
	})
	do := func(ctx context.Context, ops []workload.Op) error {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		op := ops[0]
		if op.Kind != workload.Read {
			return c.Set(ctx, string(op.Key), op.Value, time.Second+rand.N(time.Minute)).Err()
		}
		if err := c.Get(ctx, string(op.Key)).Err(); !errors.Is(err, redis.Nil) {
			return err
		}
		return nil
	}
	return adapter.Target{Do: do, Release: func() { c.Close() }}
}

// check records and checks one history after the other, until ctx ends. Each spans several faults.
func check(ctx context.Context, db *client.Client, seed uint64) error {
	levels := [][]history.Level{
		{history.Linearizable}, {history.Lease}, {history.Linearizable, history.Session, history.Bounded},
	}
	for i := 0; ctx.Err() == nil; i++ {
		r, err := checker.Run(ctx, db, checker.Options{For: 90 * time.Second, Workload: history.Workload{
			Seed: seed + uint64(i), Clients: 4, Pause: 20 * time.Millisecond, Timeout: callTimeout,
			Levels: levels[i%len(levels)], Prefix: fmt.Sprintf("check:%d:", i),
		}})
		if err != nil && i > 0 && ctx.Err() != nil {
			break // the run ended before this history started
		}
		if err != nil {
			return err
		}
		if r.Promised.Verdict != history.Legal || r.Unread > 0 {
			return fmt.Errorf("%d keys cannot be read, and the history is %s", r.Unread, r.Promised)
		}
		log.Printf("%d operations are legal; the longest time without an answer was %v", r.Promised.Ops, r.Silence)
	}
	return nil
}
