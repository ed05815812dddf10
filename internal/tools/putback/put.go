package putback

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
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
	Only undo.Selection
	Mode Mode
	// StopOnConflict makes Put change nothing if there is a conflict, or if keys are different and
	// none is missing. It requires KeepPresent.
	StopOnConflict bool
	// SaveOld, if not empty, is a prefix under which the old contents of the different keys are
	// stored. It requires KeepPresent.
	SaveOld string
	DryRun  bool // compare the keys without changing them

	// Deletions, if not nil, reports the deletions since the backup. See undo.Plan.Deletions.
	Deletions func(ctx context.Context, visit func(stored []byte)) (emptied database.Set)
	// Reserve, if not nil, returns an error unless the given number of bytes can be allocated.
	Reserve  func(bytes int64) error
	Now      func() time.Time
	Progress *loader.Progress
}

const (
	putConcurrency  = 8
	deleteBatchSize = 1000
)

// Memory estimates the number of bytes that Put needs to restore a backup of the given size.
func Memory(backup undo.Size) int64 {
	const (
		nameOverhead = 40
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
// requests, so the restore is not atomic. If the error is a *WriteError, some keys may have been
// changed. It is safe to call Put again after any error. The caller must close the result.
func Put(ctx context.Context, db *client.Client, b *backup.Backup, o Options) (*Result, error) {
	o.Progress = cmp.Or(o.Progress, new(loader.Progress))
	p := &putter{Options: o, db: db, backup: b, names: newNameTable()}
	r := &Result{Databases: map[int]*Counts{}, names: p.names}
	p.result = r
	if err := p.check(ctx); err != nil {
		r.Close()
		return nil, err
	}
	r.count(o.Mode)
	total := r.Total()
	needsChoice := total.Conflicts > 0 || (total.Present > 0 && total.Missing == 0)
	if o.StopOnConflict && needsChoice {
		r.Stop = BeforeWriting
	}
	if o.DryRun || r.Stop != NotStopped {
		return r, nil
	}
	p.isWriting = true
	if err := p.write(ctx); err != nil {
		r.Close()
		return nil, &WriteError{err}
	}
	r.count(o.Mode)
	return r, nil
}

// A WriteError is an error that occurred after Put had begun to change keys.
type WriteError struct{ error }

func (e *WriteError) Unwrap() error { return e.error }

// putter holds the state of one call to Put.
type putter struct {
	Options
	db      *client.Client
	backup  *backup.Backup
	names   nameTable
	result  *Result
	indexes Indexes // not counted as keys
	highest int     // highest database with a selected key or index

	isWriting  bool         // the check is over
	uncompared int          // keys found in the cluster since the last call to compare
	differing  atomic.Int64 // keys that compare has found to be different
}

// check finds out everything that can be known without changing a key.
func (p *putter) check(ctx context.Context) error {
	if err := p.readNames(ctx); err != nil {
		return err
	}
	if err := p.checkDatabases(ctx); err != nil {
		return err
	}
	if err := p.findExisting(ctx); err != nil {
		return err
	}
	if err := p.compare(ctx); err != nil {
		return err
	}
	p.findLost(ctx)
	return cmp.Or(ctx.Err(), p.findCopies(ctx))
}

// write changes the cluster. Deleting the newer keys first frees memory for the old ones.
func (p *putter) write(ctx context.Context) error {
	if p.Mode == Exact && p.result.Total().Newer > 0 {
		if err := p.deleteNewer(ctx); err != nil {
			return err
		}
	}
	differing := p.differing.Load()
	if err := p.restore(ctx, isCounter); err != nil {
		return err
	}
	if p.StopOnConflict && p.differing.Load() > differing {
		p.result.Stop = AfterCounters
		return nil
	}
	if err := p.restore(ctx, func(e backup.Entry) bool { return !isCounter(e) }); err != nil {
		return err
	}
	if err := p.saveOld(ctx); err != nil {
		return err
	}
	if err := p.indexes.Put(ctx, p.db, p.Mode); err != nil {
		return err
	}
	err := p.eachKey(ctx, func(key []byte) error {
		p.names.note(key, remains)
		return nil
	})
	p.result.ended = p.Now().UnixMilli()
	return err
}

func isCounter(e backup.Entry) bool {
	_, isInteger := integer(e.Value)
	return !e.Typed && isInteger
}

// readNames makes a first pass over the backup to fill p.names. It also collects the search indexes
// and counts the expired keys.
func (p *putter) readNames(ctx context.Context) error {
	for e, err := range p.backup.All(ctx) {
		if err != nil {
			return err
		}
		if !p.Only.Has(e.Key) {
			continue
		}
		p.highest = max(p.highest, database.Of(e.Key))
		switch end := endOf(e); {
		case p.indexes.Take(e): // search index definitions are saved, and restored last
		case p.hasPassed(end):
			p.result.In(database.Of(e.Key)).Expired++
		default:
			p.names.add(e.Key, end)
		}
	}
	return nil
}

// hasPassed reports whether an expiration time, which is 0 for none, is in the past.
func (p *putter) hasPassed(expireAt int64) bool {
	return expireAt != 0 && expireAt <= p.Now().UnixMilli()
}

// endOf returns the time at which a key expires, or 0 if it never does. A hash also ends when the
// last of its fields expires.
func endOf(e backup.Entry) int64 {
	if !e.Typed || !rdb.FieldsExpire(e.Value) {
		return e.ExpireAt
	}
	v, err := rdb.Restore(e.Value)
	if err != nil {
		return e.ExpireAt // the server rejects the value later
	}
	var last int64
	for _, field := range v.Elements {
		if field.ExpireAt == 0 {
			return e.ExpireAt
		}
		last = max(last, field.ExpireAt)
	}
	return min(last, cmp.Or(e.ExpireAt, last))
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

// findExisting scans the cluster to determine which of the backup's keys exist there, and which
// other keys it has.
func (p *putter) findExisting(ctx context.Context) error {
	r := p.result
	return p.eachKey(ctx, func(key []byte) error {
		if p.names.note(key, exists) {
			p.uncompared++
			return nil
		}
		r.In(database.Of(key)).Newer++
		if len(r.Newer) < MaxNewer {
			r.Newer = append(r.Newer, string(key))
		}
		return nil
	})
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

// deleteNewer deletes the selected keys that are not in the backup. It counts them anew, because
// clients may have created or deleted some since the check.
func (p *putter) deleteNewer(ctx context.Context) error {
	for _, c := range p.result.Databases {
		c.Newer = 0
	}
	var batch client.Batch
	send := func() error {
		results, err := p.db.Batch(ctx, &batch)
		batch.Reset()
		for i := range results {
			if failed := results[i].Err(); !errors.Is(failed, client.ErrNotFound) {
				err = cmp.Or(err, failed)
			}
		}
		return err
	}
	err := p.eachKey(ctx, func(key []byte) error {
		if p.names.facts(key).has(selected) {
			return nil
		}
		p.result.In(database.Of(key)).Newer++
		batch.Delete(string(key))
		if batch.Len() < deleteBatchSize {
			return nil
		}
		return send()
	})
	if err != nil {
		return err
	}
	return send()
}

// restore writes the entries that satisfy wanted, if the mode calls for that. It then compares the
// keys that clients have created first.
func (p *putter) restore(ctx context.Context, wanted func(backup.Entry) bool) error {
	needed := func(e backup.Entry) bool {
		if !wanted(e) {
			return false
		}
		f := p.names.facts(e.Key)
		replaces := f.has(differs) && p.Mode != KeepPresent
		if !f.has(selected) || (f.has(exists) && !replaces) {
			return false
		}
		if p.hasPassed(e.ExpireAt) { // since the check
			p.names.remove(e.Key)
			p.result.In(database.Of(e.Key)).Expired++
			return false
		}
		return p.names.note(e.Key, sent)
	}
	onPresent := func(key []byte, maybeOwn bool) {
		p.uncompared++
		p.names.note(key, exists|late)
		if maybeOwn {
			p.names.note(key, uncertain)
		}
	}
	if err := p.load(ctx, needed, loader.LoadOptions{OnPresent: onPresent}); err != nil {
		return err
	}
	return p.compare(ctx)
}

// load writes the entries that satisfy needed. It completes the options.
func (p *putter) load(ctx context.Context, needed func(backup.Entry) bool, o loader.LoadOptions) error {
	next, stop := iter.Pull2(p.backup.All(ctx))
	defer stop()
	o.Name = "the old state"
	o.Store = loader.StoreIn(p.db, p.Mode == KeepPresent)
	o.Concurrency = putConcurrency
	o.Now = p.Now
	return loader.Load(ctx, oldEntries{next, needed}, o, p.Progress)
}

// oldEntries is the loader's input.
type oldEntries struct {
	next   func() (backup.Entry, error, bool)
	needed func(backup.Entry) bool
}

func (r oldEntries) Read(out *loader.Record) error {
	for {
		e, err, ok := r.next()
		if !ok || err != nil {
			return cmp.Or(err, io.EOF)
		}
		if r.needed(e) {
			*out = recordOf(e)
			return nil
		}
	}
}
