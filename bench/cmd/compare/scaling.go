package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/bench/internal/adapter"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file defines the benchmarks that estimate how capacity changes with the size of a cluster.
// All nodes share one machine, so adding nodes adds no CPU time, and throughput cannot grow. On
// separate machines, however, the busiest node would limit the cluster. The estimate is therefore
// the number of requests that the cluster completes per second of that node's CPU time. Idle
// work, such as heartbeats, is subtracted: it is negligible for a node with a core of its own, but not
// for one that has to share the core with a dozen others.

// defaultPartitions maps each cluster size to the number of partitions that a cluster chooses if its
// nodes join together (see "Split partitions" in docs/maintenance.md). The benchmark fixes these
// numbers, because its nodes join one at a time, and a slow join would cause additional splits.
var defaultPartitions = map[int]int{3: 1, 6: 2, 9: 8, 12: 4}

const scalingKeys = 20_000

func clusterName(nodes int) string { return fmt.Sprint(nodes, " nodes") }

// clusterSizes returns one product for each cluster size.
func (b *bench) clusterSizes() (products []product) {
	for _, nodes := range slices.Sorted(maps.Keys(defaultPartitions)) {
		products = append(products, func(ctx context.Context, u setup, s *side) error {
			u.nodes = nodes
			u.partitions = defaultPartitions[nodes]
			return b.vega(clusterName(nodes), b.server, "--proxy-timeout=1m")(ctx, u, s)
		})
	}
	return products
}

// A clientKind connects one kind of client to a cluster, and may adapt the workload to it.
type clientKind func(*side, *workload.Config) (workload.Target, error)

// scalingRow returns a row that estimates the capacity for each kind of client. Each caller sends
// the given number of commands at a time.
func scalingRow(name string, pipeline int) row {
	r := row{
		name: name, scaling: true, withLease: true, roundTime: 2500 * time.Millisecond,
		// clusterSizes replaces the size, so it applies only when two builds are compared.
		setup: setup{fsync: "always", replicas: 2, nodes: 12, partitions: defaultPartitions[12], yielding: true},
	}
	details := "64 callers per node"
	cfg := records(scalingKeys, valueBytes)
	cfg.Callers = 64
	if pipeline > 1 {
		details = fmt.Sprintf("8 callers per node, %d commands at a time", pipeline)
		cfg.Callers = 8
		cfg.Pipeline = pipeline
	}
	add := func(client, command string, kind workload.Kind, cfg workload.Config, connect clientKind) {
		cfg.Mix.Shares[kind] = 1
		desc := fmt.Sprintf("%s: %s, %s", command, client, details)
		r.tests = append(r.tests, test{desc: desc, load: estimateCapacity(r.setup, cfg, connect)})
	}
	const plain = "plain client on any node"
	for _, c := range []struct {
		name    string
		connect clientKind
	}{
		{plain, anyNode}, {"plain client through routers", anyRouter},
		{"Redis Cluster client", clusterClient}, {"VegaDB's Go client", nativeClient},
	} {
		add(c.name, "GET", workload.Read, cfg, c.connect)
		add(c.name, "SET", workload.Update, cfg, c.connect)
	}
	if pipeline == 1 {
		cfg.Batch = 10
		add(plain, "MGET of ten keys (per key)", workload.Read, cfg, anyNode)
	}
	return r
}

// estimateCapacity returns a load that runs the workload with cfg.Callers callers for each node.
func estimateCapacity(u setup, cfg workload.Config, connect clientKind) load {
	return func(ctx context.Context, b *bench, s *side) (round, error) {
		if err := s.prepareCluster(ctx, b, u); err != nil {
			return nil, err
		}
		cfg := cfg
		cfg.Callers *= len(s.processes)
		cfg.Duration = warmUp
		target, err := connect(s, &cfg)
		if err != nil {
			return nil, err
		}
		s.closers = append(s.closers, target)
		_, err = workload.Run(ctx, target, cfg) // fills the client's connection pool
		cfg.Warmup = warmUp
		cfg.Duration = b.roundTime / 2
		return retried(s, func() ([]sample, error) {
			ctx, cancel := context.WithTimeout(ctx, b.roundTime+2*time.Minute)
			defer cancel()
			if err := s.cluster.WaitSettled(ctx); err != nil { // an election may have moved a leader
				return nil, err
			}
			// Read the clocks at the end of the warm-up and at the end of the run, so that opening
			// and closing the connections does not count.
			var readings [][]time.Duration
			var clockErr error
			cfg.OnTick = func(t workload.Tick) {
				if t.Last {
					times, err := s.cpuTimes()
					readings = append(readings, times)
					clockErr = errors.Join(clockErr, err)
				}
			}
			run, err := runWorkload(ctx, target, cfg)
			if err := errors.Join(err, clockErr); err != nil {
				return nil, err
			}
			var busiest float64
			for node, before := range readings[0] {
				used := (readings[1][node] - before).Seconds()
				// Limit the correction, so that an inflated idle reading cannot make a node look free.
				idle := min(s.idleCores[node]*run.Seconds, used/2)
				busiest = max(busiest, used-idle)
			}
			return []sample{{capacity, float64(run.Ops) / busiest}}, nil
		}), err
	}
}

