package putback

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/undo"
)

// Mode selects what Put does with the keys that exist now.
type Mode int

// The values of Mode.
const (
	KeepPresent Mode = iota // only missing keys are written
	Overwrite               // keys get their old values
	Exact                   // also, the selected keys that the backup lacks are deleted
)

// command describes a run for the audit log.
func (m Mode) command() string {
	return [...]string{KeepPresent: "undo", Overwrite: "undo --overwrite", Exact: "undo --exact"}[m]
}

// Options configure Put.
type Options struct {
	Only     undo.Selection
	Mode     Mode
	DryRun   bool // only count
	Now      func() time.Time
	Progress *loader.Progress
}

// Counts are numbers of selected keys.
type Counts struct {
	Missing int `json:"missing"` // the backup has them, and the cluster has not
	Present int `json:"present"` // both have them
	Newer   int `json:"newer"`   // only the cluster has them
	Expired int `json:"expired"` // the backup has them, but their time is over
	// Gone is how many keys fewer than expected exist at the end. They were evicted, have expired, or were deleted
	// by clients. Keys that clients create meanwhile hide as many.
	Gone int `json:"gone"`
	// Kept has up to MaxKept of the existing keys, if they have kept their values. They are sorted, as stored.
	Kept []string `json:"-"`
}

// MaxKept limits Counts.Kept.
const MaxKept = 1000

// keep names a key that the backup has, and that is not written.
func (c *Counts) keep(key []byte) {
	if len(c.Kept) < MaxKept {
		c.Kept = append(c.Kept, string(key))
	}
}

const (
	putConcurrency = 8
	deletesAtOnce  = 1000
)

// Put writes the selected keys of a backup into a running cluster, like a client and not at one moment. It
// keeps the names of the cluster's selected keys in memory. After an error, it can be called again.
func Put(ctx context.Context, db *client.Client, b *backup.Backup, o Options) (Counts, error) {
	present, err := selectedKeys(ctx, db, o.Only)
	if err == nil && !o.DryRun {
		_, err = loader.Announce(ctx, db, o.Mode.command(), 0)
	}
	if err != nil {
		return Counts{}, err
	}
	var newer map[string]struct{}
	if o.Mode == Exact && !o.DryRun { // delete first, so that the old keys fit into memory
		counting := o
		counting.DryRun = true
		newer = maps.Clone(present)
		if _, err := load(ctx, db, b, counting, newer); err != nil {
			return Counts{}, err
		}
		if err := deleteAll(ctx, db, slices.Sorted(maps.Keys(newer))); err != nil {
			return Counts{}, err
		}
	}
	counts, err := load(ctx, db, b, o, present)
	if err != nil || o.DryRun {
		return counts, err
	}
	after, err := selectedKeys(ctx, db, o.Only)
	counts.Gone = max(counts.Missing+counts.Present+counts.Newer-len(newer)-len(after), 0)
	return counts, err
}

func selectedKeys(ctx context.Context, db *client.Client, only undo.Selection) (map[string]struct{}, error) {
	keys := map[string]struct{}{}
	if only.Key != nil {
		stored := string(only.Key.Stored())
		count, err := db.Do(ctx, "EXISTS", stored)
		if count == int64(1) {
			keys[stored] = struct{}{}
		}
		return keys, err
	}
	for e, err := range db.Scan(ctx, client.WithKeysOnly(), client.WithAllTypes()) {
		if err != nil {
			return nil, err
		}
		if only.Has([]byte(e.Key)) {
			keys[e.Key] = struct{}{}
		}
	}
	return keys, nil
}

// load counts and writes the entries of a backup. It removes their keys from present.
func load(
	ctx context.Context, db *client.Client, b *backup.Backup, o Options, present map[string]struct{},
) (Counts, error) {
	next, stop := iter.Pull2(b.All(ctx))
	defer stop()
	in := &oldEntries{Options: o, next: next, unmatched: present}
	var late Counts // of keys that were missing, but exist when they are written
	err := loader.Load(ctx, in, loader.LoadOptions{
		Name: "the old state", Store: loader.StoreIn(db, o.Mode == KeepPresent),
		Concurrency: putConcurrency, Now: o.Now,
		OnPresent: func(key []byte) {
			late.Present++
			late.keep(key)
		},
	}, cmp.Or(o.Progress, new(loader.Progress)))
	if err == nil && !o.DryRun {
		err = in.indexes.Put(ctx, db, o.Mode)
	}
	c := in.counts
	c.Missing -= late.Present
	c.Present += late.Present
	c.Newer = len(present)
	c.Kept = append(late.Kept, c.Kept...)
	c.Kept = c.Kept[:min(len(c.Kept), MaxKept)]
	slices.Sort(c.Kept)
	return c, err
}

func deleteAll(ctx context.Context, db *client.Client, keys []string) error {
	for some := range slices.Chunk(keys, deletesAtOnce) {
		var b client.Batch
		for _, key := range some {
			b.Delete(key)
		}
		results, err := db.Batch(ctx, &b)
		for i := range results {
			if failed := results[i].Err(); !errors.Is(failed, client.ErrNotFound) {
				err = cmp.Or(err, failed)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// oldEntries counts the entries of a backup, and returns those that are to be written.
type oldEntries struct {
	Options
	next      func() (backup.Entry, error, bool)
	unmatched map[string]struct{} // the cluster's keys that the backup has not had so far
	counts    Counts
	indexes   Indexes // they do not count as keys
}

func (r *oldEntries) Read(out *loader.Record) error {
	for {
		e, err, ok := r.next()
		if !ok || err != nil {
			return cmp.Or(err, io.EOF)
		}
		switch {
		case !r.Only.Has(e.Key), r.indexes.Take(e):
		case r.count(&e) && !r.DryRun:
			*out = loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed, Accepted: true, ExpireAt: e.ExpireAt}
			return nil
		}
	}
}

// count reports whether an entry is to be written.
func (r *oldEntries) count(e *backup.Entry) bool {
	if e.ExpireAt != 0 && e.ExpireAt <= r.Now().UnixMilli() {
		r.counts.Expired++
		return false
	}
	if _, present := r.unmatched[string(e.Key)]; !present {
		r.counts.Missing++
		return true
	}
	delete(r.unmatched, string(e.Key))
	r.counts.Present++
	if r.Mode == KeepPresent {
		r.counts.keep(e.Key)
	}
	return r.Mode != KeepPresent
}
