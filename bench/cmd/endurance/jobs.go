package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

// runJobs is the soak test's job queue workload. It runs a producer and a worker from asynq, a
// Redis-based job queue library, against the cluster while faults are injected. The producer
// records each job's ID before it enqueues the job, and the worker removes the ID when the job
// runs. An ID that remains at the end therefore belongs to a lost job, and runJobs returns an
// error.
func (r *run) runJobs(ctx context.Context) error {
	var waiting sync.Map // IDs of the jobs that have not run yet
	worker := asynq.NewServerFromRedisClient(r.redis, asynq.Config{
		Concurrency: 4, DelayedTaskCheckInterval: time.Second, LogLevel: asynq.FatalLevel,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second },
	})
	err := worker.Start(asynq.HandlerFunc(func(ctx context.Context, job *asynq.Task) error {
		id := string(job.Payload())
		// asynq delivers each job at least once, so a duplicate is counted but is not a failure.
		if _, first := waiting.LoadAndDelete(id); first {
			r.counts.add("jobs", 1)
		} else {
			r.counts.add("duplicate jobs", 1)
		}
		// Store a result with a TTL. If expiry failed to free it, memory usage would grow and the
		// run would fail. The result is random, so that compression cannot hide such a leak.
		result := make([]byte, 1000)
		rand.Read(result)
		return r.redis.Set(ctx, "result:"+id, result, 30*time.Second).Err()
	}))
	if err != nil {
		return err
	}
	defer worker.Shutdown()

	queue := asynq.NewClientFromRedisClient(r.redis)
	// Enqueue one job per interval until the test's time is up. r.retry repeats a failed call for
	// up to five minutes, and the job ID keeps such a retry from enqueuing a second copy while the
	// first is still queued.
	r.repeat(ctx, r.interval(), func(i int) error {
		id := strconv.Itoa(i)
		waiting.Store(id, true)
		delay := time.Duration(i%3) * 10 * time.Second // ensures that jobs are queued during every fault
		job := asynq.NewTask("job", []byte(id), asynq.TaskID(id), asynq.ProcessIn(delay))
		return r.retry(ctx, "enqueue", func() error {
			_, err := queue.EnqueueContext(ctx, job)
			if errors.Is(err, asynq.ErrTaskIDConflict) {
				return nil // an earlier attempt succeeded
			}
			return err
		})
	})
	// The worker is still running, so give it time to finish the delayed jobs.
	return r.retry(ctx, "waiting for the remaining jobs", func() error {
		var ids []any
		for id := range waiting.Range {
			ids = append(ids, id)
		}
		if len(ids) > 0 {
			return fmt.Errorf("%d jobs have not run, including job %v", len(ids), ids[0])
		}
		return nil
	})
}

// awaitJob is the probe for the job queue. It waits until the worker runs another job.
func (r *run) awaitJob(ctx context.Context, _ int64) error {
	before := r.counts.get("jobs")
	return persist(ctx, func() error {
		if r.counts.get("jobs") == before {
			return errors.New("no job has run")
		}
		return nil
	})
}