// retried returns a round that tries measure up to three times. With thirty nodes on one machine, a
// node can be starved for long enough to cause an election, in which requests may fail.
func retried(s *side, measure round) round {
	return func() ([]sample, error) {
		samples, err := measure()
		for retries := 0; err != nil && retries < 2; retries++ {
			log.Printf("%s: repeating a measurement that failed: %v", s.name, err)
			samples, err = measure()
		}
		return samples, err
	}
}

// prepareCluster starts one router for every three nodes, stores the keys and measures the nodes'
// idle CPU time, unless an earlier test has done so.
func (s *side) prepareCluster(ctx context.Context, b *bench, u setup) error {
	if len(s.routers) > 0 {
		return nil
	}
	for range len(s.processes) / 3 {
		d, err := clustertest.NewDaemon(b.dir)
		if err != nil {
			return err
		}
		s.closers = append(s.closers, d)
		d.Command = append(u.prefix(), s.programs+"/vega-router", "--addr", d.Addr, "--request-timeout=1m",
			"--admin-addr", fmt.Sprint("127.0.0.1:", d.Port+1), "--cluster", strings.Join(s.cluster.Addrs(), ","))
		if err := d.Start(ctx); err != nil {
			return err
		}
		s.routers = append(s.routers, d.Addr)
	}
	if _, err := s.fill(ctx, records(scalingKeys, valueBytes)); err != nil {
		return err
	}
	before, beforeErr := s.cpuTimes()
	began := time.Now()
	timeutil.Sleep(ctx, 2*time.Second)
	after, afterErr := s.cpuTimes()
	for node := range after {
		s.idleCores = append(s.idleCores, (after[node]-before[node]).Seconds()/time.Since(began).Seconds())
	}
	return errors.Join(beforeErr, afterErr)
}

func anyNode(s *side, _ *workload.Config) (workload.Target, error) {
	return &balancer{addrs: s.cluster.Addrs()}, nil
}

func anyRouter(s *side, _ *workload.Config) (workload.Target, error) {
	return &balancer{addrs: s.routers}, nil
}

// A balancer is a workload.Target that distributes connections evenly, like a TCP load balancer.
type balancer struct {
	addrs  []string
	opened int
}

func (b *balancer) Conn(ctx context.Context) (workload.Conn, error) {
	b.opened++
	server := redis.Server{Address: b.addrs[b.opened%len(b.addrs)], Timeout: time.Minute}
	return workload.NewRESP(server, 0, 1).Conn(ctx)
}

func (*balancer) Close() error { return nil }

// nativeClient uses VegaDB's Go client, in which a batch takes the place of a pipeline.
func nativeClient(s *side, cfg *workload.Config) (workload.Target, error) {
	cfg.Batch = cfg.Pipeline
	cfg.Pipeline = 0
	return s.library()
}

// clusterClient uses go-redis on the Redis Cluster port. Like most cluster clients, it uses one
// connection per pending request, and divides a pipeline among the leaders.
func clusterClient(s *side, cfg *workload.Config) (workload.Target, error) {
	c := goredis.NewClusterClient(&goredis.ClusterOptions{
		Addrs: []string{s.cluster.Node(1).RedisCluster}, PoolSize: cfg.Callers, ReadTimeout: time.Minute,
	})
	send := func(ctx context.Context, to goredis.Cmdable, op *workload.Op) error {
		if op.Kind == workload.Read {
			return to.Get(ctx, string(op.Key)).Err()
		}
		return to.Set(ctx, string(op.Key), op.Value, 0).Err()
	}
	do := func(ctx context.Context, ops []workload.Op) error {
		if len(ops) == 1 {
			return send(ctx, c, &ops[0])
		}
		pipeline := c.Pipeline()
		for i := range ops {
			_ = send(ctx, pipeline, &ops[i]) // Exec returns the first error
		}
		_, err := pipeline.Exec(ctx)
		return err
	}
	return adapter.Target{Do: do, Release: func() { c.Close() }}, nil
}
