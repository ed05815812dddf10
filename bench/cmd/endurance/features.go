package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/client/recipes"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file starts the clients that stay up for the whole run, and defines a probe for each of them.
// The clients stop when their context is done.

// spreadKeys is a number of keys that is large enough to cover all partitions.
const spreadKeys = 10 * partitions

func parseRound(text string) (int64, error) { return strconv.ParseInt(text, 10, 64) }

// writeEverywhere atomically writes to all partitions.
func writeEverywhere(ctx context.Context, c *redis.Client, prefix string, value int64) error {
	var pairs []any
	for i := range spreadKeys {
		pairs = append(pairs, fmt.Sprint(prefix, ":", i), value)
	}
	return c.MSet(ctx, pairs...).Err()
}

// redisClients are the Redis clients of one server.
type redisClients struct {
	*run
	server *server
	sender *redis.Client // connects to a different server
}

// key returns a name that only these clients use.
func (c redisClients) key(name string) string { return fmt.Sprint(c.server, ":", name) }

func (c redisClients) add(feature string, prove func(ctx context.Context, round int64) error) {
	c.probes = append(c.probes, probe{feature + " on a " + c.server.kind, c.server.String(), prove})
}

func (c redisClients) start(ctx context.Context, documents int) error {
	c.addRequests(documents)
	c.startSubscriber(ctx, "SUBSCRIBE", c.server.redis.Subscribe, c.sender.Publish)
	c.startSubscriber(ctx, "SSUBSCRIBE", c.server.redis.SSubscribe, c.sender.SPublish)
	return errors.Join(c.startWorkers(ctx), c.startCache(ctx))
}

// addRequests adds the probes for requests that do not wait. Histories check their results.
func (c redisClients) addRequests(documents int) {
	db := c.server.redis
	add := func(feature string, try func(ctx context.Context, round int64) error) {
		c.add(feature, func(ctx context.Context, round int64) error {
			return persist(ctx, func() error { return try(ctx, round) })
		})
	}
	add("write to all partitions", func(ctx context.Context, round int64) error {
		return writeEverywhere(ctx, db, c.key("spread"), round)
	})
	add("script", func(ctx context.Context, _ int64) error {
		const script = `for _, key in ipairs(KEYS) do redis.call('INCR', key) end return 1`
		return db.Eval(ctx, script, []string{c.key("a"), c.key("b"), c.key("c")}).Err()
	})
	add("search", func(ctx context.Context, _ int64) error {
		reply, err := db.Do(ctx, "FT.SEARCH", "docs", "*", "LIMIT", 0, 0).Slice()
		if err == nil && reply[0] != int64(documents) {
			c.check(fmt.Errorf("a search on %s found %v of %d documents", c.server, reply[0], documents))
		}
		return err
	})
}

// startWorkers starts two workers that block without a timeout, on a list and on a stream.
func (c redisClients) startWorkers(ctx context.Context) error {
	db := c.server.redis
	list, stream := c.key("list"), c.key("stream")
	var popped, read inbox
	go popped.keepReceiving(ctx, func() (int64, error) {
		reply, err := db.BLPop(ctx, 0, list).Result()
		if err != nil {
			return 0, err
		}
		return parseRound(reply[1])
	})
	c.add("BLPOP", func(ctx context.Context, round int64) error {
		return popped.deliver(ctx, round, func() error { return c.sender.RPush(ctx, list, round).Err() })
	})

	go read.keepReceiving(ctx, func() (int64, error) {
		reply, err := db.XReadGroup(ctx, &redis.XReadGroupArgs{
			Group: "workers", Consumer: "worker", Streams: []string{stream, ">"}, Count: 1,
		}).Result()
		if err != nil {
			return 0, err
		}
		return parseRound(fmt.Sprint(reply[0].Messages[0].Values["round"]))
	})
	c.add("XREADGROUP", func(ctx context.Context, round int64) error {
		job := &redis.XAddArgs{Stream: stream, Values: []any{"round", round}}
		return read.deliver(ctx, round, func() error { return c.sender.XAdd(ctx, job).Err() })
	})
	return db.XGroupCreateMkStream(ctx, stream, "workers", "0").Err()
}

