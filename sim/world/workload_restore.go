//go:build simulated

package world

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// restoreElsewhere restores the newest backup into a second cluster with a different number of
// partitions, while faults are injected into that cluster. Afterwards, the second cluster must
// contain the same entries as the backup, except for those that have expired. It is called after
// the first cluster has stopped.
func (w *World) restoreElsewhere() {
	l := w.workloads.backups
	if l == nil || len(w.result.Broken) > 0 || w.cfg.uses(featureLarge) || w.cfg.uses(featureLimits) {
		// These two features write values that exceed the second cluster's size limit.
		return
	}
	from, err := backup.Open(backup.Local(l.disk, l.newest))
	if err != nil {
		w.fail("%s can no longer be opened: %v", l.newest, err)
		return
	}
	w.phase("restore")
	// Record events only for the first cluster.
	raftgroup.SimObserver = nil
	exchange.SimObserver = nil
	// The second cluster has one or three nodes, and one to three partitions, but never as many
	// partitions as the backup.
	second := w.secondWorld(pick(l.rng, []int{1, 3}), from.Partitions%3+1)
	defer second.stop()
	want, _ := l.read(from)
	large := largeEntries(l.rng)
	if second.startCluster() && second.restore(from, large, l.rng) {
		for _, e := range large {
			want[string(e.Key)] = client.Entry{
				Key: string(e.Key), Value: e.Value, Typed: true, ExpiresAt: time.UnixMilli(e.ExpireAt),
			}
		}
		second.checkContents(want, from.Files)
		w.countEvent("backups: restored")
	}
}

// secondWorld returns a new cluster that will receive w's data. It uses the same kinds of faults as
// w.
func (w *World) secondWorld(nodes, partitions int) *World {
	cfg := w.cfg
	cfg.Seed = ^cfg.Seed
	cfg.Nodes = nodes
	cfg.Partitions = partitions
	cfg.Clients = 1
	cfg.Features = "none"
	cfg.EveryMs = 200
	second := newWorld(cfg)
	second.result = w.result
	second.restoring = true
	second.receivesDatabases = w.cfg.uses(featureDatabases)
	return second
}

// largeElements is the length of each list that largeEntries returns. Restoring such a list takes
// three VEGA STAGE chunks.
const largeElements = 600

// largeEntries returns large lists to restore along with the backup. They are generated here
// because they would not fit in the first cluster.
func largeEntries(rng *rand.Rand) (all []backup.Entry) {
	for range 2 {
		v := rdb.Value{Type: rdb.List}
		for range largeElements {
			v.Elements = append(v.Elements, rdb.Element{Value: fmt.Appendf(nil, "%1000x", rng.Uint64())})
		}
		all = append(all, backup.Entry{
			Key: fmt.Append(nil, "large-", rng.Uint32()), Value: rdb.Dump(&v), Typed: true,
			ExpireAt: time.Now().Add(24 * time.Hour).UnixMilli(),
		})
	}
	return all
}

// restore loads a backup and the additional entries in large, in the same way as "vega-client
// restore", while a partition is being split. The first attempt is interrupted. After each failure,
// it starts over, as an operator would.
func (w *World) restore(from *backup.Backup, large []backup.Entry, rng *rand.Rand) bool {
	ctx, cancel := timeLimit(time.Minute)
	db := w.clients[0].client
	if t, err := db.Topology(ctx); err != nil || from.CheckCluster(t.ClusterID) == nil {
		w.fail("a backup of cluster %s was accepted as a backup of cluster %s (error: %v)",
			from.ClusterID, t.ClusterID, err)
	}
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	background.Go(func() {
		safety, cancel := timeLimit(500 * time.Millisecond)
		defer cancel()
		w.injectFaults(safety)
		w.heal()
	})
	background.Go(w.operator.splitFirst)
	for _, e := range large {
		background.Go(func() { w.checkAllOrNothing(ctx, string(e.Key)) })
	}
	load := func(ctx context.Context) error {
		offset, err := from.Versions().NextOffset(time.Now())
		if err != nil {
			return err
		}
		if _, err := loader.Announce(ctx, db, "backup", offset); err != nil {
			return err
		}
		next, stop := iter.Pull2(from.All(ctx))
		defer stop()
		return loader.Load(ctx, &slowRecords{large, next}, loader.LoadOptions{
			Store:     loader.StoreIn(db, false),
			BatchSize: 1 + rng.IntN(16),
		}, &loader.Progress{})
	}
	interrupted, stop := timeLimit(upTo(rng, 300*time.Millisecond))
	defer stop()
	if load(interrupted) != nil {
		w.countEvent("backups: restore interrupted")
	}
	return w.eventually(ctx, "a restore", func() error { return load(ctx) })
}

