package putback

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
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
}

// Result describes a run of Put.
type Result struct {
	Databases [database.Count]Counts
	// Kept has up to MaxKept of the existing keys, if they have kept their values. They are sorted, as stored.
	Kept []string
}

// Total returns the sum of all databases.
func (r *Result) Total() (sum Counts) {
	for _, c := range r.Databases {
		sum.Missing += c.Missing
		sum.Present += c.Present
		sum.Newer += c.Newer
		sum.Expired += c.Expired
		sum.Gone += c.Gone
	}
	return sum
}

// of returns the counts for the database of a selected key.
func (r *Result) of(stored []byte) *Counts {
	db, _ := database.Split(stored)
	return &r.Databases[db]
}

// MaxKept limits Result.Kept.
const MaxKept = 1000

// keep names a key that the backup has, and that is not written.
func (r *Result) keep(key []byte) {
	if len(r.Kept) < MaxKept {
		r.Kept = append(r.Kept, string(key))
	}
}

const (
	putConcurrency = 8
	deletesAtOnce  = 1000
)

// Memory estimates how many bytes Put needs for a backup.
func Memory(backup undo.Size) int64 {
	const (
		nameOverhead = 32
		batches      = putConcurrency + 2
		batchBytes   = 1 << 20 // a batch may exceed this by its last value
		// A batch is copied into a request, and leaves garbage. A large value is also decoded and encoded again.
		batchCopies, valueCopies = 3, 8
	)
	inFlight := min(backup.Bytes, batches*(batchBytes+backup.Largest))
	return backup.NameBytes + nameOverhead*backup.Keys + batchCopies*inFlight + valueCopies*backup.Largest
}

// Put writes the selected keys of a backup into a running cluster, like a client and not at one moment. It keeps the
// names of the backup's keys in memory, but not those of the cluster. After an error, it can be called again.
func Put(ctx context.Context, db *client.Client, b *backup.Backup, o Options) (*Result, error) {
	p := &putter{Options: o, db: db, names: store.New(store.Options{Stripes: 1})}
	defer p.names.Close()
	err := p.readNames(ctx, b)
	if err == nil && !o.DryRun {
		_, err = loader.Announce(ctx, db, o.Mode.command(), 0)
	}
	if err == nil {
		err = p.compare(ctx)
	}
	if err == nil {
		err = p.load(ctx, b)
	}
	if err == nil && !o.DryRun {
		err = p.countGone(ctx)
	}
	return &p.result, err
}

// putter is the state of one call of Put.
type putter struct {
	Options
	db *client.Client
	// names has the selected keys of the backup that have not expired. A key has the version 1 if the cluster has it.
	names   *store.Table
	result  Result
	indexes Indexes // they do not count as keys
}

func (p *putter) setName(key []byte, version uint64) {
	stripe, hash := p.names.LockKey(key)
	defer stripe.Unlock()
	stripe.Put(hash, key, nil, store.Meta{Version: version})
}

func (p *putter) findName(key []byte) (inBackup, inCluster bool) {
	stripe, hash := p.names.LockKey(key)
	defer stripe.Unlock()
	var e store.Entry
	inBackup = stripe.Find(hash, key, &e)
	return inBackup, inBackup && e.Version == 1
}

func (p *putter) readNames(ctx context.Context, b *backup.Backup) error {
	for e, err := range b.All(ctx) {
		switch {
		case err != nil:
			return err
		case !p.Only.Has(e.Key), p.indexes.Take(e):
		case e.ExpireAt != 0 && e.ExpireAt <= p.Now().UnixMilli():
			p.result.of(e.Key).Expired++
		default:
			p.setName(e.Key, 0)
		}
	}
	return nil
}

