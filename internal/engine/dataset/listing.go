package dataset

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A Listing is a request.KeySource that reads the node's tables, for commands such as KEYS and
// SCAN. By default it includes only the partitions that this node leads, so that the listings of
// all nodes together cover each key once. A standalone node leads all partitions.
type Listing struct {
	// Redirects selects the behavior of CLUSTERSCAN: Walk stays within the cursor's partition, and
	// fails with a redirect if the listing does not include that partition.
	Redirects bool
	// Now, if not 0, is the time by which the caller judges expiry. Before Walk visits a key that has
	// expired by then, it waits for the writes that may still extend the key.
	Now int64
	// MustNotWait makes the listing fail with request.ErrLongListing instead of waiting.
	MustNotWait bool
	// KnownSince, if not zero, is a time at which the client knew which partitions this node leads. The
	// listing fails with ErrLeaderMoved rather than omit a partition that the node has led since.
	KnownSince time.Time

	err     error                  // why a call to Walk failed
	settled []*partition.Partition // partitions in which the listing has already waited

	data         *Dataset
	fromReplicas bool // include every partition that has a replica here
	// If strict is set, a partition with no known leader counts as a gap and makes the listing
	// fail. For example, an isolated node leads no partitions, and an empty result from it would be
	// misleading.
	strict bool
	gap    bool
	moved  bool // whether Includes has skipped a partition that the node has led since KnownSince
}

// ErrLeaderMoved has the code that makes cluster clients fetch the slots again. MOVED would make them
// send the command to the new leader instead, and take that node's keys for this node's.
var ErrLeaderMoved = resp.NewError("CLUSTERDOWN",
	"Some slots have moved from this node to another master; refresh the list of masters and start over")

var errGap = resp.NewError("CLUSTERDOWN",
	"Some partitions have no known leader, so their keys would be missing; try again in a moment")

var errExpiryInDoubt = resp.NewError("CLUSTERDOWN",
	"Some keys have just expired, and the writes that may extend them have not finished; try again in a moment")

// NewListing returns a Listing of the partitions that this node leads or, if fromReplicas is set,
// of all partitions that have a replica on this node. If strict is set, the listing fails when it
// encounters a partition with no known leader.
func (d *Dataset) NewListing(fromReplicas, strict bool) *Listing {
	return &Listing{data: d, fromReplicas: fromReplicas, strict: strict}
}

// Includes reports whether the listing covers the keys of p. If the listing is strict and p has no
// known leader, Includes also records a gap, which Failure later reports.
func (l *Listing) Includes(p *partition.Partition) bool {
	leadership := l.data.Leadership
	switch {
	case l.fromReplicas && leadership.HasReplica(p), !l.fromReplicas && leadership.Leads(p):
		return true
	case l.strict && !l.fromReplicas && errors.Is(leadership.Leader(p), partition.ErrNoLeader):
		l.gap = true
	case !l.KnownSince.IsZero() && p.Raft().LastLed().After(l.KnownSince):
		l.moved = true
	}
	return false
}

// HasGap reports whether Includes has skipped a partition that has no known leader.
func (l *Listing) HasGap() bool { return l.gap }

// Walk implements request.KeySource. It visits about limit entries, starting at cursor, and returns
// the next cursor. The caller must check Failure afterward.
func (l *Listing) Walk(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	var doubtful [][]byte
	next = l.scan(filter, cursor, limit, func(e *store.Entry) {
		if command.Expired(e.ExpireAt, l.Now) && l.isInDoubt(e) {
			doubtful = append(doubtful, bytes.Clone(e.Key))
		} else {
			visit(e)
		}
	})
	for i := 0; i < len(doubtful) && l.err == nil; i++ {
		l.err = l.visitSettled(doubtful[i], visit)
	}
	return next
}

// isInDoubt reports whether a write may still extend e, which has expired and whose stripe is locked.
func (l *Listing) isInDoubt(e *store.Entry) bool {
	p := l.data.Partition(e.Key)
	switch {
	case slices.Contains(l.settled, p):
		return false
	case p.ExpiryInDoubt(e, l.Now):
		return p.DelaysReads() || !p.TrySealExpiry(l.Now)
	}
	return p.Locks() != nil
}

