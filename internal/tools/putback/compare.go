package putback

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
)

// This file compares the values in the backup with the values in the cluster.

const (
	// A group of keys is compared concurrently. It ends at either of these limits.
	compareKeys  = 1024
	compareBytes = 1 << 20
	// compareCopies estimates the memory needed to compare a value, as a multiple of its size.
	compareCopies = 16
)

func recordOf(e backup.Entry) loader.Record {
	return loader.Record{Key: e.Key, Value: e.Value, Typed: e.Typed, Accepted: true, ExpireAt: e.ExpireAt}
}

// gather calls visit concurrently for the backup's entries whose facts satisfy wanted.
func (p *putter) gather(
	ctx context.Context, wanted func(facts) bool, visit func(context.Context, *loader.Record) error,
) error {
	var group []*loader.Record
	size := 0
	flush := func() error {
		// Once keys have been changed, it is too late to reject the undo for lack of memory.
		if p.Reserve != nil && !p.isWriting && len(group) > 0 {
			if err := p.Reserve(compareBytes + compareCopies*int64(size)); err != nil {
				return err
			}
		}
		_, err := client.Gather(ctx, group, func(ctx context.Context, r *loader.Record) (struct{}, error) {
			return struct{}{}, visit(ctx, r)
		})
		group = nil
		size = 0
		return err
	}
	for e, err := range p.backup.All(ctx) {
		if err != nil {
			return err
		}
		if !wanted(p.names.facts(e.Key)) {
			continue
		}
		e.Key = bytes.Clone(e.Key)
		e.Value = bytes.Clone(e.Value)
		group = append(group, new(recordOf(e)))
		size += len(e.Key) + len(e.Value)
		if len(group) == compareKeys || size >= compareBytes {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// compare compares the keys that have been found in the cluster since it was last called.
func (p *putter) compare(ctx context.Context) error {
	if p.uncompared == 0 {
		return nil
	}
	p.uncompared = 0
	isNew := func(f facts) bool { return f.has(exists) && !f.has(compared) }
	return p.gather(ctx, isNew, func(ctx context.Context, r *loader.Record) error {
		c, f, err := p.compareKey(ctx, r)
		switch {
		case err != nil:
			return err
		case !f.has(exists) && !p.isWriting: // deleted since the scan, so it can be restored after all
			p.names.forget(r.Key, exists)
			return nil
		case f.has(differs):
			p.names.setContrast(r.Key, &c)
			p.differing.Add(1)
		}
		p.names.note(r.Key, f|compared)
		return nil
	})
}

// compareKey compares r with the key's contents in the cluster. The facts that it can return are
// exists, differs and lost.
func (p *putter) compareKey(ctx context.Context, r *loader.Record) (c Contrast, f facts, err error) {
	old := &rdb.Value{Text: r.Value}
	if r.Typed {
		if old, err = rdb.Restore(r.Value); err != nil {
			return c, 0, err
		}
	}
	current, expireAt, err := loader.Current(ctx, p.db, r)
	switch {
	case errors.Is(err, loader.ErrUnreadable):
		c, _ = contrast(old, nil)
		c.NewType = ""
		return c, exists | differs, nil
	case err != nil:
		return c, 0, fmt.Errorf("read %s: %w", describeKey(r.Key), err)
	case current == nil:
		c, _ = contrast(old, nil)
		return c, differs | lost, nil
	}
	hasExpired := func(e rdb.Element) bool { return p.hasPassed(e.ExpireAt) }
	old.Elements = slices.DeleteFunc(old.Elements, hasExpired)
	current.Elements = slices.DeleteFunc(current.Elements, hasExpired)
	isEqual := old.Equal(current)
	// Equal ignores a stream's idle consumers, but a user who overwrites wants those restored too.
	if isEqual && old.Stream != nil && p.Mode != KeepPresent {
		isEqual = bytes.Equal(rdb.Dump(old), rdb.Dump(current))
	}
	if isEqual && expireAt == r.ExpireAt {
		return c, exists, nil
	}
	c, replaced := contrast(old, current)
	if isEqual {
		c.OnlyExpiry = true
		c.LostBytes = 0
	}
	if replaced {
		return c, exists | differs | lost, nil
	}
	return c, exists | differs, nil
}

// findLost asks the change log which of the different keys have been deleted in the meantime.
func (p *putter) findLost(ctx context.Context) {
	if p.Deletions == nil || p.differing.Load() == 0 || p.Mode != KeepPresent {
		return
	}
	p.result.emptied = p.Deletions(ctx, func(stored []byte) { p.names.note(stored, lost) })
}

func describeKey(stored []byte) string {
	db, key := database.Split(stored)
	return fmt.Sprintf("the key %.100q in database %d", key, db)
}
