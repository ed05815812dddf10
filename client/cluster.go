package client

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file implements the operations that address a node or the whole cluster rather than a key.

// Count returns the number of entries in the whole cluster. It counts the database given by
// [WithDatabase] or [Options.Database]; if the option is absent and Options.Database is 0, it
// counts all databases. Count also accepts the read options (see [Option]).
//
// The result is approximate, because the nodes count at slightly different times. It may include
// expired entries that have not been removed yet, and entries that are being moved by a partition
// split may be counted twice.
func (c *Client) Count(ctx context.Context, opts ...Option) (total int64, err error) {
	err = c.onLeaders(ctx, c.inDatabase(opts), readOptions|optDatabase, 0, func(body []byte) error {
		n, err := wire.DecodeInt(body)
		total += n
		return err
	})
	return total, err
}

// DatabaseCount holds the number of entries in one database, and how many of those entries have an
// expiry.
type DatabaseCount = struct {
	Entries  int64
	Expiring int64
}

// CountByDatabase is like [Client.Count], but returns a separate count for each database. The
// result is indexed by database number. It accepts the read options (see [Option]).
func (c *Client) CountByDatabase(ctx context.Context, opts ...Option) ([]DatabaseCount, error) {
	sums := make([]DatabaseCount, database.Count)
	add := func(body []byte) error { return wire.AddDatabaseCounts(sums, body) }
	if err := c.onLeaders(ctx, opts, readOptions, wire.CountByDatabase, add); err != nil {
		return nil, err
	}
	return sums, nil
}

// listPartitions restricts a COUNT to the partitions that the client believes the target node
// leads. This ensures that each partition is counted only once, even if two nodes both consider
// themselves its leader.
func listPartitions(cl *call, leaders []*node) {
	if cl.target == nil {
		return // standalone server
	}
	var partitions []int
	for p, leader := range leaders {
		if leader == cl.target {
			partitions = append(partitions, p)
		}
	}
	cl.req.OpFlags |= wire.CountListed
	cl.value = append(wire.AppendCountList(nil, partitions), cl.value...)
}

// Flush atomically deletes all entries in the whole cluster. Like [Client.Count], it is restricted
// to one database by [WithDatabase] or a nonzero [Options.Database]. It also accepts the write
// options (see [Option]). The user must have permission to run FLUSHALL.
//
// If the connection to a router, or to a node older than release 0.3.0, is lost during the call,
// Flush is not retried.
func (c *Client) Flush(ctx context.Context, opts ...Option) error {
	cl := c.begin(wire.OpFlush, "")
	defer c.release(cl)
	cl.partition = 0 // any node would forward the request to this partition's leader
	return c.doWith(ctx, cl, c.inDatabase(opts), writeOptions|optDatabase)
}

// Stats returns the statistics of one node, encoded as JSON. Use [WithNode] to select the node; by
// default, any node may reply.
func (c *Client) Stats(ctx context.Context, opts ...Option) (json.RawMessage, error) {
	return c.doOnNode(ctx, wire.OpStats, nil, opts)
}

// Ping checks that a node is responding. Use [WithNode] to select the node; by default, any node
// may reply.
func (c *Client) Ping(ctx context.Context, opts ...Option) error {
	_, err := c.doOnNode(ctx, wire.OpPing, nil, opts)
	return err
}

// Snapshot instructs every node, or only the node given by [WithNode], to write a snapshot. It
// returns once the snapshots have started or, with [WithWait], once they are complete. If several
// nodes fail, their errors are joined. The user must have permission to run BGSAVE.
func (c *Client) Snapshot(ctx context.Context, opts ...Option) error {
	first := c.begin(wire.OpSnapshot, "")
	if err := c.applyAt(first, opts, optWait|optNode); err != nil {
		c.release(first)
		return err
	}
	calls := []*call{first}
	// In a cluster, and without WithNode, create one call per node. The first node uses the call
	// that was already created to validate the options.
	if r := c.routes.Load(); r != nil && first.target == nil {
		for i, n := range distinct(r.nodes) {
			if i > 0 {
				calls = append(calls, c.begin(wire.OpSnapshot, ""))
			}
			calls[i].req.OpFlags = first.req.OpFlags
			calls[i].target = n
		}
	}
	defer c.releaseAll(calls)
	failed := slices.DeleteFunc(c.doAll(ctx, calls), func(err error) bool { return err == nil })
	if len(failed) == 1 {
		return failed[0]
	}
	return errors.Join(failed...)
}

// applyAt is like call.apply, but also resolves WithNode to the call's target node.
func (c *Client) applyAt(cl *call, opts []Option, allowed optionKind) error {
	if err := cl.apply(opts, allowed); err != nil {
		return err
	}
	for i := range opts {
		if opts[i].kind != optNode {
			continue
		}
		cl.target = c.nodeNamed(opts[i].text)
		if cl.target == nil {
			return cl.invalidArgument("the topology does not contain node " + opts[i].text)
		}
	}
	return nil
}

// nodeNamed returns the node with the given ID or address, or nil if there is no such node.
func (c *Client) nodeNamed(name string) *node {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topology != nil {
		for i, t := range c.topology.Nodes {
			if name == "" || (t.ID != name && t.Address != name) {
				continue
			}
			if r := c.routes.Load(); r != nil {
				return r.nodes[i]
			}
			return c.seeds[c.preferred.Load()] // standalone server
		}
	}
	if n := c.byAddress[name]; n != nil {
		n.startLocked()
		return n
	}
	return nil
}

