//go:build integration || long

package embedded

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests Pub/Sub across the servers of a cluster. A node has a client port (Addr) and a
// port for Redis Cluster clients (RedisClusterAddr). A router is a separate proxy that stores no
// data.
//
// Two fixtures run a cluster on a simulated clock and network. withPool starts three nodes and two
// routers, which p.addrs lists in that order and p.dialAll connects to. onMachines provides three
// nodes, started by m.form, whose network links the test can cut.
//
// Want and WantWords take the expected reply first and the command second. WantWords, WantMessages
// and Until compare replies as space-separated words, such as "message news x".

// A message must reach the subscribers on every node, regardless of the node and port through which
// it is published.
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
			// Odd entries are client ports, which subscribe with a pattern that matches "news".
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
		// Each publisher in turn sends ten messages, which every subscriber must receive in order.
		for port, publish := range publishers {
			for i := range 10 {
				message := fmt.Sprintf("%s %d", port, i)
				if n, err := publish(message); err != nil || n != int64(len(subscribers)) {
					t.Fatalf("publishing %s = %d, %v; want %d subscribers", message, n, err, len(subscribers))
				}
			}
			for i, messages := range subscribers {
				for n := range 10 {
					select {
					case got := <-messages:
						if want := fmt.Sprintf("%s %d", port, n); got.Payload != want || got.Channel != "news" {
							t.Fatalf("subscriber %d received %q on channel %s, want %q on news",
								i, got.Payload, got.Channel, want)
						}
					case <-ctx.Done():
						t.Fatalf("subscriber %d received only %d of the 10 messages from %s", i, n, port)
					}
				}
			}
		}
	})
}

// publishForms are format strings for the different ways to publish: directly, from a script, or in
// a transaction. Their arguments are the command, the channel and the message. The keys "a" and "b"
// are in different partitions.
var publishForms = []string{
	"%s %s %s",
	`EVAL "return redis.call(unpack(ARGV))" 0 %s %s %s`,
	`EVAL "redis.call('INCR', KEYS[1]) return redis.call(unpack(ARGV))" 1 a %s %s %s`,
	`EVAL "redis.call('MSET', KEYS[1], 1, KEYS[2], 1) return redis.call(unpack(ARGV))" 2 a b %s %s %s`,
	"MULTI; INCR b; %s %s %s; EXEC",
	"MULTI; INCR a; INCR b; %s %s %s; EXEC",
}

// publishBy publishes using one of publishForms, and returns the number of subscribers reached.
func publishBy(c *resptest.Client, form int, args ...any) (count int, err error) {
	lines := strings.Split(fmt.Sprintf(publishForms[form%len(publishForms)], args...), "; ")
	replies := c.DoAll(lines...)
	words := resptest.Strings(replies)
	if len(words) == 0 {
		return 0, fmt.Errorf("unexpected reply %q", replies)
	}
	// In every form, the count is the last value in the replies.
	return strconv.Atoi(words[len(words)-1])
}

// As soon as a subscribe or unsubscribe command is confirmed, the next PUBLISH must reflect it. The
// test tries every kind of subscription, every form of publishing, and every pair of servers.
func TestPublish_CountsAndReachesASubscriberOfAnyServerImmediately(t *testing.T) {
	withPool(t, func(p *pool) {
		publishers := p.dialAll()
		// Each row holds the prefix of the subscribe command ("p" for PSUBSCRIBE), the channel or
		// pattern, the command that publishes, and the start of the message that the subscriber
		// receives.
		for _, test := range []struct{ prefix, name, publish, push string }{
			{"", "news", "PUBLISH", "message news"},
			{"p", "n*", "PUBLISH", "pmessage n* news"},
			{"s", "news", "SPUBLISH", "smessage news"},
		} {
			for at, subscriber := range p.dialAll() {
				for form := range publishForms {
					for from, publisher := range publishers {
						// count is both the number of subscriptions in the confirmation and the
						// number of subscribers that the next message must reach.
						for _, step := range []struct {
							command string
							count   int
						}{{test.prefix + "subscribe", 1}, {test.prefix + "unsubscribe", 0}} {
							subscriber.Send(step.command, test.name)
							subscriber.WantMessages(fmt.Sprint(step.command, " ", test.name, " ", step.count))
							if count, err := publishBy(publisher, form, test.publish, "news", "x"); count != step.count || err != nil {
								p.t.Fatalf("after %s at server %d, %q at server %d returned %d, %v, want %d",
									step.command, at, publishForms[form], from, count, err, step.count)
							}
							subscriber.WantMessages(slices.Repeat([]string{test.push + " x"}, step.count)...)
						}
					}
				}
			}
		}
	})
}

