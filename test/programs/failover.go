package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// This file implements the --failover test, which measures whether job queue libraries lose jobs
// when servers crash. For each library, a producer enqueues jobs and a worker runs them, while
// servers are killed and restarted. A job is lost if the producer's library accepted it and it
// never ran.

// goQueue is the first argument that makes this binary run an asynq producer or worker.
const goQueue = "go-queue"

// jobTimeout is how long to wait without progress before the remaining accepted jobs count as lost.
// It must exceed the time after which a job is retried when its worker loses the connection, which
// is one minute for bullmq and two for asynq.
const jobTimeout = 150 * time.Second

// A queue is one library's producer and worker in a failover test. They list the IDs of their jobs
// in the files "accepted" and "ran" in dir.
type queue struct {
	name    string
	command []string // run with "produce" or "work" appended
	dir     string
}

// failover runs the test on each named group of servers (see groups), and prints how many jobs were
// lost. Lost jobs are an error only for the groups "router" and "spared", in which the clients'
// connections are never broken. The other groups are run for comparison.
func failover(ctx context.Context, o options) error {
	dir, err := os.MkdirTemp("", "vegadb-failover-")
	if err != nil {
		return err
	}
	if len(o.names) == 0 {
		o.names = []string{"router", "spared", "nodes", "redis", "redis-calm"}
	}
	fmt.Printf("%-32s %-8s %8s %6s %14s %6s %10s\n",
		"server", "queue", "accepted", "kills", "leader kills", "lost", "ran twice")
	var failure error
	lost := 0
	for _, name := range o.names {
		n, err := failoverOn(ctx, o, name, filepath.Join(dir, name))
		if err != nil {
			return fmt.Errorf("%s: %w (logs and job lists are in %s)", name, err, dir)
		}
		lost += n
		if (name == "router" || name == "spared") && n > 0 {
			failure = errors.New("VegaDB lost jobs")
		}
	}
	if lost > 0 {
		fmt.Println("logs and job lists are in", dir)
		return failure
	}
	return os.RemoveAll(dir)
}

// failoverOn runs the failover test on one group of servers, prints a result line for each queue,
// and returns the total number of lost jobs.
func failoverOn(ctx context.Context, o options, name, dir string) (lost int, err error) {
	start := groups[name]
	if start == nil {
		return 0, errors.New("unknown group; choose router, spared, nodes, redis or redis-calm")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return 0, err
	}
	group, err := start(ctx, o, dir)
	defer func() { err = errors.Join(err, group.stop(dir)) }()
	if err != nil {
		return 0, err
	}
	balancer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer balancer.Close()
	go balance(balancer, group.target)
	libraries := []string{"asynq", "bullmq", "sidekiq"}
	var queues []*queue
	produced := make(chan error, len(libraries))
	for _, library := range libraries {
		q, err := newQueue(o, dir, library)
		if err != nil {
			return 0, err
		}
		queues = append(queues, q)
		for _, role := range []string{"work", "produce"} {
			cmd, err := q.start(o, balancer.Addr().String(), role)
			if err != nil {
				return 0, err
			}
			defer killGroup(cmd)
			if role == "produce" {
				go func() { produced <- cmd.Wait() }()
			}
		}
	}
	for _, q := range queues {
		// Do not start killing servers until every queue has run a job.
		if err := wait(ctx, q.name, q.checkStarted); err != nil {
			return 0, err
		}
	}
	log, err := os.Create(filepath.Join(dir, "kills"))
	if err != nil {
		return 0, err
	}
	defer log.Close()
	killCtx, cancel := context.WithTimeout(ctx, o.failover)
	defer cancel()
	kills, leaderKills, err := group.killRepeatedly(killCtx, log)
	for _, q := range queues {
		// The producer exits when it sees this file.
		err = errors.Join(err, os.WriteFile(filepath.Join(q.dir, "stop"), nil, 0o600))
	}
	for range queues {
		err = errors.Join(err, <-produced)
	}
	if err != nil {
		return 0, err
	}
	if err := waitForJobs(queues); err != nil {
		return 0, err
	}
	for _, q := range queues {
		accepted, missing, twice, err := q.count()
		if err != nil {
			return 0, err
		}
		lost += missing
		fmt.Printf("%-32s %-8s %8d %6d %14d %6d %10d\n",
			group.name, q.name, accepted, kills, leaderKills, missing, twice)
	}
	return lost, nil
}

// newQueue returns the queue for the named library and creates its subdirectory in dir.
func newQueue(o options, dir, name string) (*queue, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	commands := map[string][]string{
		"asynq":   {self, goQueue},
		"bullmq":  {o.toolsDir + "/tools/bin/node", o.toolsDir + "/node/bullmq-failover.mjs"},
		"sidekiq": {o.toolsDir + "/tools/bin/ruby", o.toolsDir + "/ruby/sidekiq-failover.rb"},
	}
	q := &queue{name: name, command: commands[name], dir: filepath.Join(dir, name)}
	if q.command == nil {
		return nil, fmt.Errorf("unknown queue %q", name)
	}
	return q, os.Mkdir(q.dir, 0o700)
}

// start starts the producer or the worker.
func (q *queue) start(o options, addr, role string) (*exec.Cmd, error) {
	return startClient(o, addr, filepath.Join(q.dir, role+".log"), append(q.command, role))
}

// checkStarted returns an error until the first job has run.
func (q *queue) checkStarted() error {
	_, err := os.Stat(filepath.Join(q.dir, "ran"))
	return err
}

// waitForJobs waits until all accepted jobs have run, or until there has been no progress for
// jobTimeout.
func waitForJobs(queues []*queue) error {
	lastMissing := -1
	lastProgress := time.Now()
	for time.Since(lastProgress) < jobTimeout {
		missing := 0
		for _, q := range queues {
			_, lost, _, err := q.count()
			if err != nil {
				return err
			}
			missing += lost
		}
		if missing == 0 {
			return nil
		}
		if missing != lastMissing {
			lastMissing = missing
			lastProgress = time.Now()
		}
		time.Sleep(time.Second)
	}
	return nil
}

// count returns how many jobs were accepted, how many of those never ran, and how many jobs ran
// more than once.
func (q *queue) count() (accepted, missing, twice int, err error) {
	ran, err := os.ReadFile(filepath.Join(q.dir, "ran"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return 0, 0, 0, err
	}
	runs := map[string]int{}
	for line := range strings.Lines(string(ran)) {
		runs[line]++
		// Count a repeated job once, however often it ran.
		if runs[line] == 2 {
			twice++
		}
	}
	text, err := os.ReadFile(filepath.Join(q.dir, "accepted"))
	for line := range strings.Lines(string(text)) {
		accepted++
		if runs[line] == 0 {
			missing++
		}
	}
	return accepted, missing, twice, err
}
