package putback

import (
	"context"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// This file implements Options.SaveOld, which stores the old contents of the different keys under
// other names. A copy never replaces an existing key.

// ErrNameTaken is returned, before anything is changed, if Options.SaveOld would give a copy the
// name of another key.
var ErrNameTaken = errors.New("the name for a copy is already in use")

// copyName returns the stored key under which the old contents of a stored key are saved.
func (p *putter) copyName(stored []byte) []byte {
	db, key := database.Split(stored)
	return database.AppendKey(nil, db, append([]byte(p.SaveOld), key...))
}

func needsCopy(f facts) bool { return f.has(differs) && !f.has(saved) }

// findCopies notes the keys whose copies exist and are correct, as they are after an earlier run.
// Unless Put has begun to write, any other use of a copy's name is an error.
func (p *putter) findCopies(ctx context.Context) error {
	if p.SaveOld == "" || p.differing.Load() == 0 {
		return nil
	}
	return p.gather(ctx, needsCopy, func(ctx context.Context, r *loader.Record) error {
		key := r.Key
		r.Key = p.copyName(key)
		_, f, err := p.compareKey(ctx, r)
		switch {
		case err != nil:
			return err
		case f == exists:
			p.names.note(key, saved)
		case p.isWriting:
		case f.has(exists) || p.names.facts(r.Key).has(selected):
			return fmt.Errorf("%w: %s", ErrNameTaken, describeKey(r.Key))
		}
		return nil
	})
}

// saveOld writes the missing copies. It then reads them back, so that a copy counts as saved only if
// it has not been evicted, and no client has taken its name.
func (p *putter) saveOld(ctx context.Context) error {
	if p.SaveOld == "" || p.differing.Load() == 0 {
		return nil
	}
	needed := func(e backup.Entry) bool { return needsCopy(p.names.facts(e.Key)) }
	if err := p.load(ctx, needed, loader.LoadOptions{Prefix: p.SaveOld}); err != nil {
		return err
	}
	return p.findCopies(ctx)
}
