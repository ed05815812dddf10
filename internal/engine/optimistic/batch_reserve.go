package optimistic

import (
	"context"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// reserveUsedKeys reserves the keys of the last attempt. They are in partition p, which is nil on a single node
// and across partitions. If another job has reserved one of them, the first job takes the request back to its
// lane and waits there. The error is errPostponed then.
func (b *batch) reserveUsedKeys(p *partition.Partition) error {
	b.releaseKeys()
	b.keys = &reserve.Keys{Names: make(map[string]bool, len(b.used)), Partition: p, Extra: b.extraTime()}
	for i := range b.used {
		b.keys.Names[b.used[i].key] = true
	}
	b.reservations.Add(b.keys)
	if b.keys.Granted() {
		return b.awaitEarlierWrites()
	}
	if !b.passReservation(b.jobs[0]) {
		return request.ErrBuffersFull
	}
	return errPostponed
}

// passReservation lets the first job wait in its lane for the batch's reservation. It returns false if the job's
// client has no memory for that.
func (b *batch) passReservation(first *job) bool {
	bytes := 0
	for key := range b.keys.Names {
		bytes += reservedKeyBytes + len(key)
	}
	if !first.conn.client.Take(bytes) {
		return false
	}
	first.reservation = b.keys
	first.reservationBytes = bytes
	b.keys = nil
	return true
}

// reservedKeyBytes is the memory of a key in a reservation, without its name.
const reservedKeyBytes = 48

// takeReservation removes the reservation for which a job has waited, and returns it. It may return nil.
func (j *job) takeReservation() *reserve.Keys {
	k := j.reservation
	if k != nil {
		j.conn.client.Give(j.reservationBytes)
		j.reservation = nil
	}
	return k
}

// adoptReservation gives the batch the reservation for which its first job has waited.
func (b *batch) adoptReservation() {
	// The reservation may have expired while the lane waited for a free batch.
	if k := b.taken[0].takeReservation(); k != nil && !k.Ended() {
		b.keys = k
		_ = b.awaitEarlierWrites() // the commit meets the same error
	}
}

// awaitEarlierWrites waits for the writes that Raft had not committed yet when the keys were reserved.
func (b *batch) awaitEarlierWrites() error {
	if b.keys.Partition == nil {
		return nil
	}
	return b.runner.Set.Writer.AwaitProposed(b.runner.Ctx, b.keys.Partition)
}

func (b *batch) releaseKeys() {
	if b.keys != nil {
		b.keys.Release()
		b.keys = nil
	}
}

// reservePartitions makes all other writes to partition p wait. On a single node p is nil, and stands for all.
func (b *batch) reservePartitions(p *partition.Partition) (err error) {
	if own := b.partitions; own != nil && own.Partition == p && own.Valid() {
		return nil
	}
	b.releasePartitions()
	ctx := b.runner.Ctx
	soon, cancel := context.WithTimeout(ctx, slowAfter)
	defer cancel()
	b.partitions, err = b.reservations.AddPartitions(ctx, soon.Done(), p)
	if !errors.Is(err, reserve.ErrReserved) {
		return err
	}
	if err := b.noteSlow(); err != nil { // the wait may be long, so the job must leave its lane first
		return err
	}
	b.partitions, err = b.reservations.AddPartitions(ctx, ctx.Done(), p)
	if errors.Is(err, reserve.ErrReserved) {
		return request.ErrShutdown
	}
	return err
}

func (b *batch) releasePartitions() {
	if b.partitions != nil {
		b.partitions.Release()
		b.partitions = nil
	}
	b.listed = false
}

// checkReservation returns errPostponed if the running job wants to write a key that another job has reserved.
// The job then waits in its lane for the end of that reservation. A slow job continues until writesReservedKey
// stops it: it will need its own reservation, and must first discover all its keys.
func (b *batch) checkReservation(key []byte, write bool) error {
	j := b.ws.job
	if !write || j.slow || b.partitions != nil {
		return nil
	}
	other := b.reservations.OwnerOf(key, b.keys)
	if other == nil {
		return nil
	}
	j.waitsFor = other
	return b.abort(errPostponed)
}

// writesReservedKey reports whether the commit would change a key that another job has reserved.
func (b *batch) writesReservedKey() bool {
	if !b.reservations.Active() || b.ws.writes == 0 || b.partitions != nil {
		return false
	}
	return slices.ContainsFunc(b.used, func(k usedKey) bool {
		return k.written && b.reservations.OwnerOf([]byte(k.key), b.keys) != nil
	})
}
