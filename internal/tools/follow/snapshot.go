package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file performs the full copy that starts a migration. It clears VegaDB, loads the RDB
// snapshot that the source (the Redis server being migrated) sends to a new replica, and saves the
// first state, from which a later Follower can resume (see state.go).

// copySnapshot loads the snapshot that starts a full resynchronization into VegaDB. It returns any
// bytes that were read past the end of the snapshot, which are the start of the command stream.
func (f *Follower) copySnapshot(link *redis.Link, in *spool) (rest []byte, err error) {
	if err := f.prepareTarget(); err != nil {
		return nil, err
	}
	f.status.phase.Store(Copying)
	f.status.read.Store(0)
	f.uncertainUntil = 0
	f.resumed = false
	f.expiries = newExpiries()
	f.repairs.reset()
	f.omitted = newOmissions()
	f.target.database = unknownDatabase
	f.target.takeFailed() // the snapshot supersedes earlier failures
	body := io.Reader(loader.CountingReader{Reader: in, Count: &f.status.read})
	// The source either announces the snapshot's size or, in diskless replication, ends it with a
	// mark.
	if link.Mark == "" {
		body = io.LimitReader(body, link.Size)
	}
	snapshot := loader.NewRDBReader(body)
	snapshot.Databases = f.databases
	o := f.o.Load
	o.Name = "the snapshot of " + f.o.Source.Address
	o.SkipBad = true
	ctx, stop := context.WithCancelCause(f.ctx)
	defer stop(nil)
	o.OnBad = func(err error) {
		if errors.Is(err, rdb.ErrBadValue) {
			// Other values may have been misread too, and another snapshot would be no better.
			stop(fatalError{err})
		} else if bad, ok := errors.AsType[*loader.LineError](err); ok {
			f.omitKey(splitKey(bad.Key), bad.Err)
		} else {
			f.omitOther("%v", err)
		}
	}
	before := f.Progress.Loaded.Load()
	if err := loader.Load(ctx, &trackingReader{snapshot, f, in}, o, &f.Progress); err != nil {
		return nil, fmt.Errorf("%w; the copy is incomplete (keys written to VegaDB: %d)",
			err, f.Progress.Loaded.Load()-before)
	}
	if warning := snapshot.File.Warning(); warning != "" {
		f.o.Logf("warning: %s", warning)
	}
	rest = snapshot.File.Rest()
	// Verify and consume the end mark, some or all of which the RDB reader may already have
	// buffered in rest.
	if n := len(link.Mark); n > 0 {
		missing := make([]byte, max(n-len(rest), 0))
		_, err := io.ReadFull(body, missing)
		if rest = append(rest, missing...); err != nil || string(rest[:n]) != link.Mark {
			return nil, errors.Join(errors.New("the end of the snapshot is corrupt"), err)
		}
		rest = rest[n:]
	}
	if err := f.finishSnapshot(snapshot.File); err != nil {
		return nil, err
	}
	f.id = link.ID
	f.saved = link.Offset
	f.target.applied.Store(link.Offset)
	f.state = f.stateText(link.Offset, f.database)
	f.createState()
	f.o.Logf("the snapshot is copied; now replaying each write")
	return rest, nil
}

// finishSnapshot handles the parts of a snapshot other than keys: the selected database, the
// function libraries, and module data, which it records as omissions.
func (f *Follower) finishSnapshot(snapshot *rdb.Reader) error {
	// A source that is itself a replica relays its primary's stream, and sends no initial SELECT.
	if err := checkDatabase(snapshot.Header().StreamDatabase, f.databases); err != nil {
		return err
	}
	f.database = snapshot.Header().StreamDatabase
	f.selects = []selectRecord{{f.offset, f.database}}
	for _, description := range snapshot.Metadata().LeftOut {
		f.omitOther("%s", description)
	}
	var codes []string
	for _, code := range snapshot.Metadata().Libraries {
		codes = append(codes, string(code))
	}
	// One primary's snapshot lacks the libraries of the rest of its cluster. Otherwise, a repair
	// is needed only after an error, which the repair reports if it persists.
	f.staleLibraries = f.o.Slots != nil || f.replaceLibraries(codes) != nil
	f.repairLibraries()
	return nil
}

// prepareTarget clears VegaDB for a full copy. It fails if VegaDB holds keys that did not come from
// this source, unless Replace is set.
func (f *Follower) prepareTarget() error {
	if err := f.invalidateState(); err != nil {
		return err
	}
	if err := f.reconnectIfLost(); err != nil {
		return err
	}
	if f.flushOnce != nil {
		if err := f.flushOnce(); err != nil {
			return fatalError{err}
		}
	}
	n, err := f.o.Client.Count(f.ctx, client.WithAllDatabases())
	switch {
	case err != nil:
		return err
	case n == 0:
	case f.o.Slots != nil: // Migration has already checked the cluster
		err = f.deleteSlots(database.All)
	case !f.owned && !f.o.Replace:
		return errHasKeys(n)
	default:
		err = f.o.Client.FlushAll(f.ctx)
	}
	f.owned = true
	return err
}

func errHasKeys(n int64) error {
	return fatalError{fmt.Errorf("VegaDB already has %d keys, but must be empty to follow a server: use "+
		"--replace to delete them", n)}
}

// deleteSlots deletes the keys in this source's slots from one database, or from all of them if db
// is database.All.
func (f *Follower) deleteSlots(db int) error {
	var b client.Batch
	flush := func() error {
		_, err := f.o.Client.Batch(f.ctx, &b)
		b.Reset()
		return err
	}
	for e, err := range f.o.Client.Scan(f.ctx, client.WithAllDatabases(), client.WithKeysOnly(), client.WithAllTypes()) {
		if err != nil {
			return err
		}
		p := splitKey([]byte(e.Key))
		inDatabase := db == database.All || db == p.db
		if !inDatabase || f.foreign(p) || isState(e.Key) {
			continue
		}
		b.Delete(e.Key)
		if b.Len() >= 512 {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// scanExpiries rebuilds the tracked expiration times by scanning VegaDB, after resuming from a
// previous Follower's state.
func (f *Follower) scanExpiries() error {
	for e, err := range loader.Entries(f.ctx, f.o.Client, client.WithAllDatabases()) {
		if err != nil {
			return err
		}
		at := max(e.ExpiresAt.UnixMilli(), 0) // the zero time is before 1970
		fields := e.Typed && rdb.FieldsExpire(e.Value)
		if fields {
			v, err := rdb.Restore(e.Value)
			if err != nil {
				return err
			}
			at = v.Soonest(at)
		}
		f.expiries.store(splitKey([]byte(e.Key)), at, fields)
	}
	return nil
}

// trackingReader wraps the snapshot reader to record each key's expiration time. It also skips keys
// in other nodes' slots.
type trackingReader struct {
	*loader.RDBReader
	f  *Follower
	in *spool
}

func (n *trackingReader) Read(r *loader.Record) error {
	err := n.RDBReader.Read(r)
	for err == nil && n.f.o.Slots != nil && n.f.foreign(splitKey(r.Key)) {
		err = n.RDBReader.Read(r)
	}
	switch {
	case err == io.EOF, err != nil && n.in.exhausted, errors.Is(err, rdb.ErrImporting):
		return err
	case err != nil:
		// The connection is not the cause, so another snapshot would fail in the same way.
		return fatalError{err}
	}
	if at := n.File.Soonest(); at != 0 {
		n.f.expiries.store(splitKey(r.Key), at, r.Typed && rdb.FieldsExpire(r.Value))
	}
	return nil
}

func nowMs() int64 { return time.Now().UnixMilli() }
