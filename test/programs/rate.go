package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// This file implements --rate, which measures the throughput of a job queue library (asynq, BullMQ
// or Sidekiq). A queue consists of two child processes that use the library: a producer that
// enqueues jobs and a worker that runs them. The options o hold the command-line flags.

// printRate prints how many jobs per second the named queue enqueues and runs on the server at
// o.addr.
func printRate(ctx context.Context, o options) error {
	if o.addr == "" || len(o.names) != 1 {
		return errors.New("--rate requires --addr and exactly one queue name")
	}
	s := connect(o.addr, o.addr)
	if err := s.checkEmpty(ctx); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "vegadb-rate-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	q, err := newQueue(o, dir, o.names[0])
	if err != nil {
		return err
	}
	rate, err := q.rate(ctx, o, o.addr, func() error { return nil })
	if err != nil {
		return err
	}
	fmt.Printf("%.0f\n", rate)
	return s.client.FlushAll(ctx).Err()
}

// rate starts the queue's producer and worker, calls underLoad once they are running, and then
// measures for the duration o.rate how many jobs run per second. The worker appends one line per
// job to the file "ran".
func (q *queue) rate(ctx context.Context, o options, addr string, underLoad func() error) (float64, error) {
	for _, role := range []string{"produce", "work"} {
		cmd, err := q.start(o, addr, role)
		if err != nil {
			return 0, err
		}
		defer cmd.Wait()
		defer killGroup(cmd)
	}
	if err := wait(ctx, q.name, q.checkStarted); err != nil {
		return 0, err
	}
	if err := underLoad(); err != nil {
		return 0, err
	}
	time.Sleep(o.rate / 4) // warm-up
	before, err := os.ReadFile(filepath.Join(q.dir, "ran"))
	if err != nil {
		return 0, err
	}
	start := time.Now()
	time.Sleep(o.rate)
	after, err := os.ReadFile(filepath.Join(q.dir, "ran"))
	if err != nil {
		return 0, err
	}
	// The file only grows, so its new lines are the jobs that ran during the measurement.
	return float64(bytes.Count(after[len(before):], []byte("\n"))) / time.Since(start).Seconds(), nil
}