func TestSubscribe_ChecksChannelPermissionsAtNodesAndRouters(t *testing.T) {
	withPool(t, func(p *pool) {
		admin := dialRESP3(p.t, p.addrs[0])
		for _, addr := range p.addrs {
			admin.WantWords("OK", "ACL SETUSER shop on >secret +@all resetchannels &shop:*")
			c := resptest.Dial(p.t, addr)
			soon(p.t, "OK", func() string { return c.Words("AUTH shop secret") })
			for _, command := range []string{"subscribe", "psubscribe", "ssubscribe"} {
				c.Want("-NOPERM...", command, "other")
				c.Want([]any{command, "shop:*", resptest.AnyInt}, command, "shop:*")
			}
			admin.WantWords("1", "PUBLISH shop:news x")
			c.WantMessages("pmessage shop:* shop:news x")
			// Revoking the channel permission must disconnect the subscriber.
			admin.WantWords("OK", "ACL SETUSER shop resetchannels")
			c.WantClosed()
			soon(p.t, "0", func() string { return admin.Words("PUBLISH shop:news x") })
		}
	})
}

// No subscriber may miss a message while leadership is transferred, a partition (a shard of the
// keys) is split in two, or the nodes are restarted one at a time.
func TestSubscriber_MissesNothingDuringGracefulEvents(t *testing.T) {
	withPool(t, func(p *pool) {
		t := p.t
		db := inprocess.Open(t, client.Options{Addresses: p.Addrs()})
		subscribers := map[int]*resptest.Client{}
		// during runs event while every server has a publisher and a subscriber, except for the
		// server with the index stopped (-1 for none). Each subscriber must receive every
		// acknowledged message, in the order in which it was published.
		during := func(name string, stopped int, event func()) {
			var done atomic.Bool
			var publishers sync.WaitGroup
			defer publishers.Wait()
			defer done.Store(true)
			acknowledged := make([][]int, len(p.addrs))
			delete(subscribers, stopped)
			for i, addr := range p.addrs {
				if i != stopped && subscribers[i] == nil {
					subscribers[i] = resptest.Dial(t, addr)
					subscribers[i].Want([]any{"subscribe", "news", 1}, "SUBSCRIBE news")
				}
			}
			for i := range subscribers {
				c := resptest.Dial(t, p.addrs[i])
				publishers.Go(func() {
					// Use every form at least once, even if the event is brief.
					for n := 0; !done.Load() || n < len(publishForms); n++ {
						if _, err := publishBy(c, n, "PUBLISH", "news", fmt.Sprint(i, ":", n)); err == nil {
							acknowledged[i] = append(acknowledged[i], n)
						}
						time.Sleep(100 * time.Millisecond) // simulated time
					}
				})
			}
			event()
			done.Store(true)
			publishers.Wait()
			t.Log("checking the messages during", name)
			// Publish an end marker through each server. It is delivered after that server's other
			// messages.
			for i := range subscribers {
				resptest.Dial(t, p.addrs[i]).Want(resptest.AnyInt, "PUBLISH news", fmt.Sprint("end:", i))
			}
			for at, c := range subscribers {
				var pushes []string
				for i := range subscribers {
					if end := fmt.Sprint("message news end:", i); !slices.Contains(pushes, end) {
						pushes = append(pushes, c.Until(end)...)
					}
				}
				for i := range subscribers {
					var got []int
					for _, push := range pushes {
						var from, n int
						_, err := fmt.Sscanf(push, "message news %d:%d", &from, &n)
						if err == nil && from == i && slices.Contains(acknowledged[i], n) {
							got = append(got, n)
						}
					}
					if len(got) == 0 || !slices.Equal(got, acknowledged[i]) {
						t.Fatalf("%s: server %d delivered %v from server %d, want %v", name, at, got, i, acknowledged[i])
					}
				}
			}
		}
		during("leader transfers", -1, func() {
			moveLeaders(t, p.DevCluster, func(leader int) int { return (leader + 1) % poolNodes })
		})
		during("a split", -1, func() {
			suite.EventuallySucceeds(t, func() error {
				_, err := db.Admin(t.Context(), []byte(`{"op":"split","partition":0}`))
				return err
			})
			awaitPartitions(t, db, 4)
		})
		for i := range poolNodes {
			during(fmt.Sprint("a restart of node ", i), i, func() { restartNode(t, p.DevCluster, i) })
		}
	})
}

