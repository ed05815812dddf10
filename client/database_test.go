//go:build integration || long

package client_test

import (
	"context"
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb"
	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// The client implements numbered databases by adding a prefix to every key. This test uses database
// 3, makes calls on the key "k" fail in many different code paths, and checks that Error.Key is
// always "k" rather than the prefixed key.
//
// It runs against a real in-memory node, with a fake clock and a simulated network (bubble.Test).
func TestDatabase_PrefixDoesNotAppearInErrors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := inprocess.Open(t, Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Database: 3})
		check := func(name string, err error) {
			t.Helper()
			if e, ok := errors.AsType[*Error](err); !ok || e.Key != "k" {
				t.Errorf("%s: got %v, want an error for the key k", name, err)
			}
		}
		// IfAbsent is valid only for writes such as Client.Put, so it is an easy way to make other
		// calls fail.
		_, err := c.Get(ctx, "k", IfAbsent())
		check("invalid option for Get", err)
		_, err = c.List("k").PopLeft(ctx, IfAbsent())
		check("invalid option for PopLeft", err)

		// A transaction cannot read a key that it has written. The queued pop finds an empty list,
		// which it reports through its Later after the commit.
		var popped *Later[string]
		must(t, c.Transact(ctx, func(tx *Txn) error {
			popped = tx.List("k").PopLeft()
			_, err := tx.Get(ctx, "k")
			check("read after write", err)
			return nil
		}))
		_, err = popped.Result()
		check("queued pop", err)
		// The key does not exist, so it cannot have version 99.
		check("Require", c.Transact(ctx, func(tx *Txn) error { tx.Require("k", 99); return nil }))
		check("invalid option in a transaction", c.Transact(ctx, func(tx *Txn) error {
			tx.Put("k", nil, IfAbsent())
			return nil
		}))

		// The document has no member b, a path must start with $, and a channel cannot be encoded
		// as JSON.
		must(t, c.JSON("k").Set(ctx, "$", map[string]int{"a": 1}))
		check("missing path", c.JSON("k").Get(ctx, "$.b", new(int)))
		check("invalid path", c.JSON("k").Get(ctx, "b", new(int)))
		check("invalid value", c.JSON("k").Set(ctx, "$", make(chan int)))

		_, err = c.Watch(ctx, "k", IfAbsent())
		check("invalid option for Watch", err)
		w, err := c.Watch(ctx, "k")
		must(t, err)
		canceled, cancel := context.WithCancel(ctx)
		cancel()
		for _, err = range w.Changes(canceled) {
		}
		check("canceled watch", err)
	})
}

// The stored keys of all databases begin with the empty prefix.
func TestDatabase_ZeroDoesNotWatchOtherDatabases(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx := t.Context()
		address := vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 1 }).Addr()
		c := openDatabase(t, address, 0)
		other := openDatabase(t, address, 3)
		for want, opts := range map[string][]Option{"zero": nil, "\x00db3three": {WithAllDatabases()}} {
			w, err := c.WatchPrefix(ctx, "", opts...)
			must(t, err)
			wantReply(t, other, "OK", "SET", "three", 1)
			wantReply(t, c, "OK", "SET", "zero", 1)
			for change, err := range w.Changes(ctx) {
				if change.Key != want {
					t.Errorf("the first change is to %q, %v, want %q", change.Key, err, want)
				}
				break
			}
		}
	})
}
