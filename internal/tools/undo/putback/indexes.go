package putback

import (
	"cmp"
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// putIndexes restores the search indexes of one database. All their definitions are one key, but the Mode applies to
// each index: after a flush, an application may have created some of them again, and the others are still missing.
func putIndexes(ctx context.Context, db *client.Client, old backup.Entry, mode Mode) error {
	for {
		now, err := db.GetEntry(ctx, string(old.Key))
		condition := client.IfVersion(now.Version)
		switch {
		case errors.Is(err, client.ErrNotFound):
			condition = client.IfAbsent()
		case err != nil:
			return err
		case !database.IsDefinitions(old.Key, now.Value):
			return errors.New("the key is an ordinary one now: rename it")
		}
		preferred := old.Value
		others := now.Value
		switch mode {
		case KeepPresent:
			preferred, others = others, preferred
		case Exact:
			others = nil
		}
		set, err := definitions.Decode(preferred)
		missing, errOthers := definitions.Decode(others)
		if err := cmp.Or(err, errOthers); err != nil {
			return err
		}
		set.AddMissing(missing)
		_, err = db.Put(ctx, string(old.Key), set.Encode(), condition)
		if !errors.Is(err, client.ErrVersionMismatch) && !errors.Is(err, client.ErrAlreadyExists) {
			return err
		}
	}
}
