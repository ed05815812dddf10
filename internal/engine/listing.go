package engine

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// executeListing executes the commands that list or count keys.
func (c *conn) executeListing(r *request.Request, out *request.Reply) (task, error) {
	switch r.Commands[0].Spec.Tag {
	case command.TagDBSize, command.TagRandomKey:
		return c.afterBatches(r, out, c.list)
	case command.TagScan, command.TagClusterScan:
		if !request.IsLongScan(r.Commands[0].Args) {
			return c.afterBatches(r, out, c.list)
		}
	}
	// The other commands, such as KEYS, look through whole partitions. That must not block other connections.
	return c.engine.listLater(r, c.engine.batchesToList(r), c.list), nil
}

// list executes a command of executeListing, without waiting for transactions. It may run on any goroutine.
func (c *conn) list(r *request.Request, out *request.Reply) error {
	e := c.engine
	cmd := &r.Commands[0]
	listing := e.NewListing(r.FromReplicas, true)
	defer func() { out.Position = e.LatestPosition() }()
	switch cmd.Spec.Tag {
	case command.TagDBSize:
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
	case command.TagCountKeysInSlot, command.TagGetKeysInSlot: // any replica of the slot may answer
		listing = e.NewListing(true, false)
	}
	lister := e.NewLister(listing, r.Caller, c.client)
	lister.PageMayGrow = func(bytes int) bool { return request.ListingFits(c.client, bytes) }
	err := lister.Execute(out.W, *cmd)
	return dataset.ClientError(err, lister.Args.Slot)
}

// afterBatches executes a request that lists or counts keys, after the batches that are pending now.
func (c *conn) afterBatches(r *request.Request, out *request.Reply, list lister) (task, error) {
	batches := c.engine.batchesToList(r)
	if batches == nil {
		return nil, list(r, out)
	}
	return c.engine.listLater(r, batches, list), nil
}

// lister writes the reply to a request that lists or counts keys.
type lister func(*request.Request, *request.Reply) error

// listLater returns the task that waits for the batches, and then lists the keys.
func (e *Engine) listLater(r *request.Request, batches []partition.PendingBatch, list lister) task {
	kept := new(request.Copy)
	kept.Set(r)
	return func(later *request.Reply) error {
		if batches != nil {
			if err := e.AwaitBatches(batches...); err != nil {
				return err
			}
			kept.Now = e.Node.Now()
		}
		return list(&kept.Request, later)
	}
}

// batchesToList returns the pending batches that may change the result of a listing.
func (e *Engine) batchesToList(r *request.Request) (batches []partition.PendingBatch) {
	if r.FromReplicas {
		return nil
	}
	for _, p := range e.Present() {
		if l := p.Locks(); l != nil && l.WritesAny() && e.Leadership.Leads(p) {
			batches = append(batches, p.Pending())
		}
	}
	return batches
}
