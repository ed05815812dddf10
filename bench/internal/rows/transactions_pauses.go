package rows

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// coordinatorRow is failoverRow for transfers across partitions. The killed node is always the coordinator.
func coordinatorRow() Row {
	const name = "coordinator-killed"
	return Row{
		Name:  name,
		Title: "coordinator killed: first transfer across partitions that succeeds again",
		Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
			kinds := env.ourKinds(peer.LeadersSpread)[:1]
			return env.withBanks(ctx, kinds, func(banks []*bankSide) ([]stats.Result, error) {
				return env.killCoordinators(ctx, name, banks[0])
			})
		},
	}
}

func (e *Env) killCoordinators(ctx context.Context, row string, b *bankSide) ([]stats.Result, error) {
	w := startWriters(ctx, manyPartitions, func(ctx context.Context, writer int) error {
		// A transfer that is cancelled has an unknown outcome, so the accounts could not be checked.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		to := load.Account{Tag: (writer + 1) % manyPartitions, Number: 1}
		return b.Transfer(ctx, load.Account{Tag: writer}, to)
	})
	all := make([]int, manyPartitions)
	for i := range all {
		all[i] = i
	}
	out, err := e.timeKills(ctx, b.cluster, w, func(int) (*peer.Server, []int, error) {
		coordinator, _, err := b.cluster.Roles(ctx)
		return coordinator, all, err
	})
	if err != nil {
		return nil, err
	}
	if err := w.first.Load(); err != nil {
		return nil, fmt.Errorf("%d transfers have failed, the first with: %w", w.failed.Load(), *err)
	}
	work := fmt.Sprintf("coordinator killed, %d times, 12 callers: until a transfer across partitions succeeds",
		e.kills())
	return out.results(row, work, "caller"), nil
}

// backupRow is the slowest write of one caller during a backup. The cluster is almost empty, so that the
// barrier causes the pause, and not the copying.
func backupRow() Row {
	const name = "backup-pause"
	return Row{
		Name:  name,
		Title: "pause of writes during a backup, beside the time of a write",
		Run: func(ctx context.Context, env *Env) (results []stats.Result, err error) {
			cluster, err := env.Clusters.Vega.WithPartitions(manyPartitions).Start(ctx, env.Dir)
			if err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, cluster.Stop()) }()
			vega, err := load.OpenVega(ctx, cluster.Addrs()...)
			if err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, vega.Close()) }()
			keys := keyOfEach(manyPartitions)
			if err := vega.SetBatch(ctx, keys, clusterValue()); err != nil {
				return nil, err
			}
			result := func(during string) stats.Result {
				return stats.Result{
					Row: name, Work: fmt.Sprintf("one caller writes during %s, %d times", during, env.kills()),
					Metric: "slowest write", Unit: "ms", Peer: "the median write without a backup:",
					Others: []stats.Other{{Peer: "the slowest write without a backup:"}},
				}
			}
			barrier, whole := result("the barrier of a backup"), result("a whole backup")
			barrier.Promise = atMost(5)
			wholeBackup := func() error { return takeBackup(ctx, vega.Client(), len(keys)) }
			for range env.kills() {
				if err := addEvent(ctx, vega, keys, &whole, wholeBackup); err != nil {
					return nil, err
				}
				if err := addBarrier(ctx, vega, keys, &barrier); err != nil {
					return nil, err
				}
			}
			return []stats.Result{barrier, whole}, nil
		},
	}
}

// takeBackup reads a backup, and checks its number of keys.
func takeBackup(ctx context.Context, db backup.Cluster, keys int) error {
	m, err := backup.Stream(ctx, db, io.Discard, backup.Options{})
	if err == nil && m.Entries != uint64(keys) {
		return fmt.Errorf("the backup has %d keys instead of %d", m.Entries, keys)
	}
	return err
}

// addBarrier is addEvent for the barrier of a backup. The client reads the files after the measurement.
func addBarrier(ctx context.Context, vega *load.Vega, keys []string, r *stats.Result) error {
	db := &stopAfterBarrier{Cluster: vega.Client(), reached: make(chan struct{}), resume: make(chan struct{})}
	ended := make(chan error, 1)
	err := addEvent(ctx, vega, keys, r, func() error {
		go func() { ended <- takeBackup(ctx, db, len(keys)) }()
		select {
		case <-db.reached:
			return pause(ctx, barrierFinished)
		case err := <-ended:
			return fmt.Errorf("the backup has ended before its barrier: %w", err)
		}
	})
	close(db.resume)
	if err != nil {
		return err
	}
	return <-ended
}

// barrierFinished is long enough for all partitions to unlock after a barrier was acknowledged.
const barrierFinished = 20 * time.Millisecond

// stopAfterBarrier delays the reply to a backup's first request, which is its barrier, until resume is closed.
type stopAfterBarrier struct {
	backup.Cluster
	first           sync.Once
	reached, resume chan struct{}
}

func (s *stopAfterBarrier) Forward(ctx context.Context, partition int, req *wire.Request, reply *wire.Response) error {
	err := s.Cluster.Forward(ctx, partition, req, reply)
	s.first.Do(func() { close(s.reached) })
	<-s.resume
	return err
}

// addEvent times the writes during an event, and then for as long without one.
func addEvent(ctx context.Context, vega *load.Vega, keys []string, r *stats.Result, event func() error) error {
	begin := time.Now()
	during, err := timeWrites(ctx, vega, keys, event)
	if err != nil {
		return err
	}
	took := time.Since(begin)
	without, err := timeWrites(ctx, vega, keys, func() error { return pause(ctx, took) })
	if err != nil {
		return err
	}
	r.Ours = append(r.Ours, slices.Max(during))
	r.Theirs = append(r.Theirs, without.Median())
	r.Others[0].Series = append(r.Others[0].Series, slices.Max(without))
	return nil
}

// timeWrites writes the keys in turn while event runs, and returns the time of each write in ms.
func timeWrites(ctx context.Context, l load.Library, keys []string, event func() error) (stats.Series, error) {
	ended := make(chan error, 1)
	go func() { ended <- event() }()
	var times stats.Series
	for {
		begin := time.Now()
		if err := l.Set(ctx, keys[len(times)%len(keys)], clusterValue()); err != nil {
			return nil, errors.Join(err, <-ended)
		}
		times = append(times, 1000*time.Since(begin).Seconds())
		select {
		case err := <-ended:
			return times, err
		default:
		}
	}
}
