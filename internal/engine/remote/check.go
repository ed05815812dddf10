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

// check is the second step of a read in one partition. Any replica can run it after a read barrier.
type check struct {
	idle      bool   // first wait until no batch is pending
	unchanged bool   // the partition must have no entry after index
	index     uint64 // the absent keys were absent at this index, or at a later one
	// lastSlot is where the sender believes the partition to end. It counts only with unchanged. A sender that
	// has not heard of a split has not listed the keys of the new partition.
	lastSlot int
	keys     []command.KeyVersion
}

func (c *check) encode(out exchange.Writer) exchange.Writer {
	out.Bool(c.idle)
	out.Bool(c.unchanged)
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
	// index is an index at which the replica had every write to the keys that took effect before the barrier.
	index      uint64
	clock      int64 // the leader's time during the check, in unix ms; 0 if it is unknown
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

// decodeResult decodes the reply to a Confirm or ConfirmRead request.
func decodeResult(kind exchange.Kind, in *exchange.Reader) (r checkResult) {
	if kind == exchange.ConfirmRead {
		r.clock = int64(in.Number())
	}
	r.index = in.Number()
	r.allChanged = in.Bool()
	for in.More() {
		r.changed = append(r.changed, in.Int())
	}
	return r
}

// confirm handles a Confirm request.
func (s *Service) confirm(
	ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	result, err := s.check(ctx, p, wire.Linearizable, in)
	result.encode(out)
	return err
}

// confirmRead handles a ConfirmRead request.
func (s *Service) confirmRead(
	ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	level := wire.Linearizable
	if mayUseLease := in.Bool(); mayUseLease {
		level = wire.Lease
	}
	result, err := s.check(ctx, p, level, in)
	out.Number(uint64(result.clock))
	result.encode(out)
	return err
}

// check decodes a check, and runs it at the leader.
func (s *Service) check(
	ctx context.Context, p *partition.Partition, level wire.Consistency, in *exchange.Reader,
) (checkResult, error) {
	c := check{idle: in.Bool(), unchanged: in.Bool(), index: in.Number(), lastSlot: in.Int()}
	for in.More() {
		c.keys = append(c.keys, command.KeyVersion{Key: in.Bytes(), Version: in.Number()})
	}
	return c.run(ctx, beginBarrier(s.data, p, level, 0))
}

// barrier is a read barrier of a replica on this node. It implements partition.ReadWaiter.
type barrier struct {
	data    *dataset.Dataset
	replica *partition.Partition
	grant   partition.ReadGrant
	result  chan error // gets one value
}

// beginBarrier requests a read barrier without waiting for it, so that several barriers can share a read round.
// level and arg are passed to partition.Reader.BeginRead.
func beginBarrier(data *dataset.Dataset, p *partition.Partition, level wire.Consistency, arg uint64) *barrier {
	b := &barrier{data: data, replica: p, result: make(chan error, 1)}
	var err error
	b.grant, err = data.Leadership.BeginRead(p, level, arg, b)
	if err == nil && b.grant.Recheck { // the values were read before the barrier
		err = data.Leadership.EndRead(p, b.grant)
	}
	if err != nil || !b.grant.Wait {
		b.result <- err
	}
	return b
}

func (b *barrier) Done()            { b.result <- nil }
func (b *barrier) Failed(err error) { b.result <- err }

// run waits for a barrier, and then compares the keys with its replica. The caller must discard the result if a
// snapshot has replaced the replica meanwhile.
func (c *check) run(ctx context.Context, b *barrier) (result checkResult, err error) {
	select {
	case err = <-b.result:
	case <-ctx.Done():
		err = partition.NoLeaderError(b.replica.Number)
	}
	if err != nil {
		return result, err
	}
	// A batch that is pending now may have been acknowledged already, so the read must wait for it. A batch that
	// begins later counts as coming after the read.
	p := b.replica
	err = awaitFinish(ctx, p, func(l *partition.Locks) bool {
		return c.idle || slices.ContainsFunc(c.keys, func(k command.KeyVersion) bool { return l.Writes(k.Key) })
	})
	if err != nil {
		return result, err
	}

	result.clock = b.data.Node.Now()
	if b.grant.AtFollower {
		result.clock = p.LeaderTime()
	}
	var e store.Entry
	for i, key := range c.keys {
		if !isCurrent(p, key, c.index, result.clock, &e) {
			result.changed = append(result.changed, i)
		}
	}
	// A split changes the slots before it removes the moved keys from the table. So if a key was missing above
	// because of a split, the slots show that split now.
	slots := b.data.Slots.Load()
	moved := slices.ContainsFunc(c.keys, func(k command.KeyVersion) bool { return slots.Of(k.Key) != p.Number })
	_, last := slots.Range(p.Number)
	result.index = b.data.Set.Reader.Applied(p)
	changedSinceListing := result.index != c.index || int(last) != c.lastSlot
	result.allChanged = moved || (c.unchanged && changedSinceListing)
	return result, nil
}

// isCurrent reports whether a key has not changed since a replica has shown it, at the index since or later.
func isCurrent(p *partition.Partition, check command.KeyVersion, since uint64, now int64, e *store.Entry) bool {
	stripe, h := p.Table.LockKey(check.Key)
	if _, known := stripe.HighestRemoved(); !known && check.Version == 0 {
		stripe.Unlock()
		p.BoundRemovals()
		stripe.Lock()
	}
	defer stripe.Unlock()
	found := stripe.Find(h, check.Key, e)
	switch {
	case found && !command.Expired(e.ExpireAt, now):
		return e.Version == check.Version
	case check.Version != 0, found && e.Version > since:
		return false
	}
	removed, _ := stripe.HighestRemoved()
	return removed <= since
}
