package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file defines the benchmark in which only the leader's disk becomes slow. A VegaDB leader hands
// over if its disk stays much slower than the others (see "A sick node" in docs/cluster.md), so the
// benchmark reports the latency both before and after that can happen.

// slowDiskSeconds is how long the disk has been slow when the second latency is measured.
const slowDiskSeconds = 20

// slowDiskRow returns a row with one delay that is too short to cause a handover, and one that is
// long enough. A test without a delay shows the overhead of strace.
func slowDiskRow(name string, u setup) row {
	// The servers must be fresh, because a node that has handed over avoids leading for a while.
	r := row{name: name, setup: u, fresh: true, withEtcd: true, onlyRedis: true, roundTime: 24 * time.Second}
	r.tests = []test{{desc: threeNodes + "healthy disks, one writer", load: slowLeader(0)}}
	for _, ms := range []int{10, 300} {
		desc := fmt.Sprintf("%sleader's syncs %d ms slower, one writer", threeNodes, ms)
		r.tests = append(r.tests, test{desc: desc, load: slowLeader(time.Duration(ms) * time.Millisecond)})
	}
	return r
}

// slowLeader returns a load that delays each of the leader's syncs, while one client writes through a
// follower, or to Redis's primary.
func slowLeader(delay time.Duration) load {
	return func(ctx context.Context, b *bench, s *side) (round, error) {
		if err := s.findLeader(ctx); err != nil {
			return nil, err
		}
		target, err := s.connect(atFollower)
		if err != nil {
			return nil, err
		}
		s.closers = append(s.closers, target)
		cfg := records(1000, valueBytes)
		cfg.Mix.Shares[workload.Update] = 1
		cfg.Callers = 1
		// write writes for each of the durations in turn, and returns their latencies.
		write := func(durations ...time.Duration) (all []workload.Latency, err error) {
			for _, cfg.Duration = range durations {
				run, err := runWorkload(ctx, target, cfg)
				if err != nil {
					return nil, err
				}
				all = append(all, run.All)
			}
			return all, nil
		}
		_, err = write(b.roundTime) // warm up while all disks are healthy
		return func() ([]sample, error) {
			stop, err := b.delaySyncs(ctx, s.leader, delay)
			if err != nil {
				return nil, err
			}
			// A period must be longer than a slow write, or it would have no latency.
			period := max(b.roundTime, 4*delay)
			periods := []time.Duration{period}
			if delay > 0 {
				between := time.Duration(b.scaled(slowDiskSeconds))*time.Second - period
				periods = append(periods, max(between, period), period)
			}
			all, err := write(periods...)
			if err := errors.Join(err, stop()); err != nil {
				return nil, err
			}
			if delay == 0 {
				return []sample{{medianLatency, all[0].P50 / 1000}}, nil
			}
			return []sample{
				{earlyLatency, all[0].P50 / 1000},
				{lateLatency, all[2].P50 / 1000},
				{maxLatency, max(all[0].Max, all[1].Max, all[2].Max) / 1000},
			}, nil
		}, err
	}
}

// delaySyncs attaches strace to a running server. It can therefore pick the server that has won the
// election, but it also adds a little time to every other system call. stop detaches strace, and
// returns an error if no sync was delayed.
func (b *bench) delaySyncs(
	ctx context.Context, server clustertest.Process, delay time.Duration,
) (stop func() error, err error) {
	trace, err := os.CreateTemp(b.dir, "strace-")
	if err != nil {
		return nil, err
	}
	// strace reports a sync as delayed only if the delay is positive.
	command := fmt.Sprint("strace -f -e signal=none -e trace=fsync,fdatasync ",
		"-e inject=fsync,fdatasync:delay_enter=", max(delay.Microseconds(), 1), " -p ", server.Pid())
	tracer, err := clustertest.StartProgram(strings.Fields(command), nil, trace)
	if err != nil {
		return nil, errors.Join(err, trace.Close(), os.Remove(trace.Name()))
	}
	printed := func(text string) error {
		out, err := os.ReadFile(trace.Name())
		if err == nil && !strings.Contains(string(out), text) {
			return fmt.Errorf("the output of %q does not contain %q: %.500s", command, text, out)
		}
		return err
	}
	stop = func() error {
		// strace exits with the signal's status, so only its output shows whether it worked.
		_ = tracer.Signal(syscall.SIGINT)
		_ = tracer.Wait()
		return errors.Join(printed("(DELAYED)"), trace.Close(), os.Remove(trace.Name()))
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := clustertest.Poll(ctx, func() error { return printed(" attached") }); err != nil {
		return nil, errors.Join(err, stop())
	}
	return stop, nil
}
