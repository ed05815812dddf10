package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file defines the benchmarks that kill servers in order to measure the memory usage of a
// fresh process, the restart time, and the failover time. Each function is a load: it prepares the
// servers of one product (a side) and returns a function that takes one measurement (a round).

const datasetEntries = 5_000_000

// memory measures a server's total resident memory per entry. Each round starts a new process,
// because servers do not return all freed memory to the operating system.
func memory(ctx context.Context, b *bench, s *side) (round, error) {
	server := s.processes[0]
	entries := b.scaled(datasetEntries)
	return func() ([]sample, error) {
		server.Kill()
		if err := server.Start(ctx); err != nil {
			return nil, err
		}
		if _, err := s.fill(ctx, records(entries, valueBytes)); err != nil {
			return nil, err
		}
		timeutil.Sleep(ctx, b.roundTime) // let hash tables finish resizing in the background
		resident, err := s.residentBytes("VmRSS")
		return []sample{{bytesPerEntry, resident / float64(entries)}}, err
	}, nil
}

// restart measures the time from starting a server until it responds to requests with all of its
// data loaded. Snapshots are read from the page cache, but a log that was written with direct I/O
// has to be read from disk.
func restart(ctx context.Context, b *bench, s *side) (round, error) {
	server := s.processes[0]
	entries := b.scaled(datasetEntries)
	_, err := s.fill(ctx, records(entries, valueBytes))
	if err == nil {
		_, err = s.do(ctx, "SAVE")
	}
	return func() ([]sample, error) {
		server.Kill()
		began := time.Now()
		if err := server.Start(ctx); err != nil {
			return nil, err
		}
		err := s.checkKeys(ctx, entries)
		return []sample{{seconds, time.Since(began).Seconds()}}, err
	}, err
}

// restartReplica measures how long a replica with 1 GiB of data needs after a crash until it serves
// current data again, and how much traffic this causes. Writes continue throughout. The replica
// takes a snapshot shortly before the crash, and stays down for five seconds.
func restartReplica(ctx context.Context, b *bench, s *side) (round, error) {
	cfg := records(b.scaled(1<<20), 1024-16) // 1 KiB per record, including the key
	library, err := s.fill(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.checkKeys(ctx, int(cfg.Records)), s.awaitIdle(ctx)); err != nil {
		return nil, err
	}
	process := s.replica
	replica := &redis.Server{Address: s.addrs[atReplica], Timeout: 5 * time.Minute}
	// awaitReplica waits until the replica has applied all writes that were acknowledged so far.
	awaitReplica := func(ctx context.Context) error {
		marker, err := s.do(ctx, "INCR", "marker")
		if err != nil {
			return err
		}
		return clustertest.Poll(ctx, func() error {
			value, err := localGet(ctx, replica, s.cluster != nil, "marker")
			if err == nil && string(value.Bulk) != fmt.Sprint(marker.N) {
				return errors.New("the replica has not caught up")
			}
			return err
		})
	}
	linkBytes := func() (sum int64) {
		for _, link := range s.replicaLinks {
			sum += link.Bytes()
		}
		return sum
	}
	cfg.Mix.Shares[workload.Update] = 1
	cfg.Rate = 1000
	cfg.Callers = 100        // enough to sustain the rate when writes are slow
	cfg.Duration = time.Hour // the round cancels the writes long before that
	return func() ([]sample, error) {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()
		if err := awaitReplica(ctx); err != nil {
			return nil, err
		}
		if _, err := replica.Do(ctx, "SAVE"); err != nil {
			return nil, err
		}
		var writer errgroup.Group
		writer.Go(func() error {
			report, err := workload.Run(ctx, library, cfg)
			if err != nil {
				return err
			}
			// A server that accepts fewer writes would have less to catch up on.
			if len(report.Run.Errors) > 0 || report.Run.PerSecond < 0.9*cfg.Rate {
				return fmt.Errorf("only %.0f of %.0f writes per second succeeded; errors: %v",
					report.Run.PerSecond, cfg.Rate, report.Run.Errors)
			}
			return nil
		})
		process.Kill()
		timeutil.Sleep(ctx, 5*time.Second)
		before := linkBytes()
		began := time.Now()
		err := errors.Join(process.Start(ctx), awaitReplica(ctx))
		samples := []sample{{seconds, time.Since(began).Seconds()}, {traffic, float64(linkBytes()-before) / (1 << 20)}}
		cancel()
		return samples, errors.Join(err, writer.Wait())
	}, nil
}

// localGet reads a key from a replica's own data, which shows whether the replica has caught up.
func localGet(ctx context.Context, replica *redis.Server, isVega bool, key string) (resp.Value, error) {
	c, err := replica.Dial(ctx)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	if isVega {
		if _, err := c.Do("VEGA", "CONSISTENCY", "local"); err != nil {
			return resp.Value{}, err
		}
	}
	return c.Do("GET", key)
}

const manyPartitions = 12

// failover kills the nodes one at a time. It reports the longest time from a kill until every
// partition has accepted a write.
func failover(ctx context.Context, b *bench, s *side) (round, error) {
	// Find one key in each partition.
	keys := map[int]string{}
	for i := 0; len(keys) < manyPartitions; i++ {
		keys[s.cluster.PartitionOf(fmt.Sprint(i))] = fmt.Sprint(i)
	}
	return func() ([]sample, error) {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()
		db, err := client.Open(ctx, s.cluster.ClientOptions())
		if err != nil {
			return nil, err
		}
		defer db.Close()
		var longest time.Duration
		for kill := range b.scaled(12) {
			// Kill each of the three nodes in turn, 12 times in total.
			victim := s.processes[kill%3]
			began := time.Now()
			victim.Kill()
			var writers errgroup.Group
			for _, key := range keys {
				writers.Go(func() error {
					return clustertest.Poll(ctx, func() error {
						_, err := db.Put(ctx, key, []byte("value"))
						return err
					})
				})
			}
			err := writers.Wait()
			longest = max(longest, time.Since(began))
			// Restart the node and wait until leadership has moved back, so that every kill starts
			// from the same state.
			if err := errors.Join(err, victim.Start(ctx), s.cluster.WaitSettled(ctx)); err != nil {
				return nil, err
			}
		}
		return []sample{{seconds, longest.Seconds()}}, nil
	}, nil
}
