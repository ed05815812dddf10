package golang

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-redisstream/pkg/redisstream"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/hibiken/asynq"
)

// asynqJobs tests the asynq job queue with an immediate, a delayed and a unique job. Like all
// programs, it reports a failure by panicking in must, check or equal.
func asynqJobs(addr string) {
	server := asynq.RedisClientOpt{Addr: addr}
	queue := asynq.NewClient(server)
	must(queue.Enqueue(asynq.NewTask("now", []byte("1"))))
	must(queue.Enqueue(asynq.NewTask("later", []byte("2")), asynq.ProcessIn(time.Second)))
	must(queue.Enqueue(asynq.NewTask("once", nil), asynq.Unique(time.Minute), asynq.Retention(time.Minute)))
	_, err := queue.Enqueue(asynq.NewTask("once", nil), asynq.Unique(time.Minute))
	equal("duplicate rejected", errors.Is(err, asynq.ErrDuplicateTask), true)

	worker := asynq.NewServer(server, asynq.Config{
		Concurrency:              4,
		DelayedTaskCheckInterval: time.Second,
		LogLevel:                 asynq.ErrorLevel,
	})
	done := make(chan string, 10)
	check(worker.Start(asynq.HandlerFunc(func(_ context.Context, t *asynq.Task) error {
		done <- t.Type() + string(t.Payload())
		return nil
	})))
	jobs := []string{<-done, <-done, <-done}
	slices.Sort(jobs)
	equal("jobs", jobs, []string{"later2", "now1", "once"})
	worker.Shutdown() // waits until the results are stored
	info := must(asynq.NewInspector(server).GetQueueInfo("default"))
	// All three jobs were processed. Only "once" is still in the queue, because it has a retention
	// period.
	equal("statistics", []int{info.Processed, info.Failed, info.Completed, info.Size}, []int{3, 0, 1, 1})
}

// watermillStream sends two messages through a Redis stream with Watermill, and waits until the
// consumer group has acknowledged both.
func watermillStream(addr string) {
	client := newGoRedis(addr)
	log := watermill.NopLogger{}
	subscriber := must(redisstream.NewSubscriber(redisstream.SubscriberConfig{
		Client:        newGoRedis(addr),
		ConsumerGroup: "g",
	}, log))
	messages := must(subscriber.Subscribe(ctx, "topic"))
	publisher := must(redisstream.NewPublisher(redisstream.PublisherConfig{
		Client:  client,
		Maxlens: map[string]int64{"topic": 1000},
	}, log))
	for _, text := range []string{"one", "two"} {
		check(publisher.Publish("topic", message.NewMessage(watermill.NewUUID(), []byte(text))))
		m := <-messages
		equal("receive", string(m.Payload), text)
		m.Ack()
	}
	for must(client.XPending(ctx, "topic", "g").Result()).Count > 0 {
		time.Sleep(time.Millisecond)
	}
	equal("length", must(client.XLen(ctx, "topic").Result()), int64(2))
}
