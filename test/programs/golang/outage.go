package golang

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// Subscriber is a client for the outage test. It subscribes to a channel once and keeps publishing
// to it until the process is killed. It prints "ok N" for each message that it receives.
func Subscriber(channel, addr string) {
	ctx := context.Background()
	c := redis.NewClient(&redis.Options{Addr: addr})
	go func() {
		for number := 1; ; number++ {
			c.Publish(ctx, channel, number) // errors are expected during the outage
			time.Sleep(50 * time.Millisecond)
		}
	}()
	for message := range c.Subscribe(ctx, channel).Channel() {
		fmt.Println("ok", message.Payload)
	}
}
