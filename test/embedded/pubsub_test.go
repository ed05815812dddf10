//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// A message reaches the subscribers of all nodes, whichever node and port it was published at.
func TestPublish_MessagesReachSubscribersOfAllNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		cluster := vegadbtest.StartCluster(t, 3)
		dial := func(addr string) *redis.Client {
			return openRedis(t, &redis.Options{Addr: addr})
		}
		var ports []string
		for _, node := range cluster.Nodes() {
			ports = append(ports, node.RedisClusterAddr(), node.Addr())
		}
		var subscribers []<-chan *redis.Message
		for i, port := range ports {
			subscribe := dial(port).Subscribe
			channel := "news"
			if i%2 == 1 {
				subscribe = dial(port).PSubscribe
				channel = "n?ws"
			}
			sub := subscribe(ctx, channel)
			defer sub.Close()
			if _, err := sub.Receive(ctx); err != nil {
				t.Fatalf("subscribing at %s failed: %v", port, err)
			}
			subscribers = append(subscribers, sub.Channel())
		}
		publishers := map[string]func(message string) (int64, error){}
		for _, port := range ports {
			c := dial(port)
			publishers[port] = func(message string) (int64, error) { return c.Publish(ctx, "news", message).Result() }
		}
		native := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		publishers["Go client"] = func(message string) (int64, error) { return native.Publish(ctx, "news", []byte(message)) }
		for port, publish := range publishers {
			for i := range 10 {
				message := fmt.Sprintf("%s %d", port, i)
				if n, err := publish(message); err != nil || n != int64(len(subscribers)) {
					t.Fatalf("%s: %d subscribers, %v", message, n, err)
				}
			}
			for i, messages := range subscribers {
				for n := range 10 {
					select {
					case got := <-messages:
						if want := fmt.Sprintf("%s %d", port, n); got.Payload != want || got.Channel != "news" {
							t.Fatalf("subscriber %d: got %q in %s, want %q", i, got.Payload, got.Channel, want)
						}
					case <-ctx.Done():
						t.Fatalf("subscriber %d has got only %d messages of %s", i, n, port)
					}
				}
			}
		}
	})
}
