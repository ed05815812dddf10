package dataset

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file lets a reader end the doubt about an expiry that a write in flight may still undo. See
// partition.Partition.ExpiryInDoubt.

// SealExpiry calls partition.Partition.SealExpiry for each of the partitions, and waits for at most
// partition.MaxLockWait altogether.
func (d *Dataset) SealExpiry(partitions []*partition.Partition, now int64) error {
	ctx, cancel := context.WithTimeout(d.Ctx, partition.MaxLockWait)
	defer cancel()
	for _, p := range partitions {
		switch err := p.SealExpiry(ctx, now); {
		case err == nil:
		case d.Ctx.Err() != nil:
			return ErrShuttingDown
		case ctx.Err() != nil:
			return ErrReadBarrierExpired
		default:
			return err
		}
	}
	return nil
}

// SettleExpiry waits until this node's replica of p has applied every write that can extend a key or
// hash field that expires by now. Unlike SealExpiry, it also works on a follower, and also waits for a
// prepared transaction.
func (d *Dataset) SettleExpiry(ctx context.Context, p *partition.Partition, now int64) (err error) {
	switch {
	case p.IsStandalone() || d.Leadership.Leads(p):
		err = p.SealExpiry(ctx, now)
	case p.SettledTime() < now:
		err = d.sealAtLeader(ctx, p, now)
	}
	if err != nil || p.Locks() == nil {
		return err
	}
	return p.Prepared().Wait(ctx)
}

// sealAtLeader has the leader of p seal the time now, and waits for this replica to catch up. The
// request holds that time. The reply holds the sealed time, which is earlier if the leader's clock is
// behind.
func (d *Dataset) sealAtLeader(ctx context.Context, p *partition.Partition, now int64) error {
	var out exchange.Writer
	out.Number(uint64(now))
	call := d.Node.Transactions().Exchange.Start(exchange.Request{Kind: exchange.Seal, Partition: p.Number, Body: out})
	defer call.Drop()
	body, err := call.Wait(ctx)
	if err != nil {
		return err
	}
	in := exchange.NewReader(body)
	sealed := int64(in.Number())
	if err := in.Err(); err != nil {
		return err
	}
	// A maximum age of zero requires a ReadIndex round, which works on any kind of replica.
	if _, err := partition.AwaitGrant(ctx, d.Leadership, p, wire.Bounded, 0); err != nil {
		return err
	}
	p.AdoptSeal(sealed)
	return nil
}

// ServeSeal handles an exchange.Seal request on the leader of p.
func (d *Dataset) ServeSeal(
	ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer,
) error {
	at := min(int64(in.Number()), d.Node.Now())
	out.Number(uint64(at))
	return p.SealExpiry(ctx, at)
}
