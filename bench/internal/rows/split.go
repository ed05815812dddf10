package rows

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// splitRow splits the only partition of a cluster under a steady load, and compares the longest request
// with that of a window before. Each round has a cluster of its own.
func splitRow() Row {
	const name = "split"
	return Row{
		Name:  name,
		Title: "a partition of 5 M entries splits under load",
		Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
			entries := env.scaled(manyEntries)
			var m splitRounds
			for round := range env.Rounds {
				if err := m.round(ctx, env, entries); err != nil {
					return nil, fmt.Errorf("round %d: %w", round+1, err)
				}
			}
			return m.results(name, entries), nil
		},
	}
}

// splitClients are the ways into the cluster, in the order of splitRounds.longest.
var splitClients = [...]string{"Go client", "proxy port"}

type splitRounds struct {
	longest [len(splitClients)]struct{ before, with, added stats.Series } // ms
	failed  stats.Series
	note    string
	seconds stats.Series // until the old partition has deleted the moved keys
}

func (m *splitRounds) round(ctx context.Context, env *Env, entries uint64) (err error) {
	kind := env.Clusters.Vega
	kind.Args = []string{"--partitions", "1"}
	cluster, err := kind.Start(ctx, env.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	vega, err := load.OpenVega(ctx, cluster.Addrs()...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, vega.Close()) }()
	_, follower, err := cluster.Roles(ctx)
	if err != nil {
		return err
	}
	proxy, err := load.OpenRueidis(follower.ProxyAddr)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, proxy.Close()) }()
	if err := load.FillLibrary(ctx, vega, 0, entries, clusterValue(), 1000); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	// Each window is long enough for the first snapshot of the new partition, and for those of the filling.
	window := func() error { return pause(ctx, max(4*env.measureFor(), 4*time.Second)) }
	if err := window(); err != nil {
		return err
	}
	clients := [...]load.Library{vega, proxy}
	before, err := callDuring(ctx, clients, entries, window)
	if err != nil {
		return err
	}
	with, err := callDuring(ctx, clients, entries, func() error {
		begin := time.Now()
		if err := cluster.Split(ctx, entries, joinLookEvery); err != nil {
			return err
		}
		m.seconds = append(m.seconds, time.Since(begin).Seconds())
		return window()
	})
	if err != nil {
		return err
	}
	for i := range clients {
		m.add(i, &before[i], &with[i])
	}
	return nil
}

// callDuring lets 8 readers and 8 writers of each client make a call every 10 ms while f runs.
func callDuring(
	ctx context.Context, clients [len(splitClients)]load.Library, keys uint64, f func() error,
) (out [len(splitClients)]load.Outcome, err error) {
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i, client := range clients {
		steady := load.PacedCallers{
			Library: client, Readers: 8, Writers: 8, Every: 10 * time.Millisecond, Keys: keys, Value: clusterValue(),
		}
		wg.Go(func() { out[i] = steady.Run(ctx, stop) })
	}
	err = f()
	close(stop)
	wg.Wait()
	return out, err
}

func (m *splitRounds) add(client int, before, with *load.Outcome) {
	longest := func(o *load.Outcome) float64 { return float64(max(o.Get.Max(), o.Set.Max())) / 1e6 }
	l := &m.longest[client]
	l.before = append(l.before, longest(before))
	l.with = append(l.with, longest(with))
	l.added = append(l.added, max(longest(with)-longest(before), 0))
	m.failed = append(m.failed, float64(before.Failed+with.Failed))
	if err := errors.Join(before.Err, with.Err); err != nil && m.note == "" {
		m.note = err.Error()
	}
}

func (m *splitRounds) results(row string, entries uint64) []stats.Result {
	work := fmt.Sprintf("a partition of %s entries of 100 B splits under load", stats.Format(float64(entries)))
	line := func(metric, unit string, ours stats.Series, p stats.Promise) stats.Result {
		return stats.Result{Row: row, Work: work, Metric: metric, Unit: unit, Ours: ours, Promise: p}
	}
	failed := line("requests that failed, most of any round", "requests",
		stats.Series{maximum(m.failed)}, stats.Promise{Kind: stats.AtMost, Limit: 0})
	failed.Note = m.note
	results := []stats.Result{failed}
	for i, client := range splitClients {
		l := &m.longest[i]
		results = append(results,
			line(client+": what the split adds to the longest request", "ms", l.added,
				stats.Promise{Kind: stats.AtMost, Limit: 100}),
			line(client+": longest request before", "ms", l.before, stats.Promise{}),
			line(client+": longest request during the split", "ms", l.with, stats.Promise{}))
	}
	return append(results, line("time until the moved keys are deleted", "s", m.seconds, stats.Promise{}))
}
