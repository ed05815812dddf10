package golang

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

// Queue runs a producer or worker of the asynq job queue for the failover test, which kills servers
// and then compares the files "accepted" and "ran" to find lost jobs.
//
// If role is "work", Queue runs jobs and appends their IDs to "ran". Otherwise it enqueues jobs
// until the file "stop" exists, and appends the ID of each accepted job to "accepted".
func Queue(role, addr string) {
	server := asynq.RedisClientOpt{Addr: addr}
	if role == "work" {
		recordRun := lineAppender("ran")
		worker := asynq.NewServer(server, asynq.Config{
			Concurrency: 16, DelayedTaskCheckInterval: time.Second, LogLevel: asynq.FatalLevel,
			// By default, a worker sleeps for a second when its queue is empty.
			TaskCheckInterval: 20 * time.Millisecond,
			RetryDelayFunc:    func(int, error, *asynq.Task) time.Duration { return time.Second },
		})
		check(worker.Run(asynq.HandlerFunc(func(_ context.Context, t *asynq.Task) error {
			return recordRun(string(t.Payload()))
		})))
		return
	}
	recordAccepted := lineAppender("accepted")
	queue := asynq.NewClient(server)
	var producers sync.WaitGroup
	// Two producers are enough, because a worker fetches its jobs one at a time.
	for p := range 2 {
		producers.Go(func() {
			for i := 0; !exists("stop"); i++ {
				id := fmt.Sprintf("%d-%d", p, i)
				for {
					_, err := queue.Enqueue(asynq.NewTask("job", []byte(id)),
						asynq.TaskID(id), asynq.MaxRetry(1000), asynq.Retention(time.Hour))
					// A conflict means that an earlier attempt succeeded.
					if err == nil || errors.Is(err, asynq.ErrTaskIDConflict) {
						break
					}
					time.Sleep(50 * time.Millisecond)
				}
				check(recordAccepted(id))
			}
		})
	}
	producers.Wait()
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// lineAppender returns a function that appends a line to a file.
func lineAppender(file string) func(line string) error {
	f := must(os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	return func(line string) error {
		_, err := f.WriteString(line + "\n")
		return err
	}
}
