package optimistic

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/request"
)

// reserveUsedKeys reserves the keys of the last attempt. If another job has one of them, first must
// wait in its lane for its turn, and the error is errPostponed.
func (ws *workspace) reserveUsedKeys(first *job) error {
	ws.releaseKeys()
	ws.keys = &keyReservation{keys: make(map[string]struct{}, len(ws.used)), home: ws.home}
	bytes := 0
	for i := range ws.used {
		ws.keys.keys[ws.used[i].key] = struct{}{}
		bytes += reservedKeyBytes + len(ws.used[i].key)
	}
	ws.runner.reservations.reserveKeys(ws.keys)
	if ws.keys.granted.Load() {
		return ws.awaitEarlierWrites()
	}
	if !first.conn.client.Take(bytes) {
		return request.ErrBuffersFull
	}
	first.reservation = ws.keys
	first.reservationBytes = bytes
	ws.keys = nil
	return errPostponed
}

// reservedKeyBytes is the memory of a key in a reservation, beside its name.
const reservedKeyBytes = 48

// takeReservation removes the reservation for which a job has waited; nil: there is none.
func (j *job) takeReservation() *keyReservation {
	k := j.reservation
	if k != nil {
		j.conn.client.Give(j.reservationBytes)
		j.reservation = nil
	}
	return k
}

// adoptReservation gives the workspace the reservation for which its first job has waited.
func (ws *workspace) adoptReservation(first *job) {
	// It may have expired while there was no workspace.
	if k := first.takeReservation(); k != nil && !k.ended.Load() {
		ws.keys = k
		_ = ws.awaitEarlierWrites() // the commit meets the same error
	}
}

// awaitEarlierWrites waits for the writes that were on their way when the keys were reserved.
func (ws *workspace) awaitEarlierWrites() error {
	if ws.keys.home == nil {
		return nil
	}
	return ws.runner.Node.AwaitProposed(ws.runner.Ctx, ws.keys.home)
}

func (ws *workspace) releaseKeys() {
	if ws.keys != nil {
		ws.runner.reservations.releaseKeys(ws.keys)
		ws.keys = nil
	}
}

// reservePartitions makes all other writes wait, in a cluster those to the job's partition.
func (ws *workspace) reservePartitions() (err error) {
	if p := ws.partitions; p != nil && p.home == ws.home && p.Valid() {
		return nil
	}
	ws.releasePartitions()
	ws.partitions, err = ws.runner.reservations.reservePartitions(ws.home, ws.userMayWrite())
	return err
}

func (ws *workspace) releasePartitions() {
	if ws.partitions != nil {
		ws.partitions.release()
		ws.partitions = nil
	}
	ws.listed = false
}

// reservationExpired reports whether the jobs have run for longer than they may let others wait.
func (ws *workspace) reservationExpired() bool {
	return ws.keys != nil && ws.keys.expired.Load() || ws.partitions != nil && ws.partitions.expired.Load()
}

// hold returns the node.Hold with which the commit passes the reservation of its partitions; nil: none.
func (ws *workspace) hold() *node.Hold {
	p := ws.partitions
	switch {
	case p == nil:
		return nil
	case !ws.listed && (p.home != ws.home || !p.Valid()):
		ws.releasePartitions() // the checks are enough
		return nil
	}
	return p.Hold
}

// mayWriteKey returns errPostponed if another job has reserved a key. The present job then waits in
// its lane for the end of that reservation. A slow job goes on until writesReservedKey stops it: it
// needs a reservation of its own, and must know all its keys for that.
func (ws *workspace) mayWriteKey(key []byte) error {
	if ws.job.slow || ws.partitions != nil {
		return nil
	}
	other := ws.runner.reservations.ownerOf(key, ws.keys)
	if other == nil {
		return nil
	}
	ws.job.waitsFor = other
	ws.abort(errPostponed)
	return errPostponed
}

// writesReservedKey reports whether the commit would change a key that another job has reserved.
func (ws *workspace) writesReservedKey() bool {
	r := &ws.runner.reservations
	if r.active.Load() == 0 || ws.writes == 0 || ws.partitions != nil {
		return false
	}
	return slices.ContainsFunc(ws.used, func(k usedKey) bool {
		return k.written && r.ownerOf([]byte(k.key), ws.keys) != nil
	})
}

// takeSnapshotForReader lets the writers go on while a job runs that cannot write. It copies the
// reserved keys, confirms that they show one moment, and ends the reservation. If the job uses no
// other keys, it needs no further check.
func (ws *workspace) takeSnapshotForReader() error {
	alone := ws.batch.running == 0 && (len(ws.batch.taken) == 1 || ws.job.slow)
	if ws.keys == nil || !alone || !ws.job.readOnly && ws.userMayWrite() {
		return nil
	}
	defer ws.releaseKeys()
	for key := range ws.keys.keys {
		if err := ws.copy([]byte(key)); err != nil {
			return err
		}
	}
	if ws.confirmCopies() == nil {
		ws.confirmed = len(ws.used)
	}
	return nil
}
