package golang

import (
	"context"
	"slices"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/valkey-io/valkey-go"
	"golang.org/x/sync/errgroup"
)

// This file contains the programs that test general-purpose Redis clients. Each takes the address
// of an empty server, and reports a failure by panicking in must, check or equal.

var ctx = context.Background()

// goRedis tests basic commands, pipelines, SCAN and Pub/Sub with go-redis.
func goRedis(addr string) {
	c := newGoRedis(addr)
	equal("set", must(c.Set(ctx, "a", 1, time.Hour).Result()), "OK")
	equal("incr", must(c.Incr(ctx, "a").Result()), int64(2))
	equal("absent", c.Get(ctx, "none").Err(), redis.Nil)
	replies := must(c.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.MSet(ctx, "b", 1, "c", 2)
		p.MGet(ctx, "b", "none", "c")
		p.TTL(ctx, "a")
		return nil
	}))
	equal("pipeline", replies[1].(*redis.SliceCmd).Val(), []any{"1", nil, "2"})
	equal("ttl", replies[2].(*redis.DurationCmd).Val() > 50*time.Minute, true)
	var keys []string
	scan := c.Scan(ctx, 0, "*", 1).Iterator()
	for scan.Next(ctx) {
		keys = append(keys, scan.Val())
	}
	check(scan.Err())
	slices.Sort(keys)
	equal("scan", slices.Compact(keys), // SCAN may return a key more than once
		[]string{"a", "b", "c"})

	sub := c.Subscribe(ctx, "news")
	must(sub.Receive(ctx))
	equal("publish", must(c.Publish(ctx, "news", "hello").Result()), int64(1))
	equal("receive", must(sub.ReceiveMessage(ctx)).Payload, "hello")
}

// goRedisWatch increments a counter from 20 goroutines with WATCH and MULTI, retrying on conflict.
// No increment may be lost.
func goRedisWatch(addr string) {
	c := newGoRedis(addr)
	increment := func(tx *redis.Tx) error {
		n, err := tx.Get(ctx, "counter").Int()
		if err != nil && err != redis.Nil {
			return err
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Set(ctx, "counter", n+1, 0)
			p.Incr(ctx, "commits")
			return nil
		})
		return err
	}
	var clients errgroup.Group
	for range 20 {
		clients.Go(func() error {
			for {
				if err := c.Watch(ctx, increment, "counter"); err != redis.TxFailedErr {
					return err
				}
			}
		})
	}
	check(clients.Wait())
	equal("counters", must(c.MGet(ctx, "counter", "commits").Result()), []any{"20", "20"})
}

// redigoClient tests a transaction and a Lua script with Redigo.
func redigoClient(addr string) {
	pool := &redigo.Pool{Dial: func() (redigo.Conn, error) { return redigo.Dial("tcp", addr, redigo.DialDatabase(0)) }}
	c := pool.Get()
	defer c.Close()
	equal("set", must(redigo.String(c.Do("SET", "a", 1, "EX", 60))), "OK")
	check(c.Send("MULTI"))
	check(c.Send("INCR", "a"))
	check(c.Send("GET", "a"))
	equal("exec", must(redigo.Ints(c.Do("EXEC"))), []int{2, 2})
	script := redigo.NewScript(1, `return redis.call('INCRBY', KEYS[1], ARGV[1])`)
	equal("script", must(redigo.Int(script.Do(c, "a", 5))), 7)
}

// checkCache reads the key "a" through a client-side cache, which the server must invalidate when
// another client writes the key. Extra invalidations, which a cluster may send, are allowed.
func checkCache(set func(value string) error, get func() (string, error)) {
	check(set("1"))
	equal("get", must(get()), "1")
	equal("get again", must(get()), "1")
	check(set("2"))
	// The invalidation arrives asynchronously. If it never does, the program times out here.
	for must(get()) != "2" {
		time.Sleep(time.Millisecond)
	}
	equal("invalidated", must(get()), "2")
}

func rueidisCache(addr string) {
	c := newRueidis(addr)
	writer := newRueidis(addr)
	checkCache(
		func(v string) error {
			return writer.Do(ctx, writer.B().Set().Key("a").Value(v).Ex(time.Minute).Build()).Error()
		},
		func() (string, error) { return c.DoCache(ctx, c.B().Get().Key("a").Cache(), time.Minute).ToString() })
}

func valkeyCache(addr string) {
	c := newValkey(addr)
	writer := newValkey(addr)
	checkCache(
		func(v string) error {
			return writer.Do(ctx, writer.B().Set().Key("a").Value(v).Ex(time.Minute).Build()).Error()
		},
		func() (string, error) { return c.DoCache(ctx, c.B().Get().Key("a").Cache(), time.Minute).ToString() })
}

func newRueidis(addr string) rueidis.Client {
	return must(rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}}))
}

func newValkey(addr string) valkey.Client {
	return must(valkey.NewClient(valkey.ClientOption{InitAddress: []string{addr}}))
}

func newGoRedis(addr string) *redis.Client { return redis.NewClient(&redis.Options{Addr: addr}) }
