package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// flushTimeout is how long Flush waits for partitions without a leader.
const flushTimeout = 10 * time.Second

// Flush deletes the entries of one database, or of all (database.All), in a cluster those of all
// nodes. On a single node, this is one write to the log, so it happens completely or not at all. In
// a cluster, the leader of each partition flushes it; after an error, some partitions may have been
// flushed. Flush waits until the deletion is as durable as the fsync policy requires.
func (n *Node) Flush(ctx context.Context, db int) error {
	var remaining []int
	known := 0
	addNewPartitions := func() { // a split may add partitions during the flush
		for ; known < len(n.present()); known++ {
			remaining = append(remaining, known)
		}
	}
	addNewPartitions()
	if !n.clustered.Load() {
		_, err := n.flushLocal(ctx, db, remaining, known)
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		var last error
		for _, m := range n.meta.view.Load().Members {
			done, err := n.flushAt(ctx, m.ID, db, remaining, known)
			remaining = slices.DeleteFunc(remaining, func(p int) bool { return slices.Contains(done, p) })
			last = cmp.Or(err, last)
		}
		addNewPartitions()
		if len(remaining) == 0 {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			// The other partitions are empty now, and a silent leader may have flushed its own.
			text := fmt.Sprintf("the leaders of %d of %d partitions did not confirm the flush", len(remaining), known)
			unknown := &wire.Error{Status: wire.UnknownOutcome, Text: wire.UnknownText(text)}
			return errors.Join(unknown, cmp.Or(last, ErrNoLeader))
		}
	}
}

// flushAt lets a member flush those of the given partitions that it leads, and returns them. known
// is the number of partitions that this node knows.
func (n *Node) flushAt(
	ctx context.Context, member ring.NodeID, db int, partitions []int, known int,
) (done []int, err error) {
	if member == n.cluster.self {
		return n.flushLocal(ctx, db, partitions, known)
	}
	if !slices.ContainsFunc(partitions, func(p int) bool {
		leader, _ := n.cluster.leaders.get(groupID(p))
		return leader == member
	}) {
		return nil, nil
	}
	kind, request := uint8(callFlush), append([]int{-known}, partitions...)
	if db != database.All {
		kind, request = callFlushOne, append([]int{db}, request...)
	}
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	reply, err := n.cluster.transport.CallNode(ctx, member, kind, body)
	if err != nil {
		return nil, err
	}
	return done, json.Unmarshal(reply, &done)
}

// handleFlush handles the request of flushAt on the other node.
func (n *Node) handleFlush(ctx context.Context, body []byte, one bool) ([]byte, error) {
	var partitions []int
	if err := json.Unmarshal(body, &partitions); err != nil {
		return nil, err
	}
	db := database.All
	if one {
		if len(partitions) == 0 || partitions[0] < 0 || partitions[0] >= database.Count {
			return nil, fmt.Errorf("flush: there is no such database: %s", body)
		}
		db, partitions = partitions[0], partitions[1:]
	}
	known := ring.Slots
	if len(partitions) > 0 && partitions[0] < 0 {
		known = -partitions[0]
	}
	done, err := n.flushLocal(ctx, db, partitions, known)
	if err != nil {
		return nil, err
	}
	return json.Marshal(done)
}

// flushLocal flushes those of the given partitions that this node leads, and returns them. It skips
// a partition that is being split. It also skips a partition with a child that the calling node
// does not know: the child has a copy of the entries, and would not be flushed.
func (n *Node) flushLocal(ctx context.Context, db int, partitions []int, known int) (led []int, err error) {
	mustWait := func(i int) bool {
		p := n.partitions[i]
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.splitting.Load() > 0 ||
			slices.ContainsFunc(p.group.Splits(), func(s command.Split) bool { return s.Into >= known })
	}
	for i, p := range n.partitions {
		if n.Leads(p) && slices.Contains(partitions, i) && !mustWait(i) {
			led = append(led, i)
		}
	}
	if err := n.submitTo(ctx, led, func(entry []byte) []byte { return command.AppendFlush(entry, db) }); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(led, mustWait), nil // a split may have come before the entry
}

// SwapDatabases exchanges the keys of two databases of a single node. This is one write to the log,
// and atomic for readers. SwapDatabases waits until it is as durable as the fsync policy requires.
// If by is not nil, the first partition stores the result for the session, and a retry has no effect.
func (n *Node) SwapDatabases(ctx context.Context, a, b int, by *command.Session) error {
	all := n.present()
	done := make(entryWaiter, len(all))
	parts := make([]Part, len(all))
	for i, p := range all {
		parts[i] = Part{Partition: p, Entry: command.AppendSwap(command.Begin(nil), a, b), Sink: done}
	}
	if by != nil {
		parts[0].Entry = command.SetSession(parts[0].Entry, *by)
	}
	err := n.submitAndWait(ctx, parts, done)
	if by == nil || !errors.Is(err, ErrCheckFailed) {
		return err
	}
	if first, _ := n.Outcome(all[0], *by); first.Status != wire.OK {
		return &wire.Error{Status: wire.SessionExpired, Text: "the session is too old to recognize a retry"}
	}
	return n.awaitSafe(ctx, all[0].Latest())
}

// submitTo writes an entry to each of the given partitions, and waits for all.
func (n *Node) submitTo(ctx context.Context, partitions []int, encode func(entry []byte) []byte) error {
	done := make(entryWaiter, len(partitions))
	parts := make([]Part, len(partitions))
	for i, p := range partitions {
		parts[i] = Part{Partition: n.partitions[p], Entry: encode(command.Begin(nil)), Sink: done}
	}
	return n.submitAndWait(ctx, parts, done)
}

// submitAndWait submits the node's own entries and waits until they are applied and safe in the
// log. If the log's queue is full, it tries again.
func (n *Node) submitAndWait(ctx context.Context, parts []Part, done entryWaiter) error {
	retry := time.NewTicker(time.Millisecond)
	defer retry.Stop()
	pos, err := n.SubmitAll(n.Now(), parts)
	for errors.Is(err, wal.ErrBusy) {
		select {
		case <-retry.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		pos, err = n.SubmitAll(n.Now(), parts)
	}
	if err != nil {
		return err
	}
	if pos != 0 || !n.clustered.Load() {
		return n.awaitSafe(ctx, pos)
	}
	for range parts {
		select {
		case failed := <-done:
			err = errors.Join(err, failed)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

// awaitSafe waits until the log is safe up to pos.
func (n *Node) awaitSafe(ctx context.Context, pos uint64) error {
	if err := n.Settle(pos); err != nil || n.Safe(pos) {
		return err
	}
	return n.log.Sync(ctx)
}

// entryWaiter is the Waiter of the node's own entries. Its capacity is the number of entries.
type entryWaiter chan error

// Result does nothing; these entries have no results.
func (entryWaiter) Result(int, *command.Result) {}

// Later returns true, because these entries can wait.
func (entryWaiter) Later() bool { return true }

// Done is called when an entry was applied.
func (w entryWaiter) Done() { w <- nil }

// Failed is called when an entry will not be applied, because another node leads now.
func (w entryWaiter) Failed(err error) { w <- err }