// A node that is isolated from the cluster misses messages, so it must disconnect its subscribers
// and reject PUBLISH. The subscribers of the other servers must be unaffected.
func TestPublish_IsolatedNodeRejectsItAndClosesOnlyItsOwnSubscribers(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		var subscribers []*resptest.Client
		for _, addr := range []string{addrOf(0), addrOf(1), addrOf(2), routerAddr} {
			c := resptest.Dial(t, addr)
			c.Want([]any{"subscribe", "news", 1}, "SUBSCRIBE news")
			subscribers = append(subscribers, c)
		}
		setLinks := func(path simnet.Path) {
			m.setLinksOf(hostOf(0), path, path)
			m.setLink(hostOf(0), routerHost, path)
		}
		wantDelivery := func(from, message string) {
			suite.Eventually(t, "PUBLISH succeeds at "+from, func() bool {
				return resptest.Match(resptest.Dial(t, from).Do("PUBLISH news", message), resptest.AnyInt)
			})
			for _, c := range subscribers[1:] {
				c.Until("message news " + message)
			}
		}

		// Isolate node 0, whose subscriber then misses a message and must be disconnected.
		setLinks(simnet.Path{Cut: true})
		wantDelivery(addrOf(1), "missed")
		published := time.Now()
		subscribers[0].WantClosed()
		if took := time.Since(published); took > 6*time.Second {
			t.Errorf("the isolated node closed its subscriber %v after the message, want about five seconds", took)
		}
		for form := range publishForms {
			if count, err := publishBy(resptest.Dial(t, addrOf(0)), form, "PUBLISH", "news", "isolated"); err == nil {
				t.Errorf("%q at the isolated node returned %d, want an error", publishForms[form], count)
			}
		}
		const problem = "node db1 cannot serve pub/sub"
		if line := m.health(0); !strings.Contains(line, problem) || !m.nodes[0].Facts().Server.PubSubFailing {
			t.Errorf("the status is %q, want the problem %q and its metric", line, problem)
		}
		// The other servers continue to deliver messages, and node 0 can publish again once its
		// links are restored.
		wantDelivery(routerAddr, "meanwhile")
		healthtest.Incident(t, health.PubSubFailing, problem, m.ownFindings(0), func() { setLinks(workingLink) })
		wantDelivery(addrOf(0), "healed")
		m.wantProblem("")
	})
}

// The subscriber always has several scripts in flight, each of which publishes a message. Every message
// must follow the reply to its own script, but must not wait for the scripts that were sent later.
func TestSubscriber_ReceivesMessagesWhileItKeepsSendingScripts(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		c := dialRESP3(t, routerAddr)
		c.Do("SUBSCRIBE news")
		const script = `EVAL "local n = redis.call('INCR', KEYS[1]) redis.call('PUBLISH', 'news', n) return n" 1 n`
		for range 100 {
			c.Send(script)
			time.Sleep(time.Millisecond / 2)
		}
		for replies, messages := 0, 0; replies < 100; {
			if strings.Contains(c.ReceiveN(1)[0], "message") {
				messages++
			} else {
				replies++
			}
			if messages > replies || messages < replies-50 {
				t.Fatalf("received %d messages after %d replies, want at most 50 fewer", messages, replies)
			}
		}
	})
}

// Concurrent transactions and scripts each append an ID to a list and publish the same ID. The
// subscriber must receive the IDs in the order of the list. This test uses the real network rather
// than a simulated one, because event loops need real sockets.
func TestPublish_FollowsTheOrderOfWritesOnSeveralEventLoops(t *testing.T) {
	addr := vegadbtest.Start(t, inprocess.StandaloneIfAlone(1), func(c *vegadb.Config) { c.IOThreads = 4 }).Addr()
	subscriber := resptest.Dial(t, addr, "SUBSCRIBE news")
	const publishers, rounds = 8, 500
	var all sync.WaitGroup
	for i := range publishers {
		c := resptest.Dial(t, addr)
		all.Go(func() {
			for n := range rounds {
				id := fmt.Sprint(i, ":", n)
				c.DoAll("MULTI", "RPUSH writes t"+id, "PUBLISH news t"+id, "EXEC",
					`EVAL "redis.call('RPUSH', KEYS[1], ARGV[1]) redis.call('PUBLISH', 'news', ARGV[1])" 1 writes s`+id)
			}
		})
	}
	all.Wait()
	writes := resptest.Strings(resptest.Dial(t, addr).Do("LRANGE writes 0 -1"))
	if len(writes) != 2*publishers*rounds {
		t.Fatalf("the list has %d writes, want %d", len(writes), 2*publishers*rounds)
	}
	for _, write := range writes {
		subscriber.WantNext([]any{"message", "news", write})
	}
}

func TestSubscribe_KeepsItsPlaceInAPipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
			c := dialRESP3(t, addr)
			c.SendAll("SUBSCRIBE a", "PUBLISH a x", "UNSUBSCRIBE a", "MULTI", "SUBSCRIBE b", "SET k v", "EXEC", "PING")
			// Expect one reply for each of the eight commands, plus the published message.
			got := strings.Join(c.ReceiveN(9), "")
			inOrder := regexp.MustCompile(`(?s)\nmessage.*\nunsubscribe.*\nsubscribe.*\+OK.*\+PONG`)
			if !inOrder.MatchString(got) {
				t.Errorf("at %s: got %q, want the message before the unsubscribe "+
					"confirmation, and PONG last", addr, got)
			}
		}
	})
}