// startSubscriber starts a subscriber that never sends a PING. It subscribes again only if the
// server closes its connection.
func (c redisClients) startSubscriber(
	ctx context.Context, feature string,
	subscribe func(context.Context, ...string) *redis.PubSub,
	publish func(context.Context, string, any) *redis.IntCmd,
) {
	channel := c.key(feature)
	subscription := subscribe(ctx, channel)
	var in inbox
	go in.keepReceiving(ctx, func() (int64, error) {
		message, err := subscription.ReceiveMessage(ctx)
		if err != nil {
			return 0, err
		}
		return parseRound(message.Payload)
	})
	c.add(feature, func(ctx context.Context, round int64) error {
		return in.broadcast(ctx, round, func() error { return publish(ctx, channel, round).Err() })
	})
}

// startCache starts a client that keeps reading a key through its client-side cache. The cached
// value outlives the run, so the client sees a new value only after an invalidation or a disconnect.
func (c redisClients) startCache(ctx context.Context) error {
	db, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{c.server.addr}, ForceSingleClient: true, PipelineMultiplex: -1,
	})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, db.Close)
	key := c.key("cached")
	var in inbox
	go in.keepReceiving(ctx, func() (int64, error) {
		timeutil.Sleep(ctx, probePause)
		reply := db.DoCache(ctx, db.B().Get().Key(key).Cache(), 2*c.length)
		if reply.Error() == nil && !reply.IsCacheHit() {
			return 0, errors.New("the value was not cached")
		}
		return reply.AsInt64()
	})
	c.add("client-side cache", func(ctx context.Context, round int64) error {
		return in.deliver(ctx, round, func() error { return c.sender.Set(ctx, key, round, 0).Err() })
	})
	return nil
}

// goClients are the users of one Go client. Its waiting calls promise to outlast any outage, so an
// error from one of them is a failure.
type goClients struct {
	*run
	db   *client.Client
	name string // describes how db is connected
}

// key returns a name that only these clients use.
func (c goClients) key(name string) string { return c.name + ":" + name }

func (c goClients) add(feature string, prove func(ctx context.Context, round int64) error) {
	c.probes = append(c.probes, probe{"Go client: " + feature, c.name, prove})
}

// mustWait records a failure if a waiting call has returned an error before the end of the run. It
// returns err.
func (c goClients) mustWait(ctx context.Context, call string, err error) error {
	if err != nil && ctx.Err() == nil {
		c.check(fmt.Errorf("%s (%s) stopped waiting: %w", call, c.name, err))
	}
	return err
}

func (c goClients) start(ctx context.Context) error {
	c.startCandidate(ctx)
	return errors.Join(c.startWorkers(ctx), c.startSubscriber(ctx), c.startWatch(ctx), c.startFeed(ctx))
}

func (c goClients) startWorkers(ctx context.Context) error {
	list := c.db.List(c.key("list"))
	stream := c.db.Stream(c.key("stream"))
	group := stream.Group("workers")
	if err := group.Create(ctx, "0"); err != nil {
		return err
	}
	var popped, read inbox
	go popped.keepReceiving(ctx, func() (int64, error) {
		element, err := list.PopLeft(ctx, client.WithWait())
		if err != nil {
			return 0, c.mustWait(ctx, "PopLeft", err)
		}
		return parseRound(element)
	})
	c.add("PopLeft", func(ctx context.Context, round int64) error {
		return popped.deliver(ctx, round, func() error {
			_, err := list.PushRight(ctx, fmt.Sprint(round))
			return err
		})
	})

	go read.keepReceiving(ctx, func() (int64, error) {
		messages, err := group.Read(ctx, "worker", 1, client.WithWait())
		if err != nil {
			return 0, c.mustWait(ctx, "Group.Read", err)
		}
		return parseRound(messages[0].Fields["round"])
	})
	c.add("Group.Read", func(ctx context.Context, round int64) error {
		return read.deliver(ctx, round, func() error {
			_, err := stream.Add(ctx, map[string]string{"round": fmt.Sprint(round)})
			return err
		})
	})
	return nil
}

