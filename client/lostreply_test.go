//go:build integration || long

package client_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file checks against a real server that a write whose reply is lost takes effect exactly
// once. The client retries such a write with the same session ID and sequence number, and the
// server returns the stored reply instead of executing the write again. vegadbtest.Start runs the
// server in the test process, and must fails the test on any error.

// A replyDropper dials connections that can lose a reply. When a request contains the stored text,
// the dropper clears the text and breaks that connection before the reply is delivered.
type replyDropper struct{ text atomic.Pointer[string] }

type droppingConn struct {
	net.Conn
	dropper  *replyDropper
	dropNext atomic.Bool
}

func (c *replyDropper) dial(ctx context.Context, network, address string) (net.Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, network, address)
	return &droppingConn{Conn: nc, dropper: c}, err
}

func (c *droppingConn) Write(b []byte) (int, error) {
	if text := c.dropper.text.Load(); text != nil && bytes.Contains(b, []byte(*text)) &&
		c.dropper.text.CompareAndSwap(text, nil) {
		c.dropNext.Store(true)
	}
	return c.Conn.Write(b)
}

func (c *droppingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.dropNext.Load() {
		c.Close()
		return 0, errors.New("cut by the test")
	}
	return n, err
}

func TestLostReply_WritesWhoseReplyIsLostHappenOnce(t *testing.T) {
	dropper := new(replyDropper)
	c, err := Open(t.Context(), Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Dial: dropper.dial})
	must(t, err)
	defer c.Close()
	ctx := t.Context()
	loseReplyTo := func(text string) { dropper.text.Store(&text) }
	// Each iteration adds one to both lists and to the counter. A write that was applied twice
	// would exceed want.
	for want := int64(1); want <= 3; want++ {
		loseReplyTo("RPUSH")
		if n, err := c.List("list").PushRight(ctx, "x"); n != want || err != nil {
			t.Fatalf("PushRight() = %d, %v, want %d", n, err, want)
		}
		// COMMIT appears in the request that applies the transaction's writes.
		loseReplyTo("COMMIT")
		var length, sum *Later[int64]
		err := c.Transact(ctx, func(tx *Txn) error {
			_, err := tx.List("other").Len(ctx)
			// Each write returns a Later, whose result is available after the commit.
			length = tx.List("other").PushRight("x")
			sum = tx.Increment("sum", 1)
			return err
		})
		must(t, err)
		if n, err := length.Result(); n != want || err != nil {
			t.Fatalf("result of PushRight in the transaction = %d, %v, want %d", n, err, want)
		}
		if n, err := sum.Result(); n != want || err != nil {
			t.Fatalf("result of Increment in the transaction = %d, %v, want %d", n, err, want)
		}
		if dropper.text.Load() != nil {
			t.Fatal("no connection was broken, so the test did not exercise a lost reply")
		}
	}
	// A retried pop must remove only one of the three elements.
	loseReplyTo("LPOP")
	if element, err := c.List("list").PopLeft(ctx); element != "x" || err != nil {
		t.Errorf(`PopLeft() = %q, %v, want "x"`, element, err)
	}
	if n, err := c.List("list").Len(ctx); n != 2 || err != nil {
		t.Errorf("Len() after one pop = %d, %v, want 2", n, err)
	}
}

// lossyClient returns a client for a real server. The client loses the reply to its first request
// that contains text.
func lossyClient(t *testing.T, text string) *Client {
	dropper := new(replyDropper)
	dropper.text.Store(&text)
	c, err := Open(t.Context(), Options{Addresses: []string{vegadbtest.Start(t).Addr()}, Dial: dropper.dial})
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func TestLostReply_RetryOfACommittedTransactionSucceeds(t *testing.T) {
	must(t, lossyClient(t, "COMMIT").Transact(t.Context(), func(tx *Txn) error {
		tx.Increment("k", 1) // would fail if it were executed a second time
		tx.Put("k", []byte("no number"))
		return nil
	}))
}

// Unlike a write, a published message has no sequence number, so a retry could deliver it twice.
// The client must report an error instead.
func TestLostReply_MessageWhoseReplyIsLostIsNotSentAgain(t *testing.T) {
	if _, err := lossyClient(t, "news").Publish(t.Context(), "news", nil); err == nil {
		t.Error("Publish() succeeded although its reply was lost, so the message was sent twice; want an error")
	}
}
