//go:build faketime

package world

import (
	"bytes"
	"context"
	"io"
	"iter"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/raftloop"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// restoreElsewhere restores the newest backup into a second cluster with another number of
// partitions, while faults happen there. That cluster must then hold the same entries, except for
// expired ones. The first cluster has stopped.
func (w *World) restoreElsewhere() {
	l := w.workloads.backups
	if l == nil || len(w.result.Broken) > 0 || w.cfg.uses(featureLarge) || w.cfg.uses(featureLimits) {
		// their values exceed the usual limit
		return
	}
	from, err := backup.Open(backup.Local(l.disk, l.newest))
	if err != nil {
		w.fail("%s cannot be opened any more: %v", l.newest, err)
		return
	}
	w.phase("restore")
	cfg := w.cfg
	cfg.Seed = ^cfg.Seed
	cfg.Nodes = pick(l.rng, []int{1, 3})
	cfg.Partitions = from.Partitions%3 + 1
	cfg.Clients = 1
	cfg.Features, cfg.EveryMs = "none", 200
	raftloop.TheWitness, exchange.TheWitness = nil, nil // events are recorded for the first cluster only
	second := newWorld(cfg)
	second.result = w.result
	second.restoring = true
	defer second.stop()
	if second.born() && second.restore(from) {
		want, _ := l.read(from)
		second.holds(want)
	}
}

// restore loads a backup as vega-client cluster restore does. After a failure it begins again, as
// an operator would.
func (w *World) restore(from *backup.Backup) bool {
	ctx, cancel := timeLimit(time.Minute)
	defer cancel()
	db := w.clients[0].client
	if t, err := db.Topology(ctx); err != nil || from.Fits(t.ClusterID) == nil {
		w.fail("a backup of cluster %s passes for one of cluster %s: %v", from.ClusterID, t.ClusterID, err)
	}
	var faults sync.WaitGroup
	defer faults.Wait()
	faults.Go(func() {
		safety, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		w.plague(safety)
		w.heal()
	})
	return w.eventually(ctx, "a restore", func() error {
		next, stop := iter.Pull2(from.All(ctx))
		defer stop()
		return loader.Load(ctx, slowRecords(next), loader.LoadOptions{
			Store:     loader.StoreIn(db, false),
			Retry:     loader.Retry,
			BatchSize: 16,
		}, &loader.Progress{})
	})
}

// slowRecords reads the entries of a backup so slowly that faults happen meanwhile.
type slowRecords func() (backup.Entry, error, bool)

func (next slowRecords) Read(r *loader.Record) error {
	time.Sleep(4 * time.Millisecond)
	e, err, ok := next()
	if !ok {
		return io.EOF
	}
	*r = loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed, ExpireAt: e.ExpireAt}
	return err
}

// holds compares the data of the cluster with the entries of a backup.
func (w *World) holds(want map[string]client.Entry) {
	ctx, cancel := w.liveness()
	defer cancel()
	var got map[string]client.Entry
	if !w.eventually(ctx, "a scan after a restore", func() (err error) {
		got, err = scanAll(ctx, w.clients[0].client, 1000, 0)
		return err
	}) {
		return
	}
	w.happened("backups: restored")
	for key, e := range want {
		g, found := got[key]
		delete(got, key)
		if !found && !e.ExpiresAt.IsZero() && time.Until(e.ExpiresAt) <= w.skew.ahead+time.Second {
			continue
		}
		if !found || !bytes.Equal(g.Value, e.Value) || g.Typed != e.Typed || !g.ExpiresAt.Equal(e.ExpiresAt) {
			w.fail("the backup has %+v, and the restored cluster %+v", e, g)
		}
	}
	for key := range got {
		if !strings.HasPrefix(key, "alive-") { // see keyIn
			w.fail("the restored cluster has %s, which is not in the backup", key)
		}
	}
}
