package putback

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
)

// Indexes collects the backup entries that hold search index definitions.
//
// All index definitions of a database are stored under a single key, but that key cannot simply be
// overwritten. An application may have created new indexes since the backup, or recreated some of
// the old ones after a flush, so the definitions are merged index by index.
type Indexes []backup.Entry

// Take reports whether e holds index definitions, and if so adds a copy of it to x.
func (x *Indexes) Take(e backup.Entry) bool {
	isDefinitions := !e.Typed && database.IsDefinitions(e.Key, e.Value)
	if isDefinitions {
		*x = append(*x, backup.Entry{Key: slices.Clone(e.Key), Value: slices.Clone(e.Value)})
	}
	return isDefinitions
}

// Put restores the collected indexes to the cluster. If an index exists both in the backup and in
// the cluster, KeepPresent keeps the cluster's definition and Overwrite restores the backup's.
// Exact also removes the database's indexes that are not in the backup.
func (x Indexes) Put(ctx context.Context, db *client.Client, mode Mode) error {
	for _, e := range x {
		if err := putIndexes(ctx, db, e, mode); err != nil {
			return fmt.Errorf("restoring the search indexes in %q: %w", e.Key, err)
		}
	}
	return nil
}

// putIndexes restores the search indexes of one database. It merges the old definitions with the
// current ones and stores the result with a conditional write, retrying if another client has
// changed the definitions in between.
func putIndexes(ctx context.Context, db *client.Client, old backup.Entry, mode Mode) error {
	for {
		current, err := db.GetEntry(ctx, string(old.Key))
		condition := client.IfVersion(current.Version)
		switch {
		case errors.Is(err, client.ErrNotFound):
			condition = client.IfAbsent()
		case err != nil:
			return err
		case !database.IsDefinitions(old.Key, current.Value):
			return errors.New("the key now holds ordinary data; rename it and try again")
		}
		// The result has all the preferred indexes, plus the fallback indexes that are missing from
		// them.
		preferred := old.Value
		fallback := current.Value
		switch mode {
		case KeepPresent:
			preferred, fallback = fallback, preferred
		case Exact:
			fallback = nil
		}
		set, err := definitions.Decode(preferred)
		missing, fallbackErr := definitions.Decode(fallback)
		if err := cmp.Or(err, fallbackErr); err != nil {
			return err
		}
		set.AddMissing(missing)
		_, err = db.Put(ctx, string(old.Key), set.Encode(), condition)
		if !errors.Is(err, client.ErrVersionMismatch) && !errors.Is(err, client.ErrAlreadyExists) {
			return err
		}
	}
}
