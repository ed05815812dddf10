package remote

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// check describes the second step of a cross-partition read for one partition. In the first step, a
// script or transaction reads keys from replicas that may be stale. The check then verifies that
// those keys have not changed (see View.Confirm). Any replica can run a check after passing a read
// barrier, which ensures that it has applied every acknowledged write.
type check struct {
	awaitAnyTxn    bool   // wait for any prepared transaction, whatever its keys
	wholePartition bool   // fail if any entry was applied after index
	index          uint64 // the absent keys were read at this index or later
	// lastSlot is the partition's last slot according to the sender. It is compared only if
	// wholePartition is set, to detect a sender that is unaware of a split and has therefore not
	// listed the keys of the new partition.
	lastSlot int
	keys     []command.KeyVersion
	// until, unless it is zero, is the latest time as of which the keys are compared. The checker must
	// have held the partition's expiry since before that time.
	until int64
}

func decodeCheck(in *exchange.Reader) *check {
	c := &check{awaitAnyTxn: in.Bool(), wholePartition: in.Bool(), index: in.Number(), lastSlot: in.Int()}
	for in.More() {
		c.keys = append(c.keys, command.KeyVersion{Key: in.Bytes(), Version: in.Number()})
	}
	return c
}

func (c *check) encode(out exchange.Writer) exchange.Writer {
	out.Bool(c.awaitAnyTxn)
	out.Bool(c.wholePartition)
	out.Number(c.index)
	out.Int(c.lastSlot)
	for _, k := range c.keys {
		out.Bytes(k.Key)
		out.Number(k.Version)
	}
	return out
}

// checkResult is the result of a check.
type checkResult struct {
	// index is a log index at which the replica had applied every write to the keys that took
	// effect before the barrier.
	index uint64
	clock int64 // leader's time at the check in Unix ms, or 0 if unknown
	// allChanged fails the whole check, either because a split has moved a key or because
	// wholePartition was set and the partition has changed.
	allChanged bool
	changed    []int // indexes into check.keys
}

func (r *checkResult) encode(out *exchange.Writer) {
	out.Number(r.index)
	out.Bool(r.allChanged)
	for _, i := range r.changed {
		out.Int(i)
	}
}

// decodeResult decodes the reply to a ConfirmRead request.
func decodeResult(in *exchange.Reader) (r checkResult) {
	r.clock = int64(in.Number())
	r.index = in.Number()
	r.allChanged = in.Bool()
	for in.More() {
		r.changed = append(r.changed, in.Int())
	}
	return r
}

// beginCheck requests the barrier for a Confirm or ConfirmRead request, and sets t.handle to a
// function that waits for the barrier and runs the check on this node, the partition's leader.
func (s *Service) beginCheck(t *task, reads *partition.ReadGroup) {
	level := wire.Linearizable
	if mayUseLease := t.kind == exchange.ConfirmRead && t.in.Bool(); mayUseLease {
		level = wire.Lease
	}
	b := beginBarrier(s.data, t.partition, level, 0, reads)
	t.mayWait = b.grant.Wait
	t.handle = func(ctx context.Context, _ *partition.Partition, in *exchange.Reader, out *exchange.Writer) error {
		result, err := decodeCheck(in).run(ctx, b)
		if t.kind == exchange.ConfirmRead {
			out.Number(uint64(result.clock))
		}
		result.encode(out)
		return err
	}
}

// confirmWithin handles a ConfirmWithin request. The job had made all of its copies before the end of
// its window, so it does not matter if a key expires after that.
func (s *Service) confirmWithin(
	ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	window := exchange.ReadWindow(in)
	hold := s.data.Set.HoldExpiry([]*partition.Partition{p}, window.Until, partition.HoldsRemoval)
	defer hold.Release()
	if hold.Overdue() > 0 {
		return exchange.ErrWindowClosed
	}
	level := wire.Linearizable
	if mayUseLease := in.Bool(); mayUseLease {
		level = wire.Lease
	}
	c := decodeCheck(in)
	c.until = window.Until
	s.data.Set.AwaitTime(ctx, window.From, window.Wait)
	var reads partition.ReadGroup
	b := beginBarrier(s.data, p, level, 0, &reads)
	reads.Submit()
	result, err := c.run(ctx, b)
	out.Number(uint64(result.clock))
	result.encode(out)
	return err
}

// barrier is a read barrier on one of this node's replicas. It implements partition.GroupedWaiter.
type barrier struct {
	data    *dataset.Dataset
	replica *partition.Partition
	group   *partition.ReadGroup
	grant   partition.ReadGrant
	result  chan error // receives exactly one value
	// caughtUpTerm is the replica's Partition.CaughtUpTerm from before the barrier was requested.
	caughtUpTerm uint64
}

