//go:build integration || long

package client_test

import (
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
)

// The limit applies both to messages that arrive during the wait and to those already present.
func TestStream_LimitAppliesWithWait(t *testing.T) {
	t.Parallel()
	eachTopology(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		group := c.Stream("grouped").Group("g")
		Must(t, group.Create(ctx, "0"))
		for key, read := range map[string]func() ([]Message, error){
			"plain":   func() ([]Message, error) { return c.Stream("plain").After(ctx, "0", 2, WithWait()) },
			"grouped": func() ([]Message, error) { return group.Read(ctx, "worker", 2, WithWait()) },
		} {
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
			Must(t, <-added)
		}
	})
}
