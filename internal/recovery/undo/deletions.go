package undo

import (
	"context"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/changelog/redo"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Deletions reads the change log from the plan's cut up to the present, to find out which keys have
// lost their whole value since then. It calls visit with each stored key that was deleted, renamed
// or moved, and returns the databases that were flushed or swapped.
//
// Where the log cannot tell, any key may have been deleted, so Deletions returns all databases. That
// is the case if the log has a gap or cannot be read, and for an archive, which ends in the past.
func (p *Plan) Deletions(ctx context.Context, visit func(stored []byte)) (emptied database.Set) {
	all := database.SetOf(database.All)
	cluster, isLive := p.past.Source.(*liveSource)
	if !isLive {
		return all
	}
	position, err := cluster.Ends(ctx)
	if err != nil {
		return all
	}
	ends := byPartition(position)
	ops := redo.OpReader{Commands: types.Table()}
	inspect := func(op *redo.Op) error {
		switch {
		case op.Name == "flush":
			emptied = emptied.Union(database.SetOf(op.A))
		case op.Name == "swap":
			emptied = emptied.Union(database.SetOf(op.A, op.B))
		case deletesKeys(op):
			for _, a := range op.Accesses {
				visit(a.Key)
			}
		}
		return nil
	}
	for unread := slices.Clone(p.Cut); len(unread) > 0 && !emptied.IsAll(); unread = unread[1:] {
		from := unread[0]
		span := changelog.Span{Partition: from.Partition, After: from.Index, Last: ends[from.Partition].Index}
		err := eachRecord(ctx, cluster, span, from.Timeline, func(r *changelog.Record) error {
			if r.Split.At != 0 {
				unread = append(unread, changelog.Cursor{Partition: r.Split.Into, Index: r.Index})
			}
			return ops.Each(r, inspect)
		})
		if err != nil {
			return all
		}
	}
	return emptied
}

// deletesKeys reports whether op discards the values of its keys, or moves them to other names.
func deletesKeys(op *redo.Op) bool {
	if op.Name != "call" {
		return op.Name == "delete"
	}
	spec, err := types.Table().Resolve(op.Args)
	if err != nil {
		return true
	}
	// In the other categories, the key flag "delete" refers to the elements of a collection.
	actsOnWholeKeys := spec.InCategory("keyspace") || spec.InCategory("string") || spec.PermissionsOf == "move"
	return actsOnWholeKeys && strings.Contains(spec.FlagsOfKey(op.Args, 0), "delete")
}
