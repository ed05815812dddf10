package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

// runJobs runs an asynq producer and worker until the run ends. It returns an error if a job was
// accepted but never executed.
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
		// run would fail.
		return r.redis.Set(ctx, "result:"+id, make([]byte, 1000), 30*time.Second).Err()
	}))
	if err != nil {
		return err
	}
	defer worker.Shutdown()

	queue := asynq.NewClientFromRedisClient(r.redis)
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