func (c goClients) startSubscriber(ctx context.Context) error {
	channel := c.key("channel")
	subscription, err := c.db.Subscribe(ctx, channel)
	if err != nil {
		return err
	}
	var in inbox
	go func() {
		for message, err := range subscription.Messages(ctx) {
			if c.mustWait(ctx, "Messages", err) != nil {
				return
			}
			if round, err := parseRound(string(message.Payload)); err == nil { // a gap has no payload
				in.round.Store(round)
			}
		}
	}()
	c.add("Subscribe", func(ctx context.Context, round int64) error {
		return in.broadcast(ctx, round, func() error {
			_, err := c.db.Publish(ctx, channel, fmt.Append(nil, round))
			return err
		})
	})
	return nil
}

func (c goClients) startWatch(ctx context.Context) error {
	prefix, observe := c.startCounters(ctx, "WatchPrefix")
	watcher, err := c.db.WatchPrefix(ctx, prefix)
	if err != nil {
		return err
	}
	go func() {
		for change, err := range watcher.Changes(ctx) {
			if c.mustWait(ctx, "Changes", err) == nil {
				observe(change.Key, change.Value)
			}
		}
	}()
	return nil
}

func (c goClients) startFeed(ctx context.Context) error {
	prefix, observe := c.startCounters(ctx, "Feed")
	feed, err := c.db.Feed(ctx)
	if err != nil {
		return err
	}
	go func() {
		for t, err := range feed.Transactions(ctx) {
			c.mustWait(ctx, "Transactions", err)
			for _, command := range t.Commands {
				if command.Name() == "SET" && strings.HasPrefix(command.Keys[0], prefix) {
					observe(command.Keys[0], command.Args[2])
				}
			}
		}
	}()
	return nil
}

// startCounters provides the changes for a watch or a feed, which must pass every change of a key
// with the returned prefix to observe. After the first probe, one of several counters is incremented
// each second, also during faults, so a change that is lost or repeated breaks a counter's sequence.
func (c goClients) startCounters(ctx context.Context, feature string) (prefix string, observe func(string, []byte)) {
	prefix = c.key(feature + ":")
	marker := prefix + "round"
	var in inbox
	c.add(feature, func(ctx context.Context, round int64) error {
		return in.deliver(ctx, round, func() error {
			_, err := c.db.Put(ctx, marker, fmt.Append(nil, round))
			return err
		})
	})
	go func() {
		for i := 0; timeutil.Sleep(ctx, time.Second); i++ {
			if in.round.Load() > 0 {
				// The sequence has no gaps whether or not a failed increment takes effect.
				_, _ = c.db.Increment(ctx, fmt.Sprint(prefix, i%partitions), 1)
			}
		}
	}()
	last := map[string]int64{}
	return prefix, func(key string, value []byte) {
		n, err := parseRound(string(value))
		c.check(err)
		if key == marker {
			in.round.Store(n)
			return
		}
		if n != last[key]+1 {
			c.check(fmt.Errorf("the counter %q changed from %d to %d", key, last[key], n))
		}
		last[key] = n
		c.counts.add("observed changes", 1)
	}
}

// startCandidate starts a candidate that takes turns with the other Go client in an election, so
// that every fault hits both a leader and a waiter.
func (c goClients) startCandidate(ctx context.Context) {
	var asked atomic.Int64
	var in inbox
	go in.keepReceiving(ctx, func() (int64, error) {
		round := in.round.Load()
		err := recipes.Lead(ctx, c.db, "election", recipes.Options{}, func(ctx context.Context, term uint64) error {
			if current := asked.Load(); c.recordTerm(ctx, term) == nil {
				round = current
			}
			timeutil.Sleep(ctx, time.Second)
			return nil
		})
		return round, c.mustWait(ctx, "Lead", err)
	})
	c.add("Lead and Transact", func(ctx context.Context, round int64) error {
		return in.deliver(ctx, round, func() error {
			asked.Store(round)
			return nil
		})
	})
}

// recordTerm stores a leader's term in a transaction that requires its lock. It records a failure if
// the transaction overwrote a later term.
func (c goClients) recordTerm(ctx context.Context, term uint64) error {
	var previous uint64
	err := c.db.Transact(ctx, func(tx *client.Txn) error {
		recipes.FromContext(ctx).Require(tx)
		value, err := tx.Get(ctx, "term")
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		previous, _ = strconv.ParseUint(string(value), 10, 64) // zero before the first term
		tx.Put("term", fmt.Append(nil, term))
		return nil
	})
	if err == nil && previous >= term {
		c.check(fmt.Errorf("the leader of term %d committed after the leader of term %d", term, previous))
	}
	return err
}
