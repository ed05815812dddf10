package partition

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A write is executed as of the time at which it arrived, and a read as of its own time. The two can
// disagree about a key that expires while the write is on its way to the table:
//
//	100   PEXPIRE k 5000 arrives; k expires at 103
//	104   GET k finds that k has expired
//	110   the write is applied as of 100, and k is alive
//
// An expiry is therefore in doubt until no write with an earlier time can be applied anymore. That is
// usually settled by the log time, which every entry advances. Otherwise the reader has to seal its time
// before it may report the expiry: it makes later writes use at least that time, waits for the writes
// in flight, and reads again. Reads of other keys never wait, and a write only compares two numbers.
//
// Like an ExpiryHold, a seal exists only in the leader's memory. A follower passes a read of keys on to
// the leader. For a listing or a search, it asks the leader for a seal instead (see AdoptSeal).

// ExpiryInDoubt reports whether e, or one of its hash fields, has expired at now, although a write in
// flight may still extend it. The caller must hold the lock of e's stripe.
func (p *Partition) ExpiryInDoubt(e *store.Entry, now int64) bool {
	return mayExpireBy(e, now) && p.expiryInDoubt(e, now)
}

func mayExpireBy(e *store.Entry, now int64) bool {
	return (e.ExpireAt != 0 && e.ExpireAt <= now) || e.Kind == store.KindHash
}

func (p *Partition) expiryInDoubt(e *store.Entry, now int64) bool {
	return p.expiresBetween(e, p.Table.Time(), now) && p.expiresBetween(e, p.SettledTime(), now)
}

// expiresBetween reports whether e or one of its hash fields expires after from, and no later than to.
func (p *Partition) expiresBetween(e *store.Entry, from, to int64) bool {
	isBetween := func(at int64) bool { return at > from && at <= to }
	return from < to && (isBetween(e.ExpireAt) || isBetween(p.Table.NextFieldExpiry(e, from)))
}

// SettledTime returns a time such that no write with an earlier time can be applied anymore,
// except for a transaction that is already prepared.
func (p *Partition) SettledTime() int64 {
	sealed := p.sealed.Load()
	if sealed > p.set.Now() { // the clock has moved back, and writes follow it
		sealed = 0
	}
	return max(sealed, p.Table.Time())
}

// SealExpiry ends all doubt about what has expired at now, which must not be in the future. It returns
// an error if this node does not lead p, or if ctx ends first. The caller must hold no lock.
func (p *Partition) SealExpiry(ctx context.Context, now int64) error {
	if p.SettledTime() >= now {
		return nil
	}
	if err := p.AwaitHolds(ctx, now); err != nil {
		return err
	}
	mu := p.lockForWrite()
	p.writeFloor = max(p.writeFloor, now)
	mu.Unlock()
	// Under load, there may always be another proposal, but one of them then advances the log time.
	for p.Table.Time() < now {
		const recheckAfter = 2 * time.Millisecond
		briefly, cancel := context.WithTimeout(ctx, recheckAfter)
		err := p.set.Writer.AwaitProposed(briefly, p)
		cancel()
		if err == nil {
			p.sealed.Store(now) // replacing a later time only costs another seal
			break
		}
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	return nil
}

// AdoptSeal records that the leader has sealed the time at, and that this replica has since passed a
// read barrier.
func (p *Partition) AdoptSeal(at int64) {
	defer p.lockForWrite().Unlock()
	p.writeFloor = max(p.writeFloor, at) // this replica may become the leader
	p.sealed.Store(at)
}

// TrySealExpiry is like SealExpiry, but never waits, and may be called with stripes locked. It succeeds
// if p is standalone and is not being written. The caller must have checked DelaysReads.
func (p *Partition) TrySealExpiry(now int64) bool {
	if !p.IsStandalone() || !p.mu.TryLock() {
		return false
	}
	defer p.mu.Unlock()
	p.writeFloor = max(p.writeFloor, now)
	p.sealed.Store(now)
	return true
}

// writeTime returns the time for a write that arrived at now. The caller must have called lockForWrite.
func (p *Partition) writeTime(now int64) int64 {
	if p.writeFloor <= now {
		return now
	}
	return max(now, min(p.writeFloor, p.set.Now())) // the clock may have moved back
}

// ExpiredSince reports whether another request may have seen key, or one of its hash fields, expire
// after now. A request that runs in place as of now must not use such a key. The caller must have called
// LockStandalone, and must hold the lock of the key's stripe.
func (p *Partition) ExpiredSince(hash uint64, key []byte, now int64) bool {
	seen := max(p.writeTime(now), p.Table.Time())
	if seen <= now {
		return false
	}
	var e store.Entry
	return p.Table.Stripe(hash).Find(hash, key, &e) && p.expiresBetween(&e, now, seen)
}
