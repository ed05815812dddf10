package dataset

import (
	"cmp"
	"errors"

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
	Redirects   bool
	redirectErr error

	data         *Dataset
	fromReplicas bool // include every partition that has a replica here
	// If strict is set, a partition with no known leader counts as a gap and makes the listing
	// fail. For example, an isolated node leads no partitions, and an empty result from it would be
	// misleading.
	strict bool
	gap    bool
}

var errGap = resp.NewError("CLUSTERDOWN",
	"Some partitions have no known leader, so their keys would be missing; try again in a moment")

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
	case l.fromReplicas:
		return leadership.HasReplica(p)
	case leadership.Leads(p):
		return true
	}
	l.gap = l.gap || (l.strict && errors.Is(leadership.Leader(p), partition.ErrNoLeader))
	return false
}

// HasGap reports whether Includes has skipped a partition that has no known leader.
func (l *Listing) HasGap() bool { return l.gap }

// Walk implements request.KeySource. It visits about limit entries, starting at cursor, and returns
// the next cursor. The caller must check Failure afterward.
func (l *Listing) Walk(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	if !l.Redirects {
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
		l.redirectErr = cmp.Or(l.data.Leadership.Leader(p), partition.NoLeaderError(p.Number))
	}
	return next
}

// Failure implements request.KeySource.
func (l *Listing) Failure() error {
	switch {
	case l.redirectErr != nil:
		return l.redirectErr
	case l.gap:
		return errGap
	case l.data.Ctx.Err() != nil:
		return request.ErrShutdown
	}
	return nil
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
