package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/prakashpandey/vegadb/bench/internal/adapter"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file defines the job queue benchmarks. The first uses a minimal queue written in Lua, and
// the second runs BullMQ as a subprocess.

// These Lua scripts implement a simple job queue. KEYS[1] is the prefix of the queue's keys.
const (
	addJob = `local id = redis.call('INCR', KEYS[1] .. 'id')
redis.call('HSET', KEYS[1] .. id, 'data', cjson.encode({user = id, template = 'welcome'}), 'state', 'waiting')
redis.call('LPUSH', KEYS[1] .. 'wait', id)
return id`
	takeJob = `local id = redis.call('RPOPLPUSH', KEYS[1] .. 'wait', KEYS[1] .. 'active')
if not id then return 0 end
redis.call('HSET', KEYS[1] .. id, 'state', 'active')
redis.call('ZADD', KEYS[1] .. 'leases', id, id)
return tonumber(id)`
	finishJob = `redis.call('ZREM', KEYS[1] .. 'leases', ARGV[1])
redis.call('DEL', KEYS[1] .. ARGV[1])
redis.call('XADD', KEYS[1] .. 'events', 'MAXLEN', '~', 1000, '*', 'completed', ARGV[1])
return redis.call('LREM', KEYS[1] .. 'active', -1, ARGV[1])`
)

// The number of producers and workers in the queue benchmark. The workers finish each job
// immediately.
const producers, workers = 4, 16

// queue is a load that runs the job queue implemented by the three scripts above. It fails if a job
// is lost or duplicated.
type queue struct {
	port port
	// shared is true if the producers share one connection and the workers share another, as in
	// BullMQ. Otherwise, each caller has its own connection.
	shared bool
}

func (q queue) load(ctx context.Context, b *bench, s *side) (round, error) {
	for _, script := range []string{addJob, takeJob, finishJob} {
		if _, err := s.do(ctx, "SCRIPT", "LOAD", script); err != nil {
			return nil, err
		}
	}
	// queueTarget ignores the generated keys and values, so one empty record is enough.
	cfg := records(1, 0)
	cfg.Callers = producers + workers
	cfg.Duration = b.roundTime
	return s.withCPU(func() (int64, float64, error) {
		target := &queueTarget{queue: q, addr: s.addrs[q.port], prefix: fmt.Sprintf("{q}%d:", time.Now().UnixNano())}
		defer target.Close()
		run, err := runWorkload(ctx, target, cfg)
		if err != nil {
			return 0, 0, err
		}
		jobs := len(target.finished)
		return int64(jobs), float64(jobs) / run.Seconds, target.checkJobs(ctx)
	}), nil
}

// queueTarget is the workload.Target for one round of the queue benchmark. The first callers to
// connect become producers, and the rest become workers.
type queueTarget struct {
	queue
	addr, prefix string
	callers      int
	clients      []rueidis.Client

	mu              sync.Mutex
	added, finished []int64 // guarded by mu
}

// Conn returns the connection for the next caller. Each call on a producer's connection adds a job.
// Each call on a worker's connection takes a job, if there is one, and finishes it.
func (q *queueTarget) Conn(context.Context) (workload.Conn, error) {
	// With shared connections, only the first producer and the first worker open one. The other
	// callers reuse the most recent connection.
	if !q.shared || q.callers == 0 || q.callers == producers {
		c, err := rueidis.NewClient(rueidis.ClientOption{
			InitAddress: []string{q.addr}, DisableCache: true, ForceSingleClient: true, PipelineMultiplex: -1,
		})
		if err != nil {
			return nil, err
		}
		q.clients = append(q.clients, c)
	}
	c := q.clients[len(q.clients)-1]
	caller := func(text string) func(job int64) (int64, error) {
		script := rueidis.NewLuaScript(text)
		return func(job int64) (int64, error) {
			// Use a context that cannot be canceled. Otherwise, rueidis would route each call
			// through two extra goroutines.
			return script.Exec(context.Background(), c, []string{q.prefix}, []string{fmt.Sprint(job)}).AsInt64()
		}
	}
	q.callers++
	if q.callers <= producers {
		add := caller(addJob)
		return adapter.Conn(func(context.Context, []workload.Op) error {
			job, err := add(0)
			q.record(&q.added, job)
			return err
		}), nil
	}
	take := caller(takeJob)
	finish := caller(finishJob)
	return adapter.Conn(func(context.Context, []workload.Op) error {
		// Only finishJob uses its argument. takeJob returns 0 if the queue is empty.
		job, err := take(0)
		if job == 0 {
			return err
		}
		removed, err := finish(job)
		// finishJob returns the number of jobs that it removed from the active list.
		if removed == 1 {
			q.record(&q.finished, job)
		}
		return err
	}), nil
}

func (q *queueTarget) record(jobs *[]int64, job int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	*jobs = append(*jobs, job)
}

// checkJobs verifies that every added job has either finished exactly once or is still waiting.
func (q *queueTarget) checkJobs(ctx context.Context) error {
	c := q.clients[0]
	waiting, err := c.Do(ctx, c.B().Lrange().Key(q.prefix+"wait").Start(0).Stop(-1).Build()).AsIntSlice()
	found := slices.Concat(q.finished, waiting)
	slices.Sort(found)
	slices.Sort(q.added)
	if err == nil && !slices.Equal(found, q.added) {
		return errors.New("a job was lost or duplicated")
	}
	return err
}

func (q *queueTarget) Close() error {
	for _, c := range q.clients {
		c.Close()
	}
	return nil
}

const programs = repository + "/test/programs"

//go:embed workers.cjs
var workersProgram string

// blockedWorkers measures the throughput of a BullMQ queue whose workers are often blocked waiting
// for jobs.
func blockedWorkers(ctx context.Context, b *bench, s *side) (round, error) {
	_, err := output(ctx, programs+"/install.sh", b.libraries)
	return func() ([]sample, error) {
		ctx, cancel := context.WithTimeout(ctx, b.roundTime+2*time.Minute)
		defer cancel()
		out, err := output(ctx, b.libraries+"/tools/bin/node", "-e", workersProgram,
			b.libraries, "redis://"+s.addrs[atLeader], fmt.Sprint(b.roundTime.Milliseconds()))
		if err != nil {
			return nil, err
		}
		perSecond, err := strconv.ParseFloat(out, 64)
		return []sample{{rate, perSecond}}, err
	}, err
}
