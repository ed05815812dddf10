package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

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
