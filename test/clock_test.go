//go:build unix

package test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/verify/clustertest"
	"github.com/prakashpandey/vegadb/internal/verify/faultfs"
)

func TestClock_ClusterWhoseClocksJumpKeepsItsPromises(t *testing.T) {
	t.Parallel()
	options := three
	options.Faulty = true
	scenario{
		options: options, workload: history.Workload{Levels: allLevels},
		faults: []clustertest.Fault{
			clustertest.ClockOff(clustertest.AnyLeader, 500*time.Millisecond, time.Hour),
			clustertest.ClockOff(clustertest.AnyLeader, 500*time.Millisecond, -time.Hour),
			clustertest.ClockOff(clustertest.MetaLeader, 500*time.Millisecond, 10*time.Minute),
		},
		beside: []clustertest.Fault{clustertest.Kill(clustertest.AnyLeader, 100*time.Millisecond)},
		count:  3, calm: 300 * time.Millisecond,
	}.run(t)
}

// gone waits until a key has expired and returns how long that took.
func gone(t *testing.T, cl *client.Client, key string) time.Duration {
	t.Helper()
	began := time.Now()
	err := clustertest.Poll(within(t), func() error {
		_, err := cl.Get(within(t), key)
		switch {
		case errors.Is(err, client.ErrNotFound):
			return nil
		case err == nil:
			err = errors.New("it is there")
		}
		return err
	})
	if err != nil {
		t.Errorf("%s: %v", key, err)
	}
	return time.Since(began)
}

func TestClock_BuiltServerWhoseClockIsSetBackAndForwardExpiresByItsLog(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Options{Faulty: true})
	n, cl := c.Node(1), c.Client(t)
	const ttl = 500 * time.Millisecond
	put := func(key string, options ...client.Option) {
		t.Helper()
		if _, err := cl.Put(within(t), key, []byte("value"), options...); err != nil {
			t.Fatal(err)
		}
	}
	is := func(when, key string) {
		t.Helper()
		if _, err := cl.Get(within(t), key); err != nil {
			t.Errorf("%s: %s: %v", when, key, err)
		}
	}
	put("for ever")
	put("for two hours", client.WithTTL(2*time.Hour))
	for _, when := range []string{"an hour back", "an hour back, restarted"} {
		c.Event("%s", when)
		if when == "an hour back" {
			n.Order(faultfs.Orders{ClockMs: -time.Hour.Milliseconds()})
		} else if err := n.Restart(within(t)); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		put("for a moment", client.WithTTL(ttl))
		gone(t, cl, "for a moment")
		if lived := time.Since(began); lived < ttl-time.Millisecond { // the server counts whole milliseconds
			t.Errorf("%s: a key that was to live for %v lived for %v", when, ttl, lived)
		}
		is(when, "for ever")
		is(when, "for two hours")
	}
	n.Order(faultfs.Orders{ClockMs: time.Hour.Milliseconds()})
	put("for a moment", client.WithTTL(ttl))
	gone(t, cl, "for a moment")
	is("an hour forward", "for two hours")
	n.Order(faultfs.Orders{ClockMs: 3 * time.Hour.Milliseconds()})
	gone(t, cl, "for two hours")
	is("three hours forward", "for ever")
}

// While one of three clocks is a year ahead, keys expire by it. As soon as it is right, a key lives until the time that was asked for.
func TestClock_WritesAreNormalOnceAWrongClockIsCorrected(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		c := clustertest.Start(t, clustertest.Options{Nodes: nodes, Faulty: true})
		cl := c.Client(t)
		write := func(when string) {
			for i := range 20 {
				if _, err := cl.Put(within(t), fmt.Sprint(when, i), nil, client.WithExpireAt(time.Now().Add(10*time.Minute))); err != nil {
					t.Errorf("%d nodes, %s: %v", nodes, when, err)
				}
			}
		}
		c.Node(1).Order(faultfs.Orders{ClockMs: (365 * 24 * time.Hour).Milliseconds()})
		write("ahead")
		c.Node(1).Order(faultfs.Orders{})
		write("corrected")
		for i := range 20 {
			if _, err := cl.Get(within(t), fmt.Sprint("corrected", i)); err != nil {
				t.Errorf("%d nodes: key %d, which was written with a correct clock to live for ten minutes: %v", nodes, i, err)
			}
		}
	}
}
