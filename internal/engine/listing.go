package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file executes the commands that list or count keys across partitions, the shards of the key
// space. A transaction that spans partitions uses two-phase commit: it is first prepared in each
// partition, and then applied in each at a slightly different time. A listing could see it in only
// some of them, so it first waits for all prepared transactions.
//
// Work that has to wait or may take long is returned as a task, a function that the caller runs on
// its own goroutine; see other.go.

// executeListing executes a command that lists or counts keys, such as KEYS, SCAN or DBSIZE. It
// returns a nil task if the reply is already complete.
func (c *conn) executeListing(r *request.Request, out *request.Reply) (task, error) {
	if !r.FromReplicas && coversNode(r) && c.engine.isRedisReplica() {
		// Like a Redis replica, the node lists its keys even without READONLY. Its client may still
		// regard it as a master.
		r.FromReplicas = true
		defer func() { r.FromReplicas = false }()
	}
	if c.engine.Clustered && r.FromReplicas && r.Level != wire.Local {
		return c.engine.listLater(r, nil, c.listReplicas), nil
	}
	switch r.Commands[0].Spec.Tag {
	case command.TagDBSize:
		if c.engine.countsMovedKeys(dataset.AllPartitions) {
			return c.engine.listLater(r, nil, c.listWhenCounted), nil
		}
		return c.afterPrepared(r, out, c.listBriefly, c.list)
	case command.TagRandomKey, command.TagKeys:
		return c.afterPrepared(r, out, c.listBriefly, c.list)
	case command.TagScan, command.TagClusterScan:
		if !request.IsLongScan(r.Commands[0].Args) {
			return c.afterPrepared(r, out, c.listBriefly, c.list)
		}
	}
	// The remaining commands scan whole partitions. They run as tasks so that they do not block other
	// connections.
	return c.engine.listLater(r, c.engine.preparedWrites(r), c.list), nil
}

// list writes the reply for executeListing, without waiting for prepared transactions. It may be
// called on any goroutine.
func (c *conn) list(r *request.Request, out *request.Reply) error { return c.listKeys(r, out, false) }

// listBriefly is like list, but returns request.ErrLongListing for a KEYS that takes long, and
// instead of waiting for a write.
func (c *conn) listBriefly(r *request.Request, out *request.Reply) error {
	return c.listKeys(r, out, true)
}

// listKeys implements list and listBriefly.
func (c *conn) listKeys(r *request.Request, out *request.Reply, brief bool) (err error) {
	e := c.engine
	cmd := &r.Commands[0]
	// The second argument makes the listing fail if a partition has no known leader.
	listing := e.NewListing(r.FromReplicas, true)
	if coversNode(r) {
		listing.KnownSince = c.knownSince(cmd.Spec.Tag)
		defer func() { c.noteMove(cmd.Spec.Tag, err) }()
	}
	// The reply may reflect any write so far. Setting Position holds it back until those writes are
	// as durable as the fsync policy requires.
	defer func() { out.Position = e.LatestPosition() }()
	switch cmd.Spec.Tag {
	case command.TagDBSize:
		if e.countsMovedKeys(listing.Includes) {
			return request.ErrCounting
		}
		n := e.CountKeys(r.Database, listing.Includes)
		if err := listing.Failure(); err != nil {
			return err
		}
		out.W.Int(n)
		return nil
	case command.TagSlotStats:
		return e.SlotStats(out.W, cmd.Args, &r.Caller, listing)
	case command.TagClusterScan:
		listing.Redirects = true
	case command.TagCountKeysInSlot, command.TagGetKeysInSlot:
		// Any replica of the slot can serve these commands.
		listing = e.NewListing(true, false)
	}
	if r.Level != wire.Local {
		listing.Now = r.Now
	}
	listing.MustNotWait = brief
	lister := e.NewLister(listing, r.Caller, out.Lease)
	lister.Brief = brief
	if cmd.Spec.Tag == command.TagKeys {
		source := &dataset.ViewListing{Listing: listing}
		defer source.Close()
		lister.Source = source
	}
	err = lister.Execute(out.W, *cmd)
	return dataset.ClientError(err, lister.Args.Slot)
}

// countsMovedKeys reports whether any of the included partitions still counts the keys that a split
// has handed over to a new partition.
func (e *Engine) countsMovedKeys(includes func(*partition.Partition) bool) bool {
	return slices.ContainsFunc(e.Present(), func(p *partition.Partition) bool {
		return !p.Splits.CountIsExact() && includes(p)
	})
}

// awaitExactCounts gives the included partitions a few seconds to count the keys that a split has
// moved. Redis clients do not retry the error that they would receive in the meantime.
func (e *Engine) awaitExactCounts(includes func(*partition.Partition) bool) {
	const timeout, interval = 5 * time.Second, 5 * time.Millisecond
	ctx, cancel := context.WithTimeout(e.Ctx, timeout)
	defer cancel()
	for e.countsMovedKeys(includes) {
		if !timeutil.Sleep(ctx, interval) {
			return
		}
	}
}