// beginBarrier requests a read barrier without waiting for it. The caller must submit group, whose
// barriers share a read round. level and arg are passed to partition.Reader.BeginRead.
func beginBarrier(
	data *dataset.Dataset, p *partition.Partition, level wire.Consistency, arg uint64, group *partition.ReadGroup,
) *barrier {
	b := &barrier{data: data, replica: p, group: group, result: make(chan error, 1), caughtUpTerm: p.CaughtUpTerm()}
	var err error
	b.grant, err = data.Leadership.BeginRead(p, level, arg, b)
	// The values were read before the barrier was requested, so the grant can be rechecked
	// immediately.
	if err == nil && b.grant.Recheck {
		err = data.Leadership.EndRead(p, b.grant)
	}
	if err != nil || !b.grant.Wait {
		b.result <- err
	}
	return b
}

func (b *barrier) ReadGroup() *partition.ReadGroup { return b.group }
func (b *barrier) Done()                           { b.result <- nil }
func (b *barrier) Failed(err error)                { b.result <- err }

// wait blocks until the barrier has succeeded or failed. It must be called only once.
func (b *barrier) wait(ctx context.Context) error {
	select {
	case err := <-b.result:
		return err
	case <-ctx.Done():
		return partition.NoLeaderError(b.replica.Number)
	}
}

// run waits for the barrier and then compares the keys with the barrier's replica. The caller must
// discard the result if a snapshot has replaced the replica's data in the meantime.
func (c *check) run(ctx context.Context, b *barrier) (checkResult, error) {
	if err := b.wait(ctx); err != nil {
		return checkResult{}, err
	}
	return c.compare(ctx, b)
}

// compare is the part of run that follows the wait.
func (c *check) compare(ctx context.Context, b *barrier) (result checkResult, err error) {
	p := b.replica
	result.clock = b.data.Node.Now()
	if b.grant.AtFollower {
		result.clock = p.LeaderTime()
	}
	if c.until != 0 {
		result.clock = min(result.clock, c.until)
	}
	if err := p.AwaitHolds(ctx, result.clock); err != nil {
		return result, err
	}
	// A transaction that is already prepared may have been acknowledged to its client, so the read
	// must wait for it. A transaction that is prepared later is ordered after the read.
	err = awaitFinish(ctx, p, func(l *partition.Locks) bool {
		return c.awaitAnyTxn || slices.ContainsFunc(c.keys, func(k command.KeyVersion) bool { return l.Writes(k.Key) })
	})
	if err != nil {
		return result, err
	}

	var inDoubt bool
	result.changed, inDoubt = c.findChanged(p, result.clock)
	if inDoubt {
		// On a follower, this fails, and the check is passed on to the leader.
		if err := p.SealExpiry(ctx, result.clock); err != nil {
			return result, err
		}
		result.changed, _ = c.findChanged(p, result.clock)
	}
	// A split updates the slot table before it removes the moved keys. Therefore, if a key was
	// missing in the loop above because of a split, the slot table loaded here reflects that split.
	slots := b.data.Slots.Load()
	moved := slices.ContainsFunc(c.keys, func(k command.KeyVersion) bool { return slots.Of(k.Key) != p.Number })
	_, last := slots.Range(p.Number)
	result.index = b.data.Set.Reader.Applied(p)
	changedSinceListing := result.index != c.index || int(last) != c.lastSlot
	result.allChanged = moved || (c.wholePartition && changedSinceListing)
	return result, nil
}

// findChanged returns the indexes of the keys that have changed since they were read. inDoubt is set if
// a write in flight may undo an expiry in one of the others.
func (c *check) findChanged(p *partition.Partition, now int64) (changed []int, inDoubt bool) {
	var e store.Entry
	for i, key := range c.keys {
		current, keyInDoubt := c.isCurrent(p, key, now, &e)
		if !current {
			changed = append(changed, i)
		}
		inDoubt = inDoubt || (current && keyInDoubt)
	}
	return changed, inDoubt
}

// isCurrent reports whether a key is unchanged since it was read. An absent key is considered changed
// if any key in its lock stripe (its section of the table) has been removed after c.index, because the
// key may have been created and deleted again.
func (c *check) isCurrent(
	p *partition.Partition, read command.KeyVersion, now int64, e *store.Entry,
) (current, inDoubt bool) {
	stripe, h := p.Table.LockKey(read.Key)
	// An absent key can be checked only against the index of the stripe's latest removal. If that
	// is unknown, establish an upper bound first.
	if _, known := stripe.HighestRemoved(); !known && read.Version == 0 {
		stripe.Unlock()
		p.BoundRemovals()
		stripe.Lock()
	}
	defer stripe.Unlock()
	e.ExpireAt = 0 // Find fills in e even if the key has expired in log time
	live := stripe.Find(h, read.Key, e)
	stored := live || e.ExpireAt != 0
	inDoubt = live && p.ExpiryInDoubt(e, now)
	switch {
	case (live || (stored && c.until != 0)) && !command.Expired(e.ExpireAt, now):
		return e.Version == read.Version, inDoubt
	// The key is now absent or expired. It has changed if it existed when it was read, or if it was
	// written after the read and has since expired.
	case read.Version != 0, stored && e.Version > c.index:
		return false, inDoubt
	}
	removed, _ := stripe.HighestRemoved()
	return removed <= c.index, inDoubt
}
