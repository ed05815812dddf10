//go:build unix && (integration || long)

package faults

import (
	"errors"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/faultfs"
)

// awaitExpiry waits until key has expired and returns how long it waited.
func awaitExpiry(t *testing.T, cl *client.Client, key string) time.Duration {
	t.Helper()
	began := time.Now()
	err := clustertest.Poll(waitCtx(t), func() error {
		_, err := cl.Get(waitCtx(t), key)
		switch {
		case errors.Is(err, client.ErrNotFound):
			return nil
		case err == nil:
			err = errors.New("the key still exists")
		}
		return err
	})
	if err != nil {
		t.Errorf("waiting for %s to expire: %v", key, err)
	}
	return time.Since(began)
}

// Expiration is based on log time, the timestamp of the log's entries, which never runs backward.
// When the system clock is set back, keys must still expire and must not expire early, even after a
// restart. When it is set forward, only keys that are past their expiration time may expire. Each
// key is named after its lifetime.
func TestClock_ExpiryFollowsLogTimeWhenTheClockJumps(t *testing.T) {
	t.Parallel()
	// Start one server process, in a build that supports fault injection. n.Order then sets the
	// offset of its clock from the real time (ClockMs), replacing any earlier offset. c.Event only
	// adds a line to the failure report.
	c := clustertest.Start(t, clustertest.Options{Faulty: true})
	n := c.Node(1)
	cl := c.Client(t)
	const ttl = 500 * time.Millisecond
	put := func(key string, options ...client.Option) {
		t.Helper()
		if _, err := cl.Put(waitCtx(t), key, []byte("value"), options...); err != nil {
			t.Fatal(err)
		}
	}
	checkExists := func(when, key string) {
		t.Helper()
		if _, err := cl.Get(waitCtx(t), key); err != nil {
			t.Errorf("%s: Get(%s) = %v, want the value", when, key, err)
		}
	}
	put("for ever")
	put("for two hours", client.WithTTL(2*time.Hour))
	for _, when := range []string{"an hour back", "an hour back, restarted"} {
		c.Event("%s", when)
		if when == "an hour back" {
			n.Order(faultfs.Orders{ClockMs: -time.Hour.Milliseconds()})
		} else if err := n.Restart(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		put("for a moment", client.WithTTL(ttl))
		awaitExpiry(t, cl, "for a moment")
		// Allow for rounding, because the server counts in whole milliseconds.
		if lived := time.Since(began); lived < ttl-time.Millisecond {
			t.Errorf("%s: a key with a TTL of %v expired after only %v", when, ttl, lived)
		}
		checkExists(when, "for ever")
		checkExists(when, "for two hours")
	}
	n.Order(faultfs.Orders{ClockMs: time.Hour.Milliseconds()})
	put("for a moment", client.WithTTL(ttl))
	awaitExpiry(t, cl, "for a moment")
	checkExists("an hour forward", "for two hours")
	n.Order(faultfs.Orders{ClockMs: 3 * time.Hour.Milliseconds()})
	awaitExpiry(t, cl, "for two hours")
	checkExists("three hours forward", "for ever")
}