// compare finds out which keys the cluster has. With Exact, it deletes the newer ones, so that the old keys fit into
// the cluster's memory.
func (p *putter) compare(ctx context.Context) error {
	var newer []string
	err := p.eachKey(ctx, func(key []byte) (err error) {
		if inBackup, _ := p.findName(key); inBackup {
			p.setName(key, 1)
			return nil
		}
		p.result.of(key).Newer++
		if p.Mode == Exact && !p.DryRun {
			newer = append(newer, string(key))
		}
		if len(newer) == deletesAtOnce {
			err = deleteAll(ctx, p.db, newer)
			newer = nil
		}
		return err
	})
	if err != nil || len(newer) == 0 {
		return err
	}
	return deleteAll(ctx, p.db, newer)
}

// eachKey visits the selected keys of the cluster.
func (p *putter) eachKey(ctx context.Context, visit func(stored []byte) error) error {
	if key := p.Only.Key; key != nil {
		count, err := p.db.Do(ctx, "EXISTS", string(key.Stored()))
		if count != int64(1) {
			return err
		}
		return visit(key.Stored())
	}
	for e, err := range p.db.Scan(ctx, client.WithKeysOnly(), client.WithAllTypes()) {
		if err == nil && p.Only.Has([]byte(e.Key)) {
			err = visit([]byte(e.Key))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// load counts and writes the entries of a backup.
func (p *putter) load(ctx context.Context, b *backup.Backup) error {
	next, stop := iter.Pull2(b.All(ctx))
	defer stop()
	var late Result // of keys that were missing, but exist when they are written
	err := loader.Load(ctx, &oldEntries{p, next}, loader.LoadOptions{
		Name: "the old state", Store: loader.StoreIn(p.db, p.Mode == KeepPresent),
		Concurrency: putConcurrency, Now: p.Now,
		OnPresent: func(key []byte) {
			late.of(key).Present++
			late.keep(key)
		},
	}, cmp.Or(p.Progress, new(loader.Progress)))
	if err == nil && !p.DryRun {
		err = p.indexes.Put(ctx, p.db, p.Mode)
	}
	r := &p.result
	for db, c := range late.Databases {
		r.Databases[db].Missing -= c.Present
		r.Databases[db].Present += c.Present
	}
	r.Kept = append(late.Kept, r.Kept...)
	r.Kept = r.Kept[:min(len(r.Kept), MaxKept)]
	slices.Sort(r.Kept)
	return err
}

func (p *putter) countGone(ctx context.Context) error {
	var found Result
	err := p.eachKey(ctx, func(key []byte) error {
		found.of(key).Present++
		return nil
	})
	for db := range p.result.Databases {
		c := &p.result.Databases[db]
		expected := c.Missing + c.Present
		if p.Mode != Exact {
			expected += c.Newer
		}
		c.Gone = max(expected-found.Databases[db].Present, 0)
	}
	return err
}

func deleteAll(ctx context.Context, db *client.Client, keys []string) error {
	var b client.Batch
	for _, key := range keys {
		b.Delete(key)
	}
	results, err := db.Batch(ctx, &b)
	for i := range results {
		if failed := results[i].Err(); !errors.Is(failed, client.ErrNotFound) {
			err = cmp.Or(err, failed)
		}
	}
	return err
}

// oldEntries counts the entries of a backup, and returns those that are to be written.
type oldEntries struct {
	*putter
	next func() (backup.Entry, error, bool)
}

func (r *oldEntries) Read(out *loader.Record) error {
	for {
		e, err, ok := r.next()
		if !ok || err != nil {
			return cmp.Or(err, io.EOF)
		}
		if r.count(e.Key) && !r.DryRun {
			*out = loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed, Accepted: true, ExpireAt: e.ExpireAt}
			return nil
		}
	}
}

// count reports whether a key of the backup is to be written.
func (p *putter) count(key []byte) bool {
	inBackup, inCluster := p.findName(key)
	if !inBackup {
		return false
	}
	if !inCluster {
		p.result.of(key).Missing++
		return true
	}
	p.result.of(key).Present++
	if p.Mode == KeepPresent {
		p.result.keep(key)
	}
	return p.Mode != KeepPresent
}
