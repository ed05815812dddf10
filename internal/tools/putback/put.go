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
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// Mode determines how Put treats keys that already exist in the cluster.
type Mode int

// The modes supported by Put.
const (
	KeepPresent Mode = iota // write only the missing keys
	Overwrite               // also restore existing keys to their old values
	Exact                   // like Overwrite, but also delete selected keys that are not in the backup
)

// Options configure Put.
type Options struct {
	Only     undo.Selection
	Mode     Mode
	DryRun   bool // count the keys without changing them
	Now      func() time.Time
	Progress *loader.Progress
}

// Counts classifies the selected keys by where they exist.
type Counts struct {
	Missing int `json:"missing"` // in the backup but not in the cluster
	Present int `json:"present"` // in both the backup and the cluster
	Newer   int `json:"newer"`   // only in the cluster
	Expired int `json:"expired"` // in the backup, but already expired
	// Gone is the difference between the number of keys expected at the end and the number actually
	// found. Such keys were evicted, expired, or were deleted by clients. It can be too low,
	// because each key that a client creates during the run offsets one that has disappeared.
	Gone int `json:"gone"`
}

// Result summarizes what Put found and did.
type Result struct {
	Databases map[int]*Counts // by database number; see In
	// Kept lists up to MaxKept keys that were not restored because they already existed. The keys
	// are in their stored form and are sorted.
	Kept []string
}

// Total returns the counts summed over all databases.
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

// In returns the counts of database db, which it adds to r.Databases if necessary.
func (r *Result) In(db int) *Counts {
	if r.Databases[db] == nil {
		if r.Databases == nil {
			r.Databases = map[int]*Counts{}
		}
		r.Databases[db] = new(Counts)
	}
	return r.Databases[db]
}

// countsFor returns the counts of the database that the stored key belongs to.
func (r *Result) countsFor(stored []byte) *Counts { return r.In(database.Of(stored)) }

// MaxKept is the maximum length of Result.Kept.
const MaxKept = 1000

// keep records that a key in the backup was skipped because it already exists.
func (r *Result) keep(key []byte) {
	if len(r.Kept) < MaxKept {
		r.Kept = append(r.Kept, string(key))
	}
}

const (
	putConcurrency  = 8
	deleteBatchSize = 1000
)

// Memory estimates the number of bytes that Put needs to restore a backup of the given size.
func Memory(backup undo.Size) int64 {
	const (
		nameOverhead = 32
		batches      = putConcurrency + 2
		// The last value in a batch of writes may push the batch over this size.
		batchBytes = 1 << 20
		// Each batch of writes is copied into a request and leaves garbage behind. A large value is
		// additionally decoded and re-encoded.
		batchCopies, valueCopies = 3, 8
	)
	inFlight := min(backup.Bytes, batches*(batchBytes+backup.Largest))
	return backup.NameBytes + nameOverhead*backup.Keys + batchCopies*inFlight + valueCopies*backup.Largest
}