// distinct returns nodes with duplicates and nil elements removed.
func distinct(nodes []*node) (all []*node) {
	for _, n := range nodes {
		if n != nil && !slices.Contains(all, n) {
			all = append(all, n)
		}
	}
	return all
}

// doAll executes calls in parallel and returns the error of each. It submits every call before
// waiting for any, and starts a goroutine only for calls that do not succeed on the first attempt.
// The caller must not release any of the calls until doAll returns.
func (c *Client) doAll(ctx context.Context, calls []*call) []error {
	errs := make([]error, len(calls))
	conns := make([]*conn, len(calls))
	deadlines := make([]time.Time, len(calls))
	live := make([]bool, len(calls))
	for i, cl := range calls {
		if c.opts.Observer != nil {
			end := c.observe(ctx, cl)
			defer func() { end(errs[i]) }()
		}
		deadlines[i], live[i] = c.applyDeadline(ctx, cl)
		if live[i] {
			conns[i] = c.launch(ctx, cl)
		} else {
			errs[i] = c.failure(cl, nil)
		}
	}
	var wg sync.WaitGroup
	for i, cl := range calls {
		if !live[i] {
			continue
		}
		if conns[i] != nil && c.awaitSuccess(ctx, cl, conns[i]) {
			continue
		}
		wg.Go(func() { errs[i] = c.retryOrFail(ctx, cl, deadlines[i]) })
	}
	wg.Wait()
	for _, cl := range calls {
		if cl.session != nil {
			cl.leaveSession()
		}
	}
	return errs
}

func (c *Client) releaseAll(calls []*call) {
	for _, cl := range calls {
		c.release(cl)
	}
}

// onLeaders sends a COUNT to every node that leads a partition. Once all requests have succeeded,
// it passes each reply to add.
//
// If a leader changes during the operation, a partition could be missed or counted twice, so
// onLeaders discards the replies and queries all leaders again.
func (c *Client) onLeaders(
	ctx context.Context, opts []Option, allowed optionKind,
	flags uint8, add func(reply []byte) error,
) error {
	if c.routes.Load() != nil {
		var cancel context.CancelFunc
		ctx, cancel = c.withTimeout(ctx)
		defer cancel()
	}
	var pause backoff.Pause
	for {
		again, err := c.onLeadersOnce(ctx, opts, allowed, flags, add)
		if !again {
			return err
		}
		c.refreshSoon()
		if !pause.Sleep(ctx, retry.ElectPauses) {
			return err
		}
	}
}

// onLeadersOnce makes a single attempt for onLeaders. If again is true, the caller should retry,
// and return err only if it runs out of time.
func (c *Client) onLeadersOnce(
	ctx context.Context,
	opts []Option,
	allowed optionKind,
	flags uint8,
	add func(reply []byte) error,
) (again bool, err error) {
	const op = wire.OpCount
	r := c.routes.Load()
	leaders, allKnown := r.leaders()
	if !allKnown {
		return true, &Error{Op: op.Name(), Status: statusUnavailable, Message: "the leader of a partition is unknown"}
	}
	var calls []*call
	defer func() { c.releaseAll(calls) }()
	targets := distinct(leaders)
	if r == nil {
		targets = []*node{nil} // a nil target lets Client.route pick the standalone server
	}
	receipts := make([]Receipt, len(targets))
	var receipt *Receipt
	for i, n := range targets {
		cl := c.begin(op, "")
		calls = append(calls, cl)
		if err := cl.apply(opts, allowed); err != nil {
			return false, err
		}
		if receipt = cl.receipt; receipt != nil {
			cl.receipt = &receipts[i]
		}
		if n != nil {
			cl.target = n
			cl.singleAttempt = true
			cl.partition = slices.Index(leaders, n)
		}
		cl.req.OpFlags |= flags
		listPartitions(cl, leaders)
		cl.dst = cl.scratch[:0]
	}
	errs := c.doAll(ctx, calls)
	for i, err := range errs {
		if err == nil {
			continue
		}
		cl := calls[i]
		retriable := cl.singleAttempt && !cl.outcomeUnknown() && c.mayTryAgain(cl)
		return retriable && ctx.Err() == nil, err
	}
	// A node counts only the partitions listed in the request, so a newly split partition could
	// have been missed. See newpartitions.go.
	if slices.ContainsFunc(calls, func(cl *call) bool { return !c.learnPartitions(ctx, cl) }) {
		return true, &Error{Op: op.Name(), Status: statusUnavailable, Cause: errNoTopology}
	}
	if after, _ := c.routes.Load().leaders(); !slices.Equal(leaders, after) {
		return true, &Error{Op: op.Name(), Status: statusUnavailable, Message: "a leader changed during the call"}
	}
	if receipt != nil {
		*receipt = receipts[0]
	}
	for _, cl := range calls {
		if err := add(cl.dst); err != nil {
			return false, c.malformed(cl, err)
		}
	}
	return false, nil
}

// leaders returns the leader of each partition, and reports whether all leaders are known. If r is
// nil, as it is for a standalone server, leaders returns nil and true.
func (r *routes) leaders() (all []*node, allKnown bool) {
	if r == nil {
		return nil, true
	}
	all = make([]*node, len(r.parts))
	for p := range r.parts {
		all[p] = r.parts[p].Leader()
		if all[p] == nil {
			return nil, false
		}
	}
	return all, true
}
