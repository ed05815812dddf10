//go:build integration || long

package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

func ExampleClient_Hash() {
	c, stop := start()
	defer stop()
	ctx := context.Background()

	user := c.Hash("user:1")
	if err := user.SetMany(ctx, map[string]string{"name": "Ann", "visits": "7"}); err != nil {
		log.Fatal(err)
	}
	name, err := user.Get(ctx, "name")
	fmt.Println(name, err)
	visits, err := user.Increment(ctx, "visits", 1)
	fmt.Println(visits, err)
	// Output:
	// Ann <nil>
	// 8 <nil>
}

// This example implements a reliable queue. A job stays in a second list until the worker has
// finished it.
func ExampleList_PopLeftTo() {
	c, stop := start()
	defer stop()
	ctx := context.Background()

	jobs := c.List("{mail}jobs")
	running := c.List("{mail}running")
	if _, err := jobs.PushRight(ctx, "welcome ann"); err != nil {
		log.Fatal(err)
	}
	job, err := jobs.PopLeftTo(ctx, "{mail}running", client.WithWait())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("working:", job)
	removed, err := running.Remove(ctx, job)
	fmt.Println(removed, err)
	// Output:
	// working: welcome ann
	// 1 <nil>
}

func ExampleClient_Set() {
	c, stop := start()
	defer stop()
	ctx := context.Background()

	added, err := c.Set("online").Add(ctx, "ann", "bob")
	fmt.Println(added, err)
	online, err := c.Set("online").Has(ctx, "ann")
	fmt.Println(online, err)
	// Output:
	// 2 <nil>
	// true <nil>
}

func ExampleClient_SortedSet() {
	c, stop := start()
	defer stop()
	ctx := context.Background()

	scores := c.SortedSet("scores")
	if err := scores.AddMany(ctx, client.Scored{Member: "ann", Score: 120}, client.Scored{Member: "bob", Score: 80}); err != nil {
		log.Fatal(err)
	}
	if _, err := scores.Increment(ctx, "bob", 50); err != nil {
		log.Fatal(err)
	}
	top, err := scores.Highest(ctx, 10)
	fmt.Println(top, err)
	// Output: [{bob 130} {ann 120}] <nil>
}

// This example consumes a stream through a consumer group. If several workers run this code, each
// message is delivered to only one of them.
func ExampleStream_Group() {
	c, stop := start()
	defer stop()
	ctx := context.Background()

	events := c.Stream("events")
	mailers := events.Group("mailers")
	// The ID "0" makes the group start at the beginning of the stream.
	if err := mailers.Create(ctx, "0"); err != nil && !errors.Is(err, client.ErrAlreadyExists) {
		log.Fatal(err)
	}
	if _, err := events.Add(ctx, map[string]string{"type": "login", "user": "ann"}); err != nil {
		log.Fatal(err)
	}
	messages, err := mailers.Read(ctx, "worker-1", 10, client.WithWait())
	if err != nil {
		log.Fatal(err)
	}
	for _, m := range messages {
		fmt.Println(m.Fields["user"], "has logged in")
		if _, err := mailers.Ack(ctx, m.ID); err != nil {
			log.Fatal(err)
		}
	}
	// Output: ann has logged in
}

// This example uses a transaction to sell an item only while it is in stock.
func ExampleClient_Transact() {
	c, stop := start()
	defer stop()
	ctx := context.Background()
	if err := c.Hash("{shop}stock").Set(ctx, "tea", "1"); err != nil {
		log.Fatal(err)
	}

	errSoldOut := errors.New("sold out")
	buy := func(buyer string) error {
		return c.Transact(ctx, func(tx *client.Txn) error {
			left, err := tx.Hash("{shop}stock").Get(ctx, "tea")
			if err != nil {
				return err
			}
			if left == "0" {
				return errSoldOut
			}
			tx.Hash("{shop}stock").Increment("tea", -1)
			tx.List("{shop}orders").PushRight("tea for " + buyer)
			return nil
		})
	}
	fmt.Println(buy("ann"))
	fmt.Println(buy("bob"))
	// Output:
	// <nil>
	// sold out
}

// This example guards several writes with a lock. They are applied only if no other client has
// acquired the lock in the meantime.
func ExampleTxn_Require() {
	c, stop := start()
	defer stop()
	ctx := context.Background()

	// Put returns the lock's version, which Require checks below.
	lock, err := c.Put(ctx, "{order:7}lock", []byte("me"), client.IfAbsent(), client.WithTTL(time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	c.Put(ctx, "{order:7}lock", []byte("somebody else")) // simulate losing the lock
	err = c.Transact(ctx, func(tx *client.Txn) error {
		tx.Require("{order:7}lock", lock)
		tx.Put("{order:7}state", []byte("paid"))
		tx.Increment("{order:7}changes", 1)
		return nil
	})
	fmt.Println(errors.Is(err, client.ErrVersionMismatch))
	// Output: true
}

func ExampleGather() {
	c, stop := start()
	defer stop()
	ctx := context.Background()
	c.Hash("user:1").Set(ctx, "name", "Ann")
	c.Hash("user:2").Set(ctx, "name", "Bob")

	names, err := client.Gather(ctx, []int{1, 2}, func(ctx context.Context, id int) (string, error) {
		return c.Hash(fmt.Sprint("user:", id)).Get(ctx, "name")
	})
	fmt.Println(names, err)
	// Output: [Ann Bob] <nil>
}

// This example implements a login session that is extended each time it is used, and that
// concurrent requests can update safely.
func ExampleClient_GetAndExpire() {
	c, stop := start()
	defer stop()
	ctx := context.Background()
	c.Put(ctx, "session:42", []byte("cart: empty"), client.WithTTL(30*time.Minute))

	session, version, err := c.GetAndExpire(ctx, "session:42", 30*time.Minute)
	fmt.Printf("%s %v\n", session, err)
	_, err = c.CompareAndPut(ctx, "session:42", version, []byte("cart: tea"), client.KeepTTL())
	fmt.Println(err)
	// Output:
	// cart: empty <nil>
	// <nil>
}

func ExampleParseURL() {
	options, err := client.ParseURL("vega://shop:s3cret@10.0.0.1,10.0.0.2:9000?timeout=500ms&client_name=checkout")
	fmt.Println(options.Addresses, options.Timeout, options.Name, err)
	// Output: [10.0.0.1:8342 10.0.0.2:9000] 500ms checkout <nil>
}

// Fields is the subset of client.Hash that greeting needs. Declaring your own interface with only
// the methods that you use lets you test your code without a server.
type Fields interface {
	Get(ctx context.Context, field string) (string, error)
}

var _ Fields = client.Hash{}

func greeting(ctx context.Context, user Fields) string {
	name, err := user.Get(ctx, "name")
	if errors.Is(err, client.ErrNotFound) {
		return "Hello, stranger"
	}
	return "Hello, " + name
}

// fakeFields is an in-memory implementation of Fields for tests.
type fakeFields map[string]string

func (f fakeFields) Get(_ context.Context, field string) (string, error) {
	if value, ok := f[field]; ok {
		return value, nil
	}
	return "", client.ErrNotFound
}

func Example_fake() {
	ctx := context.Background()
	fmt.Println(greeting(ctx, fakeFields{"name": "Ann"}))
	fmt.Println(greeting(ctx, fakeFields{}))
	// Output:
	// Hello, Ann
	// Hello, stranger
}