// Put writes the selected keys of a backup into a running cluster. It uses ordinary client
// requests, so the restore is not atomic. The backup's key names are held in memory, whereas the
// cluster's keys are streamed. It is safe to call Put again after an error.
func Put(ctx context.Context, db *client.Client, b *backup.Backup, o Options) (*Result, error) {
	p := &putter{Options: o, db: db, names: store.New(store.Options{Stripes: 1})}
	defer p.names.Close()
	err := p.readNames(ctx, b)
	if err == nil {
		err = p.checkDatabases(ctx)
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

// putter holds the state of one call to Put.
type putter struct {
	Options
	db *client.Client
	// names is the set of selected, unexpired keys in the backup. An entry's version serves as a
	// flag, and is 1 if the key also exists in the cluster.
	names   *store.Table
	result  Result
	indexes Indexes // not counted as keys
	highest int     // highest database with a selected key or index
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

// readNames makes a first pass over the backup to fill p.names. It also collects the search indexes
// and counts the expired keys.
func (p *putter) readNames(ctx context.Context, b *backup.Backup) error {
	for e, err := range b.All(ctx) {
		if err != nil {
			return err
		}
		if !p.Only.Has(e.Key) {
			continue
		}
		p.highest = max(p.highest, database.Of(e.Key))
		switch {
		case p.indexes.Take(e): // search index definitions are saved, and restored last
		case e.ExpireAt != 0 && e.ExpireAt <= p.Now().UnixMilli():
			p.result.countsFor(e.Key).Expired++
		default:
			p.setName(e.Key, 0)
		}
	}
	return nil
}

// checkDatabases returns an error unless the cluster has all the databases that are to be restored.
// A standalone node drops emptied databases when it restarts with a lower setting, and Put must
// not find that out after it has deleted or replaced keys.
func (p *putter) checkDatabases(ctx context.Context) error {
	if p.highest < database.Low {
		return nil
	}
	topology, err := p.db.Topology(ctx)
	if err != nil {
		return err
	}
	return database.CheckNumber(p.highest, topology.Databases)
}

// compare scans the cluster to determine which of the backup's keys exist there. In Exact mode it
// also deletes the keys that are not in the backup. Doing so before the load frees memory for the
// old keys.
func (p *putter) compare(ctx context.Context) error {
	var newer []string
	err := p.eachKey(ctx, func(key []byte) (err error) {
		if inBackup, _ := p.findName(key); inBackup {
			p.setName(key, 1)
			return nil
		}
		p.result.countsFor(key).Newer++
		if p.Mode == Exact && !p.DryRun {
			newer = append(newer, string(key))
		}
		if len(newer) == deleteBatchSize {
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

// eachKey calls visit for each selected key in the cluster.
func (p *putter) eachKey(ctx context.Context, visit func(stored []byte) error) error {
	if key := p.Only.Key; key != nil {
		count, err := p.db.Do(ctx, "EXISTS", string(key.Stored()))
		if count != int64(1) {
			return err
		}
		return visit(key.Stored())
	}
	for e, err := range p.db.Scan(ctx, client.WithAllDatabases(), client.WithKeysOnly(), client.WithAllTypes()) {
		if err == nil && p.Only.Has([]byte(e.Key)) {
			err = visit([]byte(e.Key))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// load counts the backup's entries and writes them to the cluster, followed by the search indexes.
func (p *putter) load(ctx context.Context, b *backup.Backup) error {
	next, stop := iter.Pull2(b.All(ctx))
	defer stop()
	var late Result // keys that were created between compare and the write
	err := loader.Load(ctx, &oldEntries{p, next}, loader.LoadOptions{
		Name: "the old state", Store: loader.StoreIn(p.db, p.Mode == KeepPresent),
		Concurrency: putConcurrency, Now: p.Now,
		OnPresent: func(key []byte) {
			late.countsFor(key).Present++
			late.keep(key)
		},
	}, cmp.Or(p.Progress, new(loader.Progress)))
	if err == nil && !p.DryRun {
		err = p.indexes.Put(ctx, p.db, p.Mode)
	}
	r := &p.result
	// Keys that appeared after compare were counted as missing, so reclassify them.
	for db, c := range late.Databases {
		r.In(db).Missing -= c.Present
		r.In(db).Present += c.Present
	}
	r.Kept = append(late.Kept, r.Kept...)
	r.Kept = r.Kept[:min(len(r.Kept), MaxKept)]
	slices.Sort(r.Kept)
	return err
}

// countGone scans the cluster once more after the load and sets Counts.Gone for each database.
func (p *putter) countGone(ctx context.Context) error {
	var found Result
	err := p.eachKey(ctx, func(key []byte) error {
		found.countsFor(key).Present++
		return nil
	})
	for db, c := range p.result.Databases {
		expected := c.Missing + c.Present
		if p.Mode != Exact {
			expected += c.Newer
		}
		c.Gone = max(expected-found.In(db).Present, 0)
	}
	return err
}

// deleteAll deletes keys in one batch. Keys that no longer exist are ignored.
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

// oldEntries is the loader's input. It counts the backup's entries as it reads them, and yields
// only the entries that need to be written.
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

// count adds a key from the backup to the result's counts, and reports whether the key should be
// written.
func (p *putter) count(key []byte) bool {
	inBackup, inCluster := p.findName(key)
	if !inBackup {
		return false
	}
	if !inCluster {
		p.result.countsFor(key).Missing++
		return true
	}
	p.result.countsFor(key).Present++
	if p.Mode == KeepPresent {
		p.result.keep(key)
	}
	return p.Mode != KeepPresent
}