// visitSettled visits key, if it still exists once its expiry is no longer in doubt.
func (l *Listing) visitSettled(key []byte, visit func(*store.Entry)) error {
	if l.MustNotWait {
		return request.ErrLongListing
	}
	p := l.data.Partition(key)
	if !slices.Contains(l.settled, p) {
		ctx, cancel := context.WithTimeout(l.data.Ctx, partition.MaxLockWait)
		defer cancel()
		// A split or the removal of the replica may have taken the key away in the meantime.
		if l.data.SettleExpiry(ctx, p, l.Now) != nil || l.data.Partition(key) != p || !l.data.Leadership.HasReplica(p) {
			return errExpiryInDoubt
		}
		l.settled = append(l.settled, p)
	}
	stripe, hash := p.Table.LockKey(key)
	defer stripe.Unlock()
	var e store.Entry
	if stripe.Find(hash, key, &e) {
		visit(&e)
	}
	return nil
}

// scan is like Walk, but does not wait for any writes.
func (l *Listing) scan(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	if !l.Redirects {
		if l.isInterrupted(cursor) {
			l.moved = true
		}
		return l.data.Scan(filter, cursor, limit, l.Includes, visit)
	}
	p := l.data.Partitions[request.CursorPartition(cursor)]
	included := l.Includes(p)
	if included {
		next = l.data.ScanPartition(filter, cursor, limit, visit)
	}
	// Check again after the scan, because a replica that was removed during the scan may have lost
	// keys.
	if !included || !l.Includes(p) {
		l.err = cmp.Or(l.data.Leadership.Leader(p), partition.NoLeaderError(p.Number))
	}
	return next
}

// isInterrupted reports whether cursor is in the middle of a partition that this node has stopped
// leading. Such a scan began before the move, even if it continues on a newer connection.
func (l *Listing) isInterrupted(cursor uint64) bool {
	number := request.CursorPartition(cursor)
	if l.KnownSince.IsZero() || request.StartsPartition(cursor) || number >= len(l.data.Present()) {
		return false
	}
	p := l.data.Partitions[number]
	return !l.Includes(p) && !p.Raft().LastLed().IsZero()
}

// Failure implements request.KeySource.
func (l *Listing) Failure() error {
	switch {
	case l.data.Ctx.Err() != nil:
		return request.ErrShutdown
	case l.err == nil && l.gap:
		return errGap
	case l.err == nil && l.moved:
		return ErrLeaderMoved
	}
	return l.err
}

// KeyCounts implements request.KeySource.
func (l *Listing) KeyCounts(db int) []int64 {
	present := l.data.Present()
	counts := make([]int64, len(present))
	for i, p := range present {
		switch {
		case !l.Includes(p):
		case db == database.All:
			counts[i] = int64(p.Len())
		default:
			counts[i] = int64(p.Databases(db)[db].Entries)
		}
	}
	return counts
}

// NewLister returns a request.Lister that is configured with this node's settings.
func (d *Dataset) NewLister(from request.KeySource, caller request.Caller, lease *budget.Lease) *request.Lister {
	return &request.Lister{
		Source: from, Caller: caller, Lease: lease,
		Slots: d.Slots.Load, Commands: d.Commands, OutputLimit: d.Live.Current().OutputLimit,
	}
}

// PageLimits returns the size limits for one page of a scan (see command.Call.PageLimits). The
// replied argument is the number of bytes that the request has already output, and expansion is the
// number of bytes of memory that each byte of the page is expected to need. A small page is allowed
// even if no buffer memory is free, so that a full node can still be drained.
//
// PageLimits ignores request.Options.ReplyLimit, because a proxy retries any read that exceeds that
// limit.
func (d *Dataset) PageLimits(replied int, expansion int64) command.Limits {
	l := d.ReadLimits()
	affordable := max(d.Buffers.Available()/expansion, budget.Small)
	l.Reply = min(max(l.Reply-int64(replied), MinReplyBytes), affordable)
	return l
}
