package golang

import (
	"time"

	"github.com/centrifugal/centrifuge"
)

// centrifugeNodes tests Centrifuge, a real-time messaging library that shares state between its
// nodes through Redis. It publishes on one Centrifuge node, and reads the channel's history and
// presence on another. The helpers must, check and equal panic on failure.
func centrifugeNodes(addr string) {
	open := func() (*centrifuge.Node, *centrifuge.RedisPresenceManager) {
		node := must(centrifuge.New(centrifuge.Config{}))
		shards := []*centrifuge.RedisShard{
			must(centrifuge.NewRedisShard(node, centrifuge.RedisShardConfig{
				Address:   addr,
				IOTimeout: 30 * time.Second,
			})),
		}
		node.SetBroker(must(centrifuge.NewRedisBroker(node, centrifuge.RedisBrokerConfig{Shards: shards})))
		presence := must(centrifuge.NewRedisPresenceManager(node,
			centrifuge.RedisPresenceManagerConfig{Shards: shards}))
		node.SetPresenceManager(presence)
		check(node.Run())
		return node, presence
	}
	a, presence := open()
	b, _ := open()
	for _, text := range []string{"1", "2", "3"} {
		must(a.Publish("room", []byte(text), centrifuge.WithHistory(10, time.Minute)))
	}
	var history string
	for _, p := range must(b.History("room", centrifuge.WithLimit(centrifuge.NoLimit))).Publications {
		history += string(p.Data)
	}
	equal("history", history, "123")
	check(presence.AddPresence("room", "client", &centrifuge.ClientInfo{ClientID: "client", UserID: "ada"}))
	equal("presence", must(b.PresenceStats("room")).NumUsers, 1)
	check(presence.RemovePresence("room", "client", "ada"))
	equal("left", must(b.PresenceStats("room")).NumUsers, 0)
}
