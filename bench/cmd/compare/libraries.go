package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redis/rueidis"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/prakashpandey/vegadb/bench/internal/adapter"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// records returns a workload without requests, on keys of 16 bytes.
func records(n, size int) workload.Config {
	return workload.Config{
		Records: int64(n), KeySize: 16, ValueSizes: workload.Sizes{Min: size, Max: size},
		Distribution: workload.Uniform, Callers: 8,
	}
}

// fill stores the records of a workload, and returns the library that it has used.
func (s *side) fill(ctx context.Context, cfg workload.Config) (workload.Target, error) {
	library, err := s.library()
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, library)
	cfg.Load = true
	_, err = workload.Run(ctx, library, cfg)
	return library, err
}

// runWorkload runs a workload in which every request must succeed.
func runWorkload(ctx context.Context, target workload.Target, cfg workload.Config) (*workload.PhaseReport, error) {
	report, err := workload.Run(ctx, target, cfg)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	if report.Run.Misses > 0 || len(report.Run.Errors) > 0 {
		return nil, fmt.Errorf("%d keys were missing; errors: %v", report.Run.Misses, report.Run.Errors)
	}
	return report.Run, nil
}

// calls is load from goroutines that share one client library, on 100,000 keys.
type calls struct {
	kind           workload.Kind
	callers, batch int
	valueBytes     int
}

func (c calls) load(ctx context.Context, b *bench, s *side) (round, error) {
	cfg := records(b.scaled(100_000), c.valueBytes)
	library, err := s.fill(ctx, cfg)
	cfg.Mix.Shares[c.kind] = 1
	cfg.Callers = c.callers
	cfg.Batch = c.batch
	cfg.Duration = b.each
	return s.withCPU(func() (int64, float64, error) {
		run, err := runWorkload(ctx, library, cfg)
		if err != nil {
			return 0, 0, err
		}
		return run.Ops, run.PerSecond, nil
	}), err
}

// openRueidis connects with the fastest Go client for Redis that we know. Like ours, it combines the calls of all
// goroutines into pipelines.
func openRueidis(addr string) (workload.Target, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	request := func(op *workload.Op) rueidis.Completed {
		key := rueidis.BinaryString(op.Key)
		if op.Kind == workload.Read {
			return c.B().Get().Key(key).Build()
		}
		return c.B().Set().Key(key).Value(rueidis.BinaryString(op.Value)).Build()
	}
	do := func(ctx context.Context, ops []workload.Op) (err error) {
		if len(ops) == 1 {
			return c.Do(ctx, request(&ops[0])).Error()
		}
		requests := make(rueidis.Commands, len(ops))
		for i := range ops {
			requests[i] = request(&ops[i])
		}
		for _, reply := range c.DoMulti(ctx, requests...) {
			err = cmp.Or(err, reply.Error())
		}
		return err
	}
	return adapter.Target{Do: do, Release: func() { c.Close() }}, err
}

// openEtcd connects with etcd's own client. Its reads are linearizable by default.
func openEtcd(addrs []string) (workload.Target, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: addrs})
	do := func(ctx context.Context, ops []workload.Op) error {
		if ops[0].Kind == workload.Read { // no row reads batches from etcd
			reply, err := c.Get(ctx, string(ops[0].Key))
			if err == nil && reply.Count != 1 {
				return errors.New("a key is missing")
			}
			return err
		}
		var puts []clientv3.Op
		for _, op := range ops {
			puts = append(puts, clientv3.OpPut(string(op.Key), string(op.Value)))
		}
		request := puts[0]
		if len(puts) > 1 {
			request = clientv3.OpTxn(nil, puts, nil)
		}
		_, err := c.Do(ctx, request)
		return err
	}
	return adapter.Target{Do: do, Release: func() { c.Close() }}, err
}
