package rows

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
)

// standbyRow runs two clusters and the follower on one machine. The top rate is that of one cluster without a
// standby. Each round ends with a switch under load, and the next one follows in the other direction.
func standbyRow() Row {
	const name = "standby"
	return Row{
		Name:  name,
		Title: "lag of a standby at half the top rate, and the pause of a switch",
		Run: func(ctx context.Context, env *Env) (results []stats.Result, err error) {
			sides, closeAll, err := env.clusterSides(ctx, env.Clusters.Vega, env.Clusters.Vega)
			if err != nil {
				return nil, err
			}
			defer closeAll(&err)
			writes, took, err := env.callers(sides[0].library, true).Run(ctx)
			if err != nil {
				return nil, err
			}
			half := float64(writes) / took.Seconds() / 2
			result := func(metric, unit string, promise stats.Promise) stats.Result {
				work := "a standby of three nodes, quorum writes of 100 B at half the top rate"
				return stats.Result{Row: name, Work: work, Metric: metric, Unit: unit, Promise: promise}
			}
			second := stats.Promise{Kind: stats.AtMost, Limit: 1000}
			lag, paused := result("largest lag", "ms", second), result("pause of a switch", "ms", second)
			rate := result("writes to the source", "op/s", stats.Promise{})
			rate.Peer = "half the top rate:"
			for round := range env.Rounds {
				r := standbyRound{source: sides[round%2].library.(*load.Vega), rate: half}
				r.target = sides[1-round%2].library.(*load.Vega).Client()
				if err := r.run(ctx, env); err != nil {
					return nil, err
				}
				lag.Ours = append(lag.Ours, 1000*r.lag.Seconds())
				paused.Ours = append(paused.Ours, 1000*r.paused.Seconds())
				rate.Ours, rate.Theirs = append(rate.Ours, r.reached), append(rate.Theirs, half)
			}
			return []stats.Result{lag, rate, paused}, nil
		},
	}
}

// standbyRound is one round of standbyRow.
type standbyRound struct {
	source        *load.Vega
	target        *client.Client
	rate, reached float64 // writes per second
	lag, paused   time.Duration
}

func (r *standbyRound) run(ctx context.Context, e *Env) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f := &standby.Follower{Source: r.source.Client(), Target: r.target, Replace: true}
	followed, loaded := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(followed)
		if err := f.Run(ctx); err != nil {
			cancel(err)
		}
	}()
	for f.Status().Complete.IsZero() {
		if pause(ctx, 10*time.Millisecond) != nil {
			return context.Cause(ctx)
		}
	}

	var sent atomic.Int64
	callers, began := e.callers(r.source, true), time.Now()
	paced := load.Call(func(ctx context.Context, rng *rand.Rand) error {
		time.Sleep(time.Until(began.Add(time.Duration(float64(sent.Add(1)) / r.rate * float64(time.Second)))))
		return callers.Call(ctx, rng)
	})
	go func() {
		_, _, err := paced.Repeat(ctx, clusterCallers, time.Hour)
		loaded <- err
	}()
	for time.Since(began) < 2*e.measureFor() {
		if err := r.probe(ctx); err != nil {
			return errors.Join(err, context.Cause(ctx))
		}
	}
	r.reached = float64(sent.Load()-clusterCallers) / time.Since(began).Seconds()
	var err error
	if r.paused, err = standby.Switch(ctx, r.source.Client(), r.target, time.Minute); err != nil {
		return err
	}
	<-followed
	if err := <-loaded; !errors.Is(err, client.ErrReadOnly) {
		return fmt.Errorf("the writes have not ended with the switch: %w", err)
	}
	return context.Cause(ctx)
}

// probe writes a key, and measures the time from the reply until the standby shows the write.
func (r *standbyRound) probe(ctx context.Context) error {
	value := strconv.FormatInt(time.Now().UnixNano(), 10)
	if err := r.source.Set(ctx, "probe", value); err != nil {
		return err
	}
	for written := time.Now(); ; {
		got, err := r.target.Do(ctx, "GET", "probe")
		if err != nil || got == value {
			r.lag = max(r.lag, time.Since(written))
			return err
		}
		if err := pause(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}
