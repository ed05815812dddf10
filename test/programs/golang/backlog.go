package golang

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
)

// Backlog is like Run, but exercises asynq's bulk operations on the given number of tasks. Each
// operation runs as a single Lua script.
func Backlog(tasks, addr string) { report(func() { asynqBacklog(must(strconv.Atoi(tasks)), addr) }) }

// asynqBacklog schedules tasks an hour ahead, makes them all runnable in one operation, and deletes
// the pending ones in another while a slow worker is running. Every task must be either processed
// or deleted. It panics if a check fails.
func asynqBacklog(tasks int, addr string) {
	const producers = 100
	server := asynq.RedisClientOpt{Addr: addr, PoolSize: producers, ReadTimeout: 2 * time.Minute}
	queue := asynq.NewClient(server)
	task := asynq.NewTask("mail", make([]byte, 1500))
	var wg sync.WaitGroup
	for first := range producers {
		wg.Go(func() {
			for i := first; i < tasks; i += producers {
				must(queue.Enqueue(task, asynq.ProcessIn(time.Hour)))
			}
		})
	}
	wg.Wait()

	var ran atomic.Int64
	worker := asynq.NewServer(server, asynq.Config{Concurrency: 2, LogLevel: asynq.ErrorLevel})
	check(worker.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		ran.Add(1)
		time.Sleep(50 * time.Millisecond)
		return nil
	})))
	awaitTasks := func(n int) {
		for ran.Load() < int64(n) {
			time.Sleep(10 * time.Millisecond)
		}
	}
	inspector := asynq.NewInspector(server)
	equal("run all", must(inspector.RunAllScheduledTasks("default")), tasks)
	awaitTasks(1)
	deleted := must(inspector.DeleteAllPendingTasks("default"))
	// The worker runs at most 40 tasks per second, so most tasks must still have been pending.
	equal("delete all", deleted > tasks/2, true)
	// Check that the queue still works. This task is the "+ 1" in the counts below.
	must(queue.Enqueue(task))
	awaitTasks(tasks - deleted + 1)
	worker.Shutdown()
	info := must(inspector.GetQueueInfo("default"))
	equal("statistics", []int{info.Processed, info.Failed, info.Size}, []int{tasks - deleted + 1, 0, 0})
}