// listWhenCounted is like list for a DBSIZE that arrives right after a split.
func (c *conn) listWhenCounted(r *request.Request, out *request.Reply) error {
	e := c.engine
	e.awaitExactCounts(e.NewListing(r.FromReplicas, false).Includes)
	if err := e.AwaitBatches(e.preparedWrites(r)...); err != nil {
		return err
	}
	return c.list(r, out)
}

// listReplicas is like list for a client that reads from replicas, but first waits until every
// replica on this node reflects the writes that have been acknowledged.
func (c *conn) listReplicas(r *request.Request, out *request.Reply) error {
	e := c.engine
	var replicas []*partition.Partition
	// A replica that catches up may apply a split, and the new partition then needs a barrier too.
	for slots := (*ring.Table)(nil); slots != e.Slots.Load(); {
		slots = e.Slots.Load()
		replicas = e.replicasToList()
		// A maximum age of zero requires a ReadIndex round, which works on any kind of replica.
		if err := e.awaitBarriers(replicas, wire.Bounded); err != nil {
			return errReplicaBehind
		}
	}
	if r.Commands[0].Spec.Tag == command.TagDBSize {
		e.awaitExactCounts(e.Leadership.HasReplica)
	}
	if err := e.AwaitBatches(e.preparedWrites(r)...); err != nil {
		return err
	}
	r.Now = e.Node.Now()
	err := c.list(r, out)
	// The listing skips a replica that was removed, or began to load a snapshot, in the meantime.
	if slices.ContainsFunc(replicas, func(p *partition.Partition) bool { return !e.Leadership.HasReplica(p) }) {
		return cmp.Or[error](err, errReplicaBehind)
	}
	return err
}

var errReplicaBehind = resp.NewError("CLUSTERDOWN",
	"This node cannot confirm that all of its replicas are up to date; try again in a moment")

// replicasToList returns the partitions that a listing after READONLY must cover. Clients regard a
// node that leads nothing as a complete copy of its master, so on such a node they include the
// replicas that are still loading.
func (e *Engine) replicasToList() []*partition.Partition {
	isMaster := e.leadsAny()
	return slices.DeleteFunc(slices.Clone(e.Present()), func(p *partition.Partition) bool {
		isExpected := !isMaster && p.Mode() == partition.ModeRaft
		return !isExpected && !e.Leadership.HasReplica(p)
	})
}

// awaitBarriers blocks until each of the partitions has passed a read barrier at the given level,
// which confirms that its data is current. The barriers are requested concurrently, so that they
// share one round of messages.
func (e *Engine) awaitBarriers(partitions []*partition.Partition, level wire.Consistency) error {
	errs := make([]error, len(partitions))
	var barriers sync.WaitGroup
	for i, p := range partitions {
		barriers.Go(func() { _, errs[i] = partition.AwaitGrant(e.Ctx, e.Leadership, p, level, 0) })
	}
	barriers.Wait()
	return cmp.Or(errs...)
}

// afterPrepared returns a task that calls list once the cross-partition transactions that are currently
// prepared have been resolved. A task costs more than listing a few keys, so if there are no such
// transactions, afterPrepared first tries listBriefly, and returns a nil task if that suffices.
func (c *conn) afterPrepared(r *request.Request, out *request.Reply, listBriefly, list lister) (task, error) {
	prepared := c.engine.preparedWrites(r)
	if prepared == nil {
		if err := listNow(r, out, listBriefly); !errors.Is(err, request.ErrLongListing) {
			return nil, err
		}
	}
	return c.engine.listLater(r, prepared, list), nil
}

// A lister writes the reply to a request that lists or counts keys.
type lister func(*request.Request, *request.Reply) error

// listNow calls list on the connection's goroutine. If the listing is refused memory, the result is
// a budget.Short.
func listNow(r *request.Request, out *request.Reply, list lister) error {
	out.W.Begin(out.Lease)
	err := list(r, out)
	return cmp.Or(out.W.End(), err)
}

// listLater returns a task that waits for the given prepared transactions and then calls list. It
// copies r, because the task runs after Execute has returned.
func (e *Engine) listLater(r *request.Request, prepared []partition.PreparedTransaction, list lister) task {
	saved := new(request.Copy)
	saved.Set(r)
	return e.repeatable(r, func(later *request.Reply) error {
		if prepared != nil {
			if err := e.AwaitBatches(prepared...); err != nil {
				return err
			}
			saved.Now = e.Node.Now()
		}
		err := list(&saved.Request, later)
		prepared = e.preparedWrites(&saved.Request) // in case the listing has to run again
		return err
	})
}

// preparedWrites returns the prepared cross-partition transactions whose writes could affect the
// result of a listing. It returns nil if r reads from replicas at the Local level, because such a
// listing is allowed to be stale.
func (e *Engine) preparedWrites(r *request.Request) (prepared []partition.PreparedTransaction) {
	if r.FromReplicas && r.Level == wire.Local {
		return nil
	}
	for _, p := range e.Present() {
		if l := p.Locks(); l != nil && l.WritesAny() && (r.FromReplicas || e.Leadership.Leads(p)) {
			prepared = append(prepared, p.Prepared())
		}
	}
	return prepared
}
