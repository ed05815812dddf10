package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// checkConditions measures and logs the conditions under which the cluster runs. It returns an
// error unless every node is nearly full of compressed data, uses the intended GOMAXPROCS, and is
// separated from its peers by the intended delay. The cluster must be healthy.
func (r *run) checkConditions(ctx context.Context, db *client.Client) error {
	for _, n := range r.servers[:nodes] {
		var s sample
		var stored, plain float64
		err := r.retry(ctx, "conditions", func() (err error) {
			info := n.redis.InfoMap(ctx, "memory")
			// A missing field is parsed as zero, which fails the check below.
			stored, _ = strconv.ParseFloat(info.Item("Memory", "used_memory_dataset"), 64)
			plain, _ = strconv.ParseFloat(info.Item("Memory", "used_memory_plain"), 64)
			s, err = takeSample(ctx, n)
			return errors.Join(info.Err(), err)
		})
		if err != nil {
			return err
		}
		procs := s["go_sched_gomaxprocs_threads"]
		log.Printf("%s: %v, GOMAXPROCS=%.0f, %.0f MiB compressed to %.0f MiB",
			n, s, procs, plain/(1<<20), stored/(1<<20))
		if plain <= 1.5*stored || s.fullness() < fillShare-0.05 || procs != serverProcs {
			return fmt.Errorf("%s must be nearly full of compressed data and use GOMAXPROCS=%d", n, serverProcs)
		}
	}
	return r.checkRoundTrip(ctx, db)
}

// checkRoundTrip measures the delay between the nodes by timing linearizable reads, each of which
// waits for one round trip between the leader and a follower. The fastest read shows the delay of
// the network, and the median shows how much a busy machine adds to it.
func (r *run) checkRoundTrip(ctx context.Context, db *client.Client) error {
	var latencies []time.Duration
	for range 200 {
		err := r.retry(ctx, "round trip", func() error {
			began := time.Now()
			_, err := db.Get(ctx, "missing", client.WithConsistency(client.Linearizable))
			if errors.Is(err, client.ErrNotFound) {
				latencies = append(latencies, time.Since(began).Round(10*time.Microsecond))
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	slices.Sort(latencies)
	log.Printf("round trip between nodes: minimum %v, median %v", latencies[0], latencies[len(latencies)/2])
	if latencies[0] < roundTrip {
		return fmt.Errorf("the round trip between nodes must take at least %v", roundTrip)
	}
	return nil
}
