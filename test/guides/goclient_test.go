//go:build unix && (integration || long)

package guides

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file contains the examples from docs/go-client.md. Many of them assign to err several times
// without checking it, so the tests check what each call has read or written.

//lint:file-ignore SA4006 The examples are copied as they are.

// wantPrinted fails the test unless the values print as want.
func wantPrinted(t *testing.T, want string, values ...any) {
	t.Helper()
	if got := fmt.Sprintf("%v", values); got != "["+want+"]" {
		t.Errorf("the example produced %s, want [%s]", got, want)
	}
}

// openExample starts a node, and returns a client of it.
func openExample(t *testing.T) (context.Context, *client.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	addresses := []string{vegadbtest.Start(t).Addr()}
	c, err := client.Open(ctx, client.Options{Addresses: addresses})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return ctx, c
}

func TestGoClient_OpensPutsAndGets(t *testing.T) {
	ctx := t.Context()
	addresses := []string{vegadbtest.Start(t).Addr()}
	example := func() error {
		c, err := client.Open(ctx, client.Options{Addresses: addresses})
		if err != nil {
			return err
		}
		defer c.Close()

		_, err = c.Put(ctx, "greeting", []byte("hello"), client.WithTTL(time.Hour))
		value, err := c.Get(ctx, "greeting") // ErrNotFound if it does not exist
		wantPrinted(t, "hello", string(value))
		return err
	}
	wantPrinted(t, "<nil>", example())
}

func TestGoClient_Increments(t *testing.T) {
	ctx, c := openExample(t)
	_, err := c.Increment(ctx, "balance", 100)
	var e *client.Error
	if errors.As(err, &e) {
		switch e.Effect() {
		case client.NotExecuted: // nothing was changed, so you can retry
		case client.MaybeExecuted: // as for ErrUnknownOutcome; read the key before retrying
		case client.Executed: // for example, a script that failed halfway
		}
	}
	balance, err := c.Get(ctx, "balance")
	wantPrinted(t, "100 <nil>", string(balance), err)
}

func TestGoClient_UsesEachType(t *testing.T) {
	ctx, c := openExample(t)
	order := map[string]any{"items": []any{map[string]int{"count": 1}}}
	var item struct{ Count int }
	err := c.Hash("user:1").Set(ctx, "name", "Ann")
	name, err := c.Hash("user:1").Get(ctx, "name") // ErrNotFound if it does not exist

	_, err = c.List("jobs").PushRight(ctx, "welcome ann")
	job, err := c.List("jobs").PopLeft(ctx, client.WithWait()) // blocks until there is a job or ctx is done

	_, err = c.Set("online").Add(ctx, "ann")
	err = c.SortedSet("scores").Add(ctx, "ann", 120)
	top, err := c.SortedSet("scores").Highest(ctx, 10)

	id, err := c.Stream("events").Add(ctx, map[string]string{"user": "ann"})
	mailers := c.Stream("events").Group("mailers")
	err = mailers.Create(ctx, "0") // ErrAlreadyExists if the group exists
	messages, err := mailers.Read(ctx, "worker-1", 10, client.WithWait())

	err = c.JSON("order:7").Set(ctx, "$", order) // any value that encoding/json can marshal
	_, err = c.JSON("order:7").Increment(ctx, "$.items[0].count", 1)
	err = c.JSON("order:7").Get(ctx, "$.items[0]", &item)
	online, _ := c.Do(ctx, "SCARD", "online")
	wantPrinted(t, "Ann welcome ann 1 [{ann 120}] {2} <nil>", name, job, online, top, item, err)
	if len(messages) != 1 || messages[0].ID != id {
		t.Fatalf("the group read %v, want the message %v", messages, id)
	}

	ids := []string{"1"}
	users, err := client.Gather(ctx, ids, func(ctx context.Context, id string) (map[string]string, error) {
		return c.Hash("user:" + id).All(ctx)
	})
	wantPrinted(t, "[map[name:Ann]] <nil>", users, err)
}

func TestGoClient_RunsCommandsAndScripts(t *testing.T) {
	ctx, c := openExample(t)
	added, err := c.Do(ctx, "HSET", "user:1", "name", "Ann", "age", 36) // int64(2)
	user, err := c.Do(ctx, "HGETALL", "user:1")                         // map[string]any
	wantPrinted(t, "2 map[age:36 name:Ann] <nil>", added, user, err)

	_, err = c.Put(ctx, "stock", []byte("10"))
	wantPrinted(t, "<nil>", err)
	var take = client.NewScript(`
	if tonumber(redis.call('GET', KEYS[1]) or 0) < tonumber(ARGV[1]) then return false end
	return redis.call('DECRBY', KEYS[1], ARGV[1])`)

	left, err := take.Run(ctx, c, []string{"stock"}, 3)
	wantPrinted(t, "7 <nil>", left, err)
}

func TestGoClient_Subscribes(t *testing.T) {
	ctx, c := openExample(t)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var channel string
	show := func(m client.Message) {
		channel = m.Channel
		stop()
	}
	// Keep publishing, because the example does not say when it has subscribed.
	published := make(chan struct{})
	go func() {
		defer close(published)
		for ctx.Err() == nil {
			c.Do(ctx, "PUBLISH", "news", "hello")
		}
	}()
	example := func() error {
		s, err := c.Subscribe(ctx, "news") // or SubscribePatterns(ctx, "news:*")
		if err != nil {
			return err
		}
		defer s.Close()
		for message, err := range s.Messages(ctx) {
			if err != nil {
				return err
			}
			show(message)
		}
		return nil
	}
	err := example()
	stop()
	<-published
	if channel != "news" {
		t.Errorf("the example ended with %v after a message on %q, want one on news", err, channel)
	}
}

func TestGoClient_Transacts(t *testing.T) {
	ctx, c := openExample(t)
	wantPrinted(t, "<nil>", c.Hash("{shop}stock").Set(ctx, "tea", "1"))
	errSoldOut := errors.New("sold out")
	example := func() error {
		err := c.Transact(ctx, func(tx *client.Txn) error {
			left, err := tx.Hash("{shop}stock").Get(ctx, "tea") // reads go to the server immediately
			if err != nil {
				return err // nothing is written
			}
			if left == "0" {
				return errSoldOut
			}
			tx.Hash("{shop}stock").Increment("tea", -1) // writes are buffered
			tx.List("{shop}orders").PushRight("tea for ann")
			return nil // commits all writes atomically
		})
		return err
	}
	wantPrinted(t, "<nil> sold out", example(), example())
	orders, err := c.Do(ctx, "LRANGE", "{shop}orders", 0, -1)
	wantPrinted(t, "[tea for ann] <nil>", orders, err)
}
