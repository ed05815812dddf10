package rows

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// The rows about the archive. SeaweedFS runs on the same machine, and takes its share of the processors.

// archiveRow returns a row that has an object store.
func archiveRow(name, title string, run func(context.Context, *archiving) ([]stats.Result, error)) Row {
	return Row{Name: name, Title: title, Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
		store, err := peer.StartObjectStore(ctx, env.Dir, env.Installed, env.Log)
		if err != nil {
			return nil, err
		}
		a := &archiving{Env: env, row: name, cluster: env.Clusters.Vega}
		a.cluster.Variables = store.Variables()
		a.node = peer.Vega{Program: a.cluster.Program, Variables: store.Variables()}
		results, err := run(ctx, a)
		return results, errors.Join(err, store.Kill(), store.Remove())
	}}
}

// archiving has servers that know the object store.
type archiving struct {
	*Env
	row     string
	cluster peer.VegaCluster
	node    peer.Vega
	places  int
}

// begin gives a cluster a new archive, and waits until that has all data.
func (a *archiving) begin(ctx context.Context, addrs ...string) (place string, err error) {
	a.places++
	place = fmt.Sprint(peer.Bucket, "/archive-", a.places)
	const attempts = 10 // SeaweedFS may be slow at first
	for range attempts {
		_, err = peer.Admin(ctx, addrs, fmt.Sprintf(`{"op":"settings","key":"archive","value":%q}`, place))
		if err == nil {
			return place, awaitArchive(ctx, addrs...)
		}
		a.Log("%v", err)
	}
	return "", err
}

// awaitArchive waits until the archive has all writes so far.
func awaitArchive(ctx context.Context, addrs ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for begun := time.Now(); ; {
		waited := time.Since(begun)
		var s struct {
			Archive struct {
				Whole bool
				LagMs int64 `json:"lag_ms"`
				Error string
			}
		}
		text, err := peer.Admin(ctx, addrs, `{"op":"status"}`)
		if err == nil {
			err = json.Unmarshal(text, &s)
		}
		if err != nil || s.Archive.Whole && s.Archive.LagMs < waited.Milliseconds() {
			return err
		}
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("the archive is not up to date (%s): %w", s.Archive.Error, err)
		}
	}
}

// imported starts a single node with the data of an archive.
func (a *archiving) imported(ctx context.Context, place string) (*peer.Server, error) {
	node := a.node
	node.More = []string{"--import", place}
	return node.Start(ctx, a.Dir, peer.Always)
}

// randomValues is a library that replaces each value by random bytes. Equal values would be compressed to nothing.
type randomValues struct {
	load.Library
	block string
}

