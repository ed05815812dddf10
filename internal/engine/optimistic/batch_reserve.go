package optimistic

import (
	"context"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
)

// reservations returns the table in which the jobs of a batch reserve keys.
func (b *batch) reservations() *reserve.Table {
	if b.ws.view != nil {
		return b.ws.runner.coordinatorKeys
	}
	return b.ws.runner.reservations
}

// reserveUsedKeys reserves the keys of the last attempt. If another job has one of them, first must
// wait in its lane for its turn, and the error is errPostponed.
func (b *batch) reserveUsedKeys(first *job) error {
	ws := b.ws
	b.releaseKeys()
	b.keys = &reserve.Keys{Names: make(map[string]struct{}, len(ws.used)), Partition: ws.partition}
	bytes := 0
	for i := range ws.used {
		b.keys.Names[ws.used[i].key] = struct{}{}
		bytes += reservedKeyBytes + len(ws.used[i].key)
	}
	b.reservations().Add(b.keys)
	if b.keys.Granted() {
		return b.awaitEarlierWrites()
	}
	if !first.conn.client.Take(bytes) {
		return request.ErrBuffersFull
	}
	first.reservation = b.keys
	first.reservationBytes = bytes
	b.keys = nil
	return errPostponed
}

// reservedKeyBytes is the memory of a key in a reservation, beside its name.
const reservedKeyBytes = 48

// takeReservation removes the reservation for which a job has waited; nil: there is none.
func (j *job) takeReservation() *reserve.Keys {
	k := j.reservation
	if k != nil {
		j.conn.client.Give(j.reservationBytes)
		j.reservation = nil
	}
	return k
}

// adoptReservation gives the workspace the reservation for which its first job has waited.
func (b *batch) adoptReservation(first *job) {
	// It may have expired while there was no workspace.
	if k := first.takeReservation(); k != nil && !k.Ended() {
		b.keys = k
		_ = b.awaitEarlierWrites() // the commit meets the same error
	}
}

// awaitEarlierWrites waits for the writes that were on their way when the keys were reserved.
func (b *batch) awaitEarlierWrites() error {
	if b.keys.Partition == nil {
		return nil
	}
	return b.ws.runner.Node.AwaitProposed(b.ws.runner.Ctx, b.keys.Partition)
}

func (b *batch) releaseKeys() {
	if b.keys != nil {
		b.keys.Release()
		b.keys = nil
	}
}

// reservePartitions makes all other writes wait, in a cluster those to the job's partition.
func (b *batch) reservePartitions() (err error) {
	ws := b.ws
	if p := b.partitions; p != nil && p.Partition == ws.partition && p.Valid() {
		return nil
	}
	b.releasePartitions()
	ctx, table := ws.runner.Ctx, ws.runner.reservations
	soon, cancel := context.WithTimeout(ctx, slowAfter)
	defer cancel()
	b.partitions, err = table.AddPartitions(ctx, soon.Done(), ws.partition)
	if !errors.Is(err, reserve.ErrReserved) {
		return err
	}
	if err := b.noteSlow(); err != nil { // the lane must not wait, too
		return err
	}
	b.partitions, err = table.AddPartitions(ctx, ctx.Done(), ws.partition)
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
	b.ws.listed = false
}

// reservationExpired reports whether the jobs have run for longer than they may let others wait.
func (b *batch) reservationExpired() bool {
	return b.keys != nil && b.keys.Expired() || b.partitions != nil && b.partitions.Expired()
}

// listingExpired reports whether a job that has listed keys has lost its reservation for running too long.
func (b *batch) listingExpired() bool {
	if b.ws.view != nil {
		return b.ws.view.Overdue(false)
	}
	return b.partitions.Expired()
}

// writeLock returns the node.Hold with which the commit passes the reservation of its partitions; nil: none.
func (b *batch) writeLock() *node.Hold {
	p := b.partitions
	switch {
	case p == nil:
		return nil
	case !b.ws.listed && (p.Partition != b.ws.partition || !p.Valid()):
		b.releasePartitions() // the checks are enough
		return nil
	}
	return p.Hold
}

// mayWriteKey returns errPostponed if another job has reserved a key. The present job then waits in
// its lane for the end of that reservation. A slow job goes on until writesReservedKey stops it: it
// needs a reservation of its own, and must know all its keys for that.
func (b *batch) mayWriteKey(key []byte) error {
	ws := b.ws
	if ws.job.slow || b.partitions != nil {
		return nil
	}
	other := b.reservations().OwnerOf(key, b.keys)
	if other == nil {
		return nil
	}
	ws.job.waitsFor = other
	ws.abort(errPostponed)
	return errPostponed
}

// writesReservedKey reports whether the commit would change a key that another job has reserved.
func (b *batch) writesReservedKey() bool {
	ws := b.ws
	r := b.reservations()
	if !r.Active() || ws.writes == 0 || b.partitions != nil {
		return false
	}
	return slices.ContainsFunc(ws.used, func(k usedKey) bool {
		return k.written && r.OwnerOf([]byte(k.key), b.keys) != nil
	})
}

// takeSnapshotForReader lets the writers go on while a job runs that cannot write. It copies the
// reserved keys, confirms that they show one moment, and ends the reservation. If the job uses no
// other keys, it needs no further check.
func (b *batch) takeSnapshotForReader() error {
	ws := b.ws
	alone := b.running == 0 && (len(b.taken) == 1 || ws.job.slow)
	if b.keys == nil || ws.view != nil || !alone || !ws.job.readOnly && ws.userMayWrite() {
		return nil
	}
	defer b.releaseKeys()
	for key := range b.keys.Names {
		if err := ws.copy([]byte(key)); err != nil {
			return err
		}
	}
	if ws.confirmCopies() == nil {
		ws.confirmed = len(ws.used)
	}
	return nil
}
