package dataset

import (
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A KeyView lists the keys that some partitions had in one database when the view was opened. It is
// copy-on-write, so writers do not wait for its reader. On a standalone node, it shows all partitions
// at the same point in time.
type KeyView struct {
	data       *Dataset
	partitions []*partition.Partition // the partitions that have not been finished yet
	views      []*store.KeyView       // one for each of those partitions
}

// OpenKeyView opens a view of database db. The partitions must be in ascending order. The caller must
// close the view.
func (d *Dataset) OpenKeyView(partitions []*partition.Partition, db int) *KeyView {
	v := &KeyView{data: d, partitions: partitions}
	var together []*store.Table
	for _, p := range partitions {
		if d.Clustered {
			// Raft groups share no point in time, and must not wait for each other's locks.
			v.views = append(v.views, store.NewKeyViews(db, p.Table)...)
		} else {
			together = append(together, p.Table)
		}
	}
	v.views = append(v.views, store.NewKeyViews(db, together...)...)
	return v
}

// Visit is like store.KeyView.Visit, but omits the keys that a split has moved.
func (v *KeyView) Visit(filter *store.Filter, limit int, visit func(*store.Entry)) (more bool) {
	if len(v.views) == 0 {
		return false
	}
	more = v.views[0].Visit(filter, limit, func(e *store.Entry) {
		if v.data.owns(v.partitions[0].Number, e.Key) {
			visit(e)
		}
	})
	if !more {
		v.views[0].Close()
		v.views = v.views[1:]
		v.partitions = v.partitions[1:]
	}
	return len(v.views) > 0
}

// Close closes the view, which may be nil.
func (v *KeyView) Close() {
	if v == nil {
		return
	}
	for _, view := range v.views {
		view.Close()
	}
}

// MustSettle reports whether a write in flight may still extend a key in database db that has expired
// at now. A view would not show that write, so the expiry must be settled before the view is opened.
func MustSettle(p *partition.Partition, db int, now int64) bool {
	inDoubt := p.SettledTime() < now || p.Locks() != nil
	return inDoubt && p.Databases(db)[db].Expiring > 0
}

// A ViewListing is a Listing for KEYS, which reads each partition at one point in time. The caller
// must close it.
type ViewListing struct {
	*Listing
	view *KeyView
	// inDoubt is set if a write may still extend a key that the view shows as expired.
	inDoubt bool
}

// Walk implements request.KeySource. Cursor 0 opens a new view, and any other cursor continues it.
func (l *ViewListing) Walk(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	if cursor == 0 {
		l.open(filter.Database)
	}
	more := l.err == nil && l.view.Visit(filter, limit, func(e *store.Entry) {
		if l.inDoubt && command.Expired(e.ExpireAt, l.Now) {
			l.err = errExpiryInDoubt
		}
		visit(e)
	})
	if !more {
		return 0
	}
	return request.ViewCursor(0, 0)
}

// open opens a view of the included partitions, replacing any earlier view.
func (l *ViewListing) open(db int) {
	l.Close()
	excludes := func(p *partition.Partition) bool { return !l.Includes(p) }
	included := slices.DeleteFunc(slices.Clone(l.data.Present()), excludes)
	deadline := time.Now().Add(partition.MaxLockWait)
	for _, p := range included {
		switch {
		case l.Now == 0 || !MustSettle(p, db, l.Now):
		case !p.DelaysReads() && p.TrySealExpiry(l.Now):
		case l.MustNotWait:
			l.err = request.ErrLongListing
			return
		default:
			ctx, cancel := context.WithDeadline(l.data.Ctx, deadline)
			l.inDoubt = l.data.SettleExpiry(ctx, p, l.Now) != nil || l.inDoubt
			cancel()
		}
	}
	l.view = l.data.OpenKeyView(included, db)
	// The table of a replica that was removed in the meantime may already have been empty.
	if slices.ContainsFunc(included, func(p *partition.Partition) bool { return !l.data.Leadership.HasReplica(p) }) {
		l.moved = true
	}
}

// Close frees the view.
func (l *ViewListing) Close() { l.view.Close() }