func withRandomValues(l load.Library) load.Library {
	block := make([]byte, 64<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(block) // it never fails
	return randomValues{l, string(block)}
}

func (r randomValues) Set(ctx context.Context, key, value string) error {
	at := rand.IntN(len(r.block) - len(value))
	return r.Library.Set(ctx, key, r.block[at:at+len(value)])
}

func archiveWritesRow() Row {
	const title = "quorum writes with the history and an archive, beside the same without"
	return archiveRow("archive-writes", title, func(ctx context.Context, a *archiving) (_ []stats.Result, err error) {
		off := a.cluster
		off.Args = append(slices.Clip(off.Args), "--history", "0")
		sides, closeAll, err := a.clusterSides(ctx, a.cluster, off, a.cluster)
		if err != nil {
			return nil, err
		}
		defer closeAll(&err)
		sides[1].label, sides[2].label = "both off", "only the history"
		for _, s := range sides {
			s.library = withRandomValues(s.library)
		}
		addrs := sides[0].cluster.Addrs()
		if _, err := a.begin(ctx, addrs...); err != nil {
			return nil, err
		}
		results, err := a.compare(ctx, sides, true, a.row, a.row,
			"quorum writes of 100 random bytes with the history and an archive in S3, 1,000 callers", atLeast(0.9))
		return results, errors.Join(err, awaitArchive(ctx, addrs...))
	})
}

func archiveLossRow() Row {
	const title = "the writes that are lost when all nodes are destroyed under full load"
	return archiveRow("archive-loss", title, func(ctx context.Context, a *archiving) ([]stats.Result, error) {
		var seconds rounds
		for range a.Rounds {
			lost, err := a.destroy(ctx)
			if err != nil {
				return nil, err
			}
			seconds.ours = append(seconds.ours, lost.Seconds())
		}
		return []stats.Result{seconds.result(a.row, "`kill -9` of all nodes under 1,000 callers, then `--import`",
			"age of the oldest lost write", "s", stats.Promise{Kind: stats.AtMost, Limit: 2})}, nil
	})
}

// clocks is the number of keys that get the present time again and again. Each partition has some of them.
const clocks = 64

func clockKey(i int) string { return "clock:" + strconv.Itoa(i) }

// destroy kills a busy cluster at a random moment. It returns how far the oldest restored clock is behind that.
func (a *archiving) destroy(ctx context.Context) (lost time.Duration, err error) {
	sides, closeAll, err := a.clusterSides(ctx, a.cluster)
	if err != nil {
		return 0, err
	}
	defer closeAll(&err)
	s := sides[0]
	place, err := a.begin(ctx, s.cluster.Addrs()...)
	if err != nil {
		return 0, err
	}
	busy, stop := context.WithCancel(ctx)
	var callers sync.WaitGroup
	work := a.callers(withRandomValues(s.library), true)
	work.Duration = time.Hour
	ended := make(chan error, 1)
	callers.Go(func() {
		_, _, err := work.Run(busy)
		ended <- err
	})
	for i := range clocks {
		callers.Go(func() {
			for s.library.Set(busy, clockKey(i), strconv.FormatInt(time.Now().UnixMilli(), 10)) == nil {
			}
		})
	}
	select {
	case err = <-ended:
	case <-time.After(max(a.measureFor(), 2*time.Second) + rand.N(time.Second)):
	}
	killedAt := time.Now()
	for _, n := range s.cluster.Nodes { // a kill waits for the process, and the others would upload meanwhile
		err = errors.Join(err, n.Proc.Pause())
	}
	err = errors.Join(err, s.cluster.Stop())
	stop()
	callers.Wait()
	if err != nil {
		return 0, err
	}
	node, err := a.imported(ctx, place)
	if err != nil {
		return 0, err
	}
	c := node.Client()
	defer c.Close()
	for i := 0; i < clocks && err == nil; i++ {
		var ms int64
		ms, err = c.Get(ctx, clockKey(i)).Int64()
		lost = max(lost, killedAt.Sub(time.UnixMilli(ms)))
	}
	return lost, errors.Join(err, node.Kill(), node.Remove())
}

func archiveRestoreRow() Row {
	const title = "restoring 5 M keys from an archive in S3, beside Redis with a local file"
	return archiveRow("archive-restore", title, func(ctx context.Context, a *archiving) ([]stats.Result, error) {
		keys := a.scaled(manyEntries)
		place, err := a.fillArchive(ctx, keys)
		if err != nil {
			return nil, err
		}
		kind, err := peer.Redis8.Find(ctx, a.Installed, a.Log)
		if err != nil {
			return nil, err
		}
		redis, err := kind.Start(ctx, a.Dir, peer.InMemory)
		if err != nil {
			return nil, err
		}
		defer func() { _ = redis.Stop(false) }() // killed already in most cases
		if err := errors.Join(fillAndSave(ctx, redis, keys), redis.Kill()); err != nil {
			return nil, err
		}
		var seconds rounds
		err = a.alternate([]*side{{kind: a.node, ours: true}, {kind: kind}}, func(_ int, s *side) (err error) {
			server, begin := redis, time.Now()
			if s.ours {
				server, err = a.imported(ctx, place)
			} else {
				_, err = redis.Restart(ctx)
			}
			if err != nil {
				return err
			}
			seconds.add(s, time.Since(begin).Seconds())
			err = errors.Join(expectEntries(ctx, server, keys), server.Kill())
			if s.ours {
				err = errors.Join(err, server.Remove())
			}
			return err
		})
		work := fmt.Sprintf("`vega-server --import` of an archive in S3 with %s keys, a tenth of them written after "+
			"the bases", stats.Format(float64(keys)))
		return []stats.Result{seconds.result(a.row, work, "time until all keys are there", "s", atMost(1.5))}, err
	})
}

// fillArchive returns an archive with the keys of fillAndSave: nine tenths in bases, and the others in records.
func (a *archiving) fillArchive(ctx context.Context, keys uint64) (place string, err error) {
	node := a.node
	node.More = []string{"--partitions", "6"} // as three nodes have
	s, err := node.Start(ctx, a.Dir, peer.Never)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.Kill(), s.Remove()) }()
	values := load.NewValues(valueBytes, 1)
	if err := load.Fill(ctx, s.Addr, load.RESP, 0, keys-keys/10, values); err != nil {
		return "", err
	}
	if place, err = a.begin(ctx, s.Addr); err != nil {
		return "", err
	}
	if err := load.Fill(ctx, s.Addr, load.RESP, keys-keys/10, keys, values); err != nil {
		return "", err
	}
	return place, awaitArchive(ctx, s.Addr)
}
