package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// An expiry makes many keys of one side expire at the same time. It can be repeated.
type expiry struct {
	side      *side
	keys      int           // number of keys that expire
	otherKeys int           // number of keys that stay
	lead      time.Duration // time allowed for writing the keys
	deadline  time.Time
}

func newExpiry(b *bench, s *side, keys int) *expiry {
	return &expiry{side: s, keys: b.scaled(keys), lead: 2 * b.roundTime}
}

// prepare writes the keys, and returns one second before they expire. The deadline has to be chosen
// before the first write, so prepare starts over if the writes take longer than it expected.
func (e *expiry) prepare(ctx context.Context) error {
	value := strings.Repeat("v", valueBytes)
	for range 5 {
		began := time.Now()
		e.deadline = began.Add(e.lead + time.Second)
		at := fmt.Sprint(e.deadline.UnixMilli())
		err := e.side.write(ctx, e.keys, func(key int) []string {
			return []string{"SET", fmt.Sprintf("ttl:%012d", key), value, "PXAT", at}
		})
		if err != nil {
			return err
		}
		spare := time.Until(e.deadline) - time.Second
		if spare > 0 {
			e.lead = time.Since(began) * 3 / 2
			timeutil.Sleep(ctx, spare)
			return e.side.checkKeys(ctx, e.otherKeys+e.keys)
		}
		e.lead = 2 * time.Since(began)
	}
	return errors.New("the keys kept expiring before all of them were written")
}

// await waits until the server has removed the expired keys.
func (e *expiry) await(ctx context.Context) error {
	timeutil.Sleep(ctx, time.Until(e.deadline))
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return clustertest.Poll(ctx, func() error {
		size, err := e.side.do(ctx, "DBSIZE") // includes expired keys that have not been removed yet
		if n := int(size.N) - e.otherKeys; n > 0 {
			return fmt.Errorf("%d expired keys remain", n)
		}
		return err
	})
}
