//go:build simulated

package world

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// replay is a workload that reads the cluster's change log, which includes the writes of all other
// workloads, and applies it to its own tables. At the end, those tables must contain the same data
// as the cluster.
type replay struct {
	*user
	source  changelog.History
	merger  *changelog.Merger
	applier *redo.Applier
	tables  map[int]*store.Table
	lost    bool // whether the next records are missing from all nodes
	stop    context.CancelFunc
	// afterEach is called after each transaction. If it returns an error, the run fails.
	afterEach func() error
}

func newReplay(w *World) *replay {
	l := &replay{user: w.newUser("replay", 1), applier: redo.NewApplier(types.Table()), tables: map[int]*store.Table{}}
	var start changelog.Position
	for number := range w.cfg.Partitions {
		start = append(start, changelog.Cursor{Partition: number})
		l.tables[number] = store.New(store.Options{Stripes: 1})
	}
	l.source = changelog.OpenHistory(l.client, changelog.HistoryOptions{WaitMs: 1000})
	l.merger = changelog.NewMerger(start)
	return l
}

func (l *replay) run(context.Context) {
	reading, stop := context.WithCancel(context.Background())
	l.stop = stop
	go func() {
		l.lost = l.w.readerEnded(reading, changelog.Follow(reading, l.source, l.merger, l.apply, nil))
	}()
}

// mayLoseChangeLog reports whether the cluster can legitimately have lost change log records. This
// happens if the last copy of a record is lost with its disk or node, or is deleted early because of
// a clock that is wrong by a large part of the retention time. Only faults that have actually
// occurred count.
func (w *World) mayLoseChangeLog() bool {
	lostRecords := slices.ContainsFunc(w.machines, func(m *machine) bool { return m.gone || m.disk.harmed })
	tolerance := time.Minute
	if w.cfg.uses(featureRetention) {
		tolerance = 0
	}
	return lostRecords || w.skew.total() > tolerance
}

// readerEnded checks the error that stopped a change log reader, and fails the run if the error is
// unexpected. It reports whether the reader stopped at a legitimate gap.
func (w *World) readerEnded(ctx context.Context, err error) (gap bool) {
	switch {
	case ctx.Err() != nil, errors.Is(err, client.ErrClosed):
	case errors.Is(err, client.ErrCompacted) && w.mayLoseChangeLog():
		w.countEvent("feed: gaps")
		return true
	default:
		w.fail("a change log reader stopped: %v", err)
	}
	return false
}

// apply applies a transaction to the tables.
func (l *replay) apply(t *changelog.Transaction) error {
	l.w.countEvent("feed: transactions")
	for _, part := range t.Parts {
		if err := l.applier.Apply(l.tables[part.Partition], part.Record); err != nil {
			return err
		}
		if part.Split.At != 0 {
			l.split(l.tables[part.Partition], part.Split)
		}
	}
	// A blackout can leave a transaction partially applied, and the change log then says so too.
	mayBeTorn := time.UnixMilli(t.Time()).Before(l.w.blackoutsEnded.Add(l.w.skew.ahead))
	if t.Partial && !mayBeTorn && !l.w.mayLoseChangeLog() { // a lost part is harmless if it changed nothing
		return fmt.Errorf("at %v, the change log contains half of a transaction", l.merger.Position())
	}
	return l.afterEach()
}

// find returns a copy of key's value in the tables, or "" if the key does not exist.
func (l *replay) find(key string) (value string) {
	for _, table := range l.tables {
		withEntry(table, []byte(key), func(_ *store.Stripe, _ uint64, e *store.Entry) { value = string(valueOf(e)) })
	}
	return value
}

// withEntry calls f with key's entry in t, if the key exists.
func withEntry(t *store.Table, key []byte, f func(s *store.Stripe, h uint64, e *store.Entry)) {
	s, h := t.LockKey(key)
	defer s.Unlock()
	var e store.Entry
	if s.Find(h, key, &e) {
		f(s, h, &e)
	}
}

func keysOf(t *store.Table) (keys [][]byte) {
	view := t.NewView()
	defer view.Close()
	for page := view.Next(nil); len(page) > 0; page = view.Next(page[:0]) {
		for i := range page {
			keys = append(keys, bytes.Clone(page[i].Key))
		}
	}
	return keys
}

// split replays a partition split by moving the keys in slots from split.At upward to a new table.
func (l *replay) split(parent *store.Table, split changelog.Split) {
	child := store.New(store.Options{Stripes: 1})
	l.tables[split.Into] = child
	for _, key := range keysOf(parent) {
		if ring.Slot(key) < split.At {
			continue
		}
		withEntry(parent, key, func(s *store.Stripe, h uint64, e *store.Entry) {
			to := child.Stripe(0)
			to.Lock()
			to.PutCopy(child.Hash(key), key, e, store.Meta{Version: e.Version, ExpireAt: e.ExpireAt, Kind: e.Kind})
			to.Unlock()
			s.Delete(h, key)
		})
	}
}

func (l *replay) check(ctx context.Context) {
	defer l.stop()
	l.w.eventually(ctx, "comparing the replayed change log", func() error {
		if l.lost || len(l.w.result.Broken) > 0 {
			return nil
		}
		want, err := scanAll(ctx, l.client, 1000, 0)
		if err == nil {
			err = l.compare(want)
		}
		if err == nil {
			l.w.countEvent("feed: replays compared")
		}
		return err
	})
}

// compare returns an error unless the tables contain the same entries as the scan result want. It
// ignores keys that may have expired.
func (l *replay) compare(want map[string]client.Entry) (err error) {
	unseen := maps.Clone(want)
	for _, number := range slices.Sorted(maps.Keys(l.tables)) { // splits may arrive in any order
		for _, key := range keysOf(l.tables[number]) {
			withEntry(l.tables[number], key, func(_ *store.Stripe, _ uint64, e *store.Entry) {
				delete(unseen, string(key))
				if w, found := want[string(key)]; !l.matches(e, w, found) {
					err = fmt.Errorf("the replay has %q at version %d with the value %.80q, but the cluster has %+v",
						key, e.Version, valueOf(e), w)
				}
			})
		}
	}
	for key := range unseen {
		err = cmp.Or(err, fmt.Errorf("the replay is missing %q at position %v", key, l.merger.Position()))
	}
	return err
}

// matches reports whether a replayed entry agrees with the result of a scan.
func (l *replay) matches(e *store.Entry, scanned client.Entry, found bool) bool {
	expiresAt := time.UnixMilli(e.ExpireAt)
	switch {
	case e.Definitions() != nil: // scans do not return definitions
		return true
	case !found:
		return e.ExpireAt != 0 && time.Until(expiresAt) <= l.w.skew.ahead+time.Second
	}
	sameExpiry := e.ExpireAt == 0 || scanned.ExpiresAt.Equal(expiresAt)
	return sameExpiry && scanned.Version == e.Version && bytes.Equal(scanned.Value, valueOf(e))
}
