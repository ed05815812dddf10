package dataset

import (
	"cmp"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Listing is the request.KeySource of the node's tables. It includes the partitions that this node leads, so
// that the results of all nodes add up to everything. A single node leads all partitions.
type Listing struct {
	// Redirects is for CLUSTERSCAN: Walk stays in one partition, and fails if the listing lacks it.
	Redirects bool
	moved     error

	data         *Dataset
	fromReplicas bool // include all partitions that this node has
	// If strict is set, a partition without a known leader is a gap, and makes the listing fail. For example, a
	// node that is cut off from the others leads nothing, and its empty result would be wrong.
	strict bool
	gap    bool
}

var errGap = resp.NewError("CLUSTERDOWN",
	"The leaders of some partitions are unknown, and their keys would be missing: "+
		"try again in a moment, or read from replicas (READONLY)")

// NewListing returns a Listing. The arguments are explained at its fields.
func (d *Dataset) NewListing(fromReplicas, strict bool) *Listing {
	return &Listing{data: d, fromReplicas: fromReplicas, strict: strict}
}

// Includes reports whether the keys of p belong to the listing.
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

// HasGap reports whether Includes has left out a partition without a known leader.
func (l *Listing) HasGap() bool { return l.gap }

// Walk implements request.KeySource.
func (l *Listing) Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	if !l.Redirects {
		return l.data.Scan(only, cursor, limit, l.Includes, visit)
	}
	p := l.data.Partitions[request.CursorPartition(cursor)]
	included := l.Includes(p)
	if included {
		next = l.data.ScanPartition(only, cursor, limit, visit)
	}
	if !included || !l.Includes(p) { // a replica that was removed during the scan may have lost keys
		l.moved = cmp.Or(l.data.Leadership.Leader(p), partition.NoLeaderError(p.Number))
	}
	return next
}

// Failure implements request.KeySource.
func (l *Listing) Failure() error {
	switch {
	case l.moved != nil:
		return l.moved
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
		if l.Includes(p) {
			counts[i] = int64(p.Databases()[db].Entries)
		}
	}
	return counts
}

// NewLister returns a request.Lister with the settings of this node. The caller must set PageMayGrow.
func (d *Dataset) NewLister(from request.KeySource, caller request.Caller, account resp.Account) *request.Lister {
	return &request.Lister{
		Source: from, Caller: caller, Account: account,
		Slots: d.Slots.Load, Commands: d.Commands, OutputLimit: d.Live.Current().OutputLimit,
		ClusterVersion: d.ClusterVersion.Current(),
	}
}

// PageLimits returns command.Call.PageLimits for a request whose reply already has some bytes. Each byte of
// the page will need expansion bytes of memory. A small page needs no free buffers, so that a full node can be
// drained.
//
// It ignores request.Options.ReplyLimit, because a proxy retries a read that exceeds that limit.
func (d *Dataset) PageLimits(replied int, expansion int64) command.Limits {
	l := d.ReadLimits()
	affordable := max(d.Buffers.Available()/expansion, budget.Small)
	l.Reply = min(max(l.Reply-int64(replied), MinReplyBytes), affordable)
	return l
}
