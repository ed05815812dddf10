//go:build integration || long

package client_test

import (
	"context"
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
)

// TestStream_LimitAppliesWithWait checks that a blocking read of a Redis stream returns no more
// messages than its limit, both for a plain read (XREAD) and for a consumer group (XREADGROUP).
//
// Five messages are added in one transaction while a read with a limit of 2 is waiting. That read
// must return two of them. A second read, which finds messages already present and does not wait,
// must also return two. eachTopology runs the test against a single node and against a three-node
// cluster.
func TestStream_LimitAppliesWithWait(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		// The ID "0", here and below, means the beginning of the stream. "worker" names the
		// consumer within the group.
		group := c.Stream("grouped").Group("g")
		must(t, group.Create(ctx, "0"))
		for key, read := range map[string]func() ([]StreamMessage, error){
			"plain":   func() ([]StreamMessage, error) { return c.Stream("plain").After(ctx, "0", 2, WithWait()) },
			"grouped": func() ([]StreamMessage, error) { return group.Read(ctx, "worker", 2, WithWait()) },
		} {
			// Delay the messages, so that the first read finds the stream empty and blocks.
			added := make(chan error, 1)
			time.AfterFunc(100*time.Millisecond, func() {
				added <- c.Transact(ctx, func(tx *Txn) error {
					for range 5 {
						tx.Stream(key).Add(map[string]string{"f": "v"})
					}
					return nil
				})
			})
			for range 2 {
				if got, err := read(); err != nil || len(got) != 2 {
					t.Fatalf("reading %s returned %d messages, %v, want 2", key, len(got), err)
				}
			}
			must(t, <-added)
		}
	})
}

// Every request of a waiting call must use the position at which the call began.
func TestStream_WaitsForAMessageAfterTheNewest(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s := c.Stream("events")
		for _, text := range []string{"into an empty stream", "after another message"} {
			added := make(chan error, 1)
			time.AfterFunc(time.Second, func() {
				_, err := s.Add(ctx, map[string]string{"text": text})
				added <- err
			})
			if got, err := s.After(ctx, "$", 10, WithWait()); err != nil || len(got) != 1 || got[0].Fields["text"] != text {
				t.Errorf("After($) = %v, %v, want only the message %q", got, err, text)
			}
			must(t, <-added)
		}
	})
}
