package golang

import (
	"context"
	"fmt"
	"log"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// SentinelWriter is a client for the Sentinel failover test. It finds the master through the given
// sentinels and pushes consecutive numbers to a list until the process is killed. It prints "ok N"
// for each acknowledged write, so that the test can detect lost writes. library is "go-redis" or
// "rueidis", and the client options are the ones that the docs recommend.
func SentinelWriter(library, list string, sentinels []string) {
	ctx := context.Background()
	var push func(number string) error
	if library == "go-redis" {
		c := redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: sentinels,
			ReadTimeout: 3 * time.Second, DialTimeout: 15 * time.Second,
		})
		push = func(number string) error { return c.RPush(ctx, list, number).Err() }
	} else {
		c, err := rueidis.NewClient(rueidis.ClientOption{
			InitAddress: sentinels,
			Sentinel: rueidis.SentinelOption{
				MasterSet: "mymaster", Dialer: net.Dialer{Timeout: 3 * time.Second, KeepAlive: time.Second},
			},
		})
		if err != nil {
			log.Fatal(err)
		}
		push = func(number string) error { return c.Do(ctx, c.B().Rpush().Key(list).Element(number).Build()).Error() }
	}
	var last atomic.Int64
	write := func() {
		for ; ; time.Sleep(10 * time.Millisecond) {
			number := strconv.FormatInt(last.Add(1), 10)
			if err := push(number); err != nil {
				fmt.Println("write failed:", err)
			} else {
				fmt.Println("ok", number)
			}
		}
	}
	// Use several writers, so that a write is usually in flight.
	for range 3 {
		go write()
	}
	write()
}
