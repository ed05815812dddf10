package optimistic

import (
	"context"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file manages the reservations of a batch of jobs. A job conflicts, and must run again, if
// another client changes its keys before it commits. A reservation delays other writes to a set of
// keys, or to whole partitions, so that a job that keeps conflicting can finish (see package
// reserve).
//
// A batch does not block its lane (the queue from which it takes its jobs) while it waits for a key
// reservation. Instead, it hands the pending reservation to its first job and returns the job to
// the lane. A later batch adopts the reservation once it has been granted.

// reserveUsedKeys reserves the keys that the last attempt used. The keys belong to partition p,
// which is nil on a standalone node and for cross-partition jobs. If another job has already
// reserved one of the keys, reserveUsedKeys returns errPostponed, and the first job waits in its
// lane until the reservation is granted.
func (b *jobBatch) reserveUsedKeys(p *partition.Partition) error {
	b.releaseKeys()
	b.keys = &reserve.Keys{Names: make(map[string]bool, len(b.used)), Partition: p, Extra: b.extraTime()}
	for i := range b.used {
		b.keys.Names[b.used[i].key] = true
	}
	b.reservations.Add(b.keys)
	if b.keys.Granted() {
		return b.awaitEarlierWrites()
	}
	b.passReservation(b.jobs[0])
	return errPostponed
}

// passReservation transfers the batch's pending reservation to its first job, which holds it while
// waiting in the lane. Its memory cannot be refused, because the attempt is about to free more.
func (b *jobBatch) passReservation(first *job) {
	first.reservationBytes = 0
	for key := range b.keys.Names {
		first.reservationBytes += reservedKeyBytes + len(key)
	}
	first.memory.lease.Force(first.reservationBytes)
	first.reservation = b.keys
	b.keys = nil
}

// reservedKeyBytes is the memory that a reservation uses per key, excluding the key's name.
const reservedKeyBytes = 48

// takeReservation detaches and returns the reservation that j has been waiting for, or nil if there
// is none.
func (j *job) takeReservation() *reserve.Keys {
	k := j.reservation
	if k != nil {
		j.memory.lease.Shrink(j.reservationBytes)
		j.reservation = nil
	}
	return k
}

// adoptReservation makes the batch the owner of the reservation that its first job has been waiting
// for, if any.
func (b *jobBatch) adoptReservation() {
	// The reservation may have expired while the lane was waiting for an idle batch.
	if k := b.taken[0].takeReservation(); k != nil && !k.Ended() {
		b.keys = k
		_ = b.awaitEarlierWrites() // the commit will report the same error
	}
}

// awaitEarlierWrites waits for the writes that had been proposed, but not yet committed, when the
// keys were reserved. Those writes could otherwise still cause a conflict.
func (b *jobBatch) awaitEarlierWrites() error {
	if b.keys.Partition == nil {
		return nil
	}
	return b.runner.Set.Writer.AwaitProposed(b.runner.Ctx, b.keys.Partition)
}

func (b *jobBatch) releaseKeys() {
	if b.keys != nil {
		b.keys.Release()
		b.keys = nil
	}
}

// reservePartitions blocks all other writes to partition p. On a standalone node p is nil, which
// means all partitions.
func (b *jobBatch) reservePartitions(p *partition.Partition) (err error) {
	if held := b.partitions; held != nil && held.Partition == p && held.Valid() {
		return nil
	}
	b.releasePartitions()
	ctx := b.runner.Ctx
	shortWait, cancel := context.WithTimeout(ctx, slowAfter)
	defer cancel()
	b.partitions, err = b.reservations.AddPartitions(ctx, shortWait.Done(), p)
	if !errors.Is(err, reserve.ErrReserved) {
		return err
	}
	// The wait may be long, so the job must leave its lane first.
	if err := b.handleSlowJob(); err != nil {
		return err
	}
	b.partitions, err = b.reservations.AddPartitions(ctx, ctx.Done(), p)
	if errors.Is(err, reserve.ErrReserved) {
		return request.ErrShutdown
	}
	return err
}

func (b *jobBatch) releasePartitions() {
	if b.partitions != nil {
		b.partitions.Release()
		b.partitions = nil
	}
	b.listed = false
	b.progress = listingProgress{}
}

// checkReservation returns errPostponed if the running job is about to write a key that another job
// has reserved. The job then waits in its lane until that reservation is released.
//
// A slow job is allowed to continue, and is stopped only at commit time by writesReservedKey. It is
// going to need a reservation of its own, so it must first discover all of its keys.
func (b *jobBatch) checkReservation(key []byte, write bool) error {
	j := b.ws.job
	if !write || j.slow || b.partitions != nil {
		return nil
	}
	owner := b.reservations.OwnerOf(key, b.keys)
	if owner == nil {
		return nil
	}
	j.waitsFor = owner
	return b.abort(errPostponed)
}

// writesReservedKey reports whether the commit would modify a key that another job has reserved.
func (b *jobBatch) writesReservedKey() bool {
	if !b.reservations.Active() || b.ws.writes == 0 || b.partitions != nil {
		return false
	}
	return slices.ContainsFunc(b.used, func(k usedKey) bool {
		return k.written && b.reservations.OwnerOf([]byte(k.key), b.keys) != nil
	})
}
