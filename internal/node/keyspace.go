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

// flushPatience is how long Flush waits for partitions without a leader.
const flushPatience = 10 * time.Second

// Flush deletes the entries of one database, or of all (database.All), in a cluster those of all
// nodes. On a single node, this is one write to the log, so it happens completely or not at all. In
// a cluster, the leader of each partition flushes it; after an error, some partitions may have been
// flushed. Flush waits until the deletion is as durable as the fsync policy requires.
func (n *Node) Flush(ctx context.Context, db int) error {
	var left []int
	known := 0
	look := func() { // a split may bring more
		for ; known < len(n.present()); known++ {
			left = append(left, known)
		}
	}
	look()
	if !n.clustered.Load() {
		_, err := n.flushLed(ctx, db, left, known)
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, flushPatience)
	defer cancel()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		var last error
		for _, m := range n.meta.view.Load().Members {
			done, err := n.flushAt(ctx, m.ID, db, left, known)
			left = slices.DeleteFunc(left, func(p int) bool { return slices.Contains(done, p) })
			last = cmp.Or(err, last)
		}
		look()
		if len(left) == 0 {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			// The other partitions are empty now, and a silent leader may have flushed its own.
			text := fmt.Sprintf("the leaders of %d of %d partitions did not confirm the flush", len(left), known)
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
		return n.flushLed(ctx, db, partitions, known)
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

// answerFlush handles the request of flushAt on the other node.
func (n *Node) answerFlush(ctx context.Context, body []byte, one bool) ([]byte, error) {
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
	done, err := n.flushLed(ctx, db, partitions, known)
	if err != nil {
		return nil, err
	}
	return json.Marshal(done)
}

// flushLed flushes those of the given partitions that this node leads, and returns them. A
// partition has to wait while it is being split, or if the node that asks does not know one that
// was split off from it: that one has a copy of the entries, and nobody would flush it.
func (n *Node) flushLed(ctx context.Context, db int, partitions []int, known int) (led []int, err error) {
	waits := func(i int) bool {
		p := n.partitions[i]
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.splitting.Load() > 0 ||
			slices.ContainsFunc(p.group.Splits(), func(s command.Split) bool { return s.Into >= known })
	}
	for i, p := range n.partitions {
		if n.Leads(p) && slices.Contains(partitions, i) && !waits(i) {
			led = append(led, i)
		}
	}
	if err := n.submitTo(ctx, led, func(entry []byte) []byte { return command.AppendFlush(entry, db) }); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(led, waits), nil // a split may have come before the entry
}

// SwapDatabases exchanges the keys of two databases of a single node. This is one write to the log,
// and no reader sees it in part. SwapDatabases waits until it is as durable as the fsync policy requires.
// If by is not nil, the first partition remembers the write, and a retry has no effect.
func (n *Node) SwapDatabases(ctx context.Context, a, b int, by *command.Session) error {
	all := n.present()
	done := make(ownWait, len(all))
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
	return n.await(ctx, all[0].Latest())
}

// submitTo writes an entry to each of the given partitions, and waits for all.
func (n *Node) submitTo(ctx context.Context, partitions []int, encode func(entry []byte) []byte) error {
	done := make(ownWait, len(partitions))
	parts := make([]Part, len(partitions))
	for i, p := range partitions {
		parts[i] = Part{Partition: n.partitions[p], Entry: encode(command.Begin(nil)), Sink: done}
	}
	return n.submitAndWait(ctx, parts, done)
}

// submitAndWait submits the node's own entries and waits until they are applied and safe in the
// log. If the log's queue is full, it tries again.
func (n *Node) submitAndWait(ctx context.Context, parts []Part, done ownWait) error {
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
		return n.await(ctx, pos)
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

// await waits until the log is safe up to pos.
func (n *Node) await(ctx context.Context, pos uint64) error {
	if err := n.Settle(pos); err != nil || n.Safe(pos) {
		return err
	}
	return n.log.Sync(ctx)
}

// ownWait is the Waiter of the node's own entries. Its capacity is the number of entries.
type ownWait chan error

// Result does nothing; these entries have no results.
func (ownWait) Result(int, *command.Result) {}

// Later returns true, because these entries can wait.
func (ownWait) Later() bool { return true }

// Done is called when an entry was applied.
func (w ownWait) Done() { w <- nil }

// Failed is called when an entry will not be applied, because another node leads now.
func (w ownWait) Failed(err error) { w <- err }
