package read

import (
	"context"
	"encoding/binary"
	"math"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file serves the scans with which a proxy executes KEYS (see request.IsViewCursor). All pages of
// a partition come from one dataset.KeyView, which the node keeps between the requests. A view cannot go
// back, so each cursor is valid only once. If a reply is lost, or the leader changes, the proxy starts the
// partition over.

const (
	// viewIdleTimeout is how long a view waits for the next request.
	viewIdleTimeout = 10 * time.Second
	// maxIdleViews limits the number of views for which a write may have to save keys.
	maxIdleViews = 4096
)

var errTooManyViews = wire.NewError(wire.Busy, "too many KEYS commands are in progress; try again")

// An idleView is a view that waits for the request for its next page.
type idleView struct {
	*dataset.KeyView
	now    int64              // in Unix ms, for expiry checks
	cancel context.CancelFunc // stops the timeout
}

// idleViews holds a node's idle views. It is safe for concurrent use.
type idleViews struct {
	mu       sync.Mutex
	byCursor map[uint64]idleView
	issued   uint64 // number of cursors so far
}

// put stores v for the given partition, and returns its new cursor. It returns false if there are too
// many views.
func (s *idleViews) put(ctx context.Context, p *partition.Partition, v idleView) (cursor uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.byCursor) >= maxIdleViews {
		return 0, false
	}
	// The table's hash function is seeded, so other nodes and later processes issue other cursors.
	for taken := true; taken; _, taken = s.byCursor[cursor] {
		s.issued++
		cursor = request.ViewCursor(p.Number, p.Table.Hash(binary.AppendUvarint(nil, s.issued)))
	}
	ctx, v.cancel = context.WithTimeout(ctx, viewIdleTimeout)
	context.AfterFunc(ctx, func() { s.take(cursor).Close() })
	s.byCursor[cursor] = v
	return cursor, true
}

// take removes the view for a cursor and returns it. If there is none, the result's KeyView is nil.
func (s *idleViews) take(cursor uint64) idleView {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, ok := s.byCursor[cursor]
	if ok {
		delete(s.byCursor, cursor)
		v.cancel()
	}
	return v
}

// scanView is the variant of scanPage for a cursor that refers to a view.
func (x *executor) scanView(p *page, filter *store.Filter, within *partition.Partition) {
	data := x.service
	scan := &p.request.Query.Scan
	start := len(x.out.W.Buf)
	partitions := data.Present()
	if within != nil {
		partitions = []*partition.Partition{within}
	}
	next := request.NewViewCursor(partitions[0].Number)
	var view idleView
	switch {
	case scan.Cursor == next:
		for _, owner := range partitions {
			if owner.SettledTime() < x.now && dataset.MustSettle(owner, filter.Database, x.now) {
				x.sealOrStop(owner)
			}
		}
		if x.stopped {
			return
		}
		view = idleView{KeyView: data.OpenKeyView(partitions, filter.Database), now: x.now}
	// A page that is refused memory afterward would be lost.
	case !x.out.Lease.Reserve(x.out.Lease.Used() + budget.Small):
		return
	default:
		view = data.views.take(scan.Cursor)
	}

	if view.KeyView != nil {
		p.now = view.now
		p.end = math.MaxInt // a frame has space for half of budget.Small and one more key
		more := true
		for more && p.entries < int(scan.Limit) && p.visited < maxVisits &&
			len(p.buf)-start < budget.Small/2 && filter.Skipped < request.MaxSkippedInPage {
			more = view.Visit(filter, 1, p.visit)
		}
		var ok bool
		if !more {
			next = data.CursorAfter(partitions[len(partitions)-1].Number)
		} else if next, ok = data.views.put(data.Ctx, partitions[0], view); !ok {
			view.Close()
			x.out.Err = errTooManyViews
			return
		}
	}
	wire.FinishScanPage(p.buf, start, next, p.entries)
	x.out.W.Buf = p.buf
	x.out.Position = data.LatestPosition()
}
