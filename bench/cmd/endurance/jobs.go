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

// runJobs runs a producer and a worker of asynq. It returns an error if an accepted job never runs.
func (r *run) runJobs(ctx context.Context) error {
	var waiting sync.Map // the ids of the jobs that have not run yet
	worker := asynq.NewServerFromRedisClient(r.redis, asynq.Config{
		Concurrency: 4, DelayedTaskCheckInterval: time.Second, LogLevel: asynq.FatalLevel,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second },
	})
	err := worker.Start(asynq.HandlerFunc(func(ctx context.Context, job *asynq.Task) error {
		id := string(job.Payload())
		if _, first := waiting.LoadAndDelete(id); first {
			r.counts.add("jobs", 1)
		} else {
			r.counts.add("repeated jobs", 1)
		}
		// If expiry did not free these results, the memory for data would grow.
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
		delay := time.Duration(i%3) * 10 * time.Second // so every fault finds jobs in the queue
		job := asynq.NewTask("job", []byte(id), asynq.TaskID(id), asynq.ProcessIn(delay))
		return r.retry(ctx, "enqueue", func() error {
			_, err := queue.EnqueueContext(ctx, job)
			if errors.Is(err, asynq.ErrTaskIDConflict) {
				return nil // an earlier attempt has succeeded
			}
			return err
		})
	})
	return r.retry(ctx, "the last jobs", func() error {
		var ids []any
		for id := range waiting.Range {
			ids = append(ids, id)
		}
		if len(ids) > 0 {
			return fmt.Errorf("%d have not run, such as job %v", len(ids), ids[0])
		}
		return nil
	})
}
