package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// rates prints how many jobs per second asynq and bullmq enqueue and run, on VegaDB and on Redis in
// turns. A line has the queue, the server, the number and "jobs/s", with tabs between them.
func rates(ctx context.Context, o options) error {
	// The system's temporary folder may be in memory, where a sync costs nothing.
	dir, err := os.MkdirTemp(o.tools, "rate-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	theirs, err := startRedis(ctx, o, dir)
	defer theirs.stop()
	if err != nil {
		return err
	}
	ours, err := startVegaDB(ctx, o, dir)
	defer ours.stop()
	if err != nil {
		return err
	}
	if err := wait(ctx, theirs.name, func() error { return theirs.hasReplica(ctx) }); err != nil {
		return err
	}
	both := []*replicated{ours, theirs}
	for range o.rounds {
		for _, g := range both {
			addr := g.leader(ctx)
			if i := slices.IndexFunc(ours.nodes, func(n *node) bool { return n.data == addr }); i >= 0 {
				addr = ours.nodes[i].proxy
			}
			if err := ratesAt(ctx, o, g.name, addr, dir); err != nil {
				return fmt.Errorf("%s: %w", g.name, err)
			}
		}
		slices.Reverse(both)
	}
	return nil
}

// ratesAt measures each queue once.
func ratesAt(ctx context.Context, o options, server, addr, dir string) error {
	dir, err := os.MkdirTemp(dir, "queues-")
	if err != nil {
		return err
	}
	queues, err := findQueues(o, dir)
	if err != nil {
		return err
	}
	c := redis.NewClient(&redis.Options{Addr: addr})
	defer c.Close()
	for _, q := range slices.DeleteFunc(queues, func(q *queue) bool { return q.name == "sidekiq" }) {
		rate, err := q.rate(ctx, o, addr)
		if err = errors.Join(err, c.FlushAll(ctx).Err()); err != nil {
			return err
		}
		fmt.Printf("%s\t%s\t%.0f\tjobs/s\n", q.name, server, rate)
	}
	return nil
}

// rate returns how many jobs run in a second while the producer enqueues more.
func (q *queue) rate(ctx context.Context, o options, addr string) (float64, error) {
	for _, role := range []string{"produce", "work"} {
		cmd, err := q.start(o, addr, role)
		if err != nil {
			return 0, err
		}
		defer cmd.Wait()
		defer syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	if err := wait(ctx, q.name, q.works); err != nil {
		return 0, err
	}
	time.Sleep(o.rate / 2) // a worker that has found its queue empty at first sleeps for a second
	before, err := os.ReadFile(filepath.Join(q.dir, "ran"))
	if err != nil {
		return 0, err
	}
	began := time.Now()
	time.Sleep(o.rate)
	after, err := os.ReadFile(filepath.Join(q.dir, "ran"))
	if err != nil {
		return 0, err
	}
	return float64(bytes.Count(after[len(before):], []byte("\n"))) / time.Since(began).Seconds(), nil
}