// checkAllOrNothing reads one of the lists from largeEntries repeatedly until ctx is done, and
// fails the run if it sees a partially restored list.
func (w *World) checkAllOrNothing(ctx context.Context, key string) {
	const script = "return redis.call('LLEN', KEYS[1]) .. ' ' .. math.min(redis.call('TTL', KEYS[1]), 1)"
	for timeutil.Sleep(ctx, 5*time.Millisecond) {
		seen, err := w.clients[0].client.Do(ctx, "EVAL_RO", script, 1, key)
		// The script returns the length and the TTL, capped at 1. The list must be either absent
		// ("0 -2") or complete with its expiry ("600 1").
		if err == nil && seen != "0 -2" && seen != fmt.Sprint(largeElements, 1) {
			w.fail("a reader saw part of %s during a restore: its length and TTL are %v", key, seen)
			return
		}
	}
}

// slowRecords yields the entries in first, followed by the entries of a backup. It is deliberately
// slow, so that faults occur during the restore.
type slowRecords struct {
	first []backup.Entry
	next  func() (backup.Entry, error, bool)
}

func (s *slowRecords) Read(r *loader.Record) (err error) {
	time.Sleep(4 * time.Millisecond)
	e := backup.Entry{}
	ok := true
	if len(s.first) > 0 {
		e = s.first[0]
		s.first = s.first[1:]
	} else if e, err, ok = s.next(); !ok {
		return io.EOF
	}
	*r = loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed, Accepted: true, ExpireAt: e.ExpireAt}
	return err
}

// checkContents verifies that the cluster contains exactly the entries in want, which come from a
// backup or from another cluster. Each key's version must be higher than its version in want, and
// higher than the log index of every backup file in files.
func (w *World) checkContents(want map[string]client.Entry, files []backup.File) {
	ctx, cancel := w.liveness()
	defer cancel()
	var got map[string]client.Entry
	if !w.eventually(ctx, "a scan after a restore", func() (err error) {
		got, err = scanAll(ctx, w.clients[0].client, 1000, 0)
		return err
	}) {
		return
	}
	for key, e := range want {
		g, found := got[key]
		delete(got, key)
		if database.IsDefinitions([]byte(key), e.Value) { // scans do not return definitions
			continue
		}
		if !found && !e.ExpiresAt.IsZero() && time.Until(e.ExpiresAt) <= w.skew.ahead+time.Second {
			continue
		}
		if !found || !bytes.Equal(g.Value, e.Value) || g.Typed != e.Typed || !g.ExpiresAt.Equal(e.ExpiresAt) {
			w.fail("the backup contains %.300v, but the restored cluster contains %.300v",
				fmt.Sprint(e), fmt.Sprint(g))
		}
		reached := func(f backup.File) bool { return g.Version <= f.Index }
		if g.Version <= e.Version || slices.ContainsFunc(files, reached) {
			w.fail("after the restore, %s has version %d, which the first cluster had already reached",
				key, g.Version)
		}
	}
	for key := range got {
		if !strings.HasPrefix(key, "alive-") { // see keyIn
			w.fail("the restored cluster contains %s, which is not in the backup", key)
		}
	}
}
