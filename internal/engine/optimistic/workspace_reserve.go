package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/node"
)

// reserveUsedKeys reserves the keys of the last attempt. If another job has one of them, it returns
// that reservation.
func (ws *workspace) reserveUsedKeys() (other *keyReservation, err error) {
	e := ws.runner
	ws.releaseKeys()
	keys := make(map[string]struct{}, len(ws.used))
	for i := range ws.used {
		keys[ws.used[i].key] = struct{}{}
	}
	ws.keys, other = e.reservations.reserveKeys(keys)
	if other != nil || ws.home == nil {
		return other, nil
	}
	return nil, e.Node.AwaitProposed(e.Ctx, ws.home) // writes that are on their way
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
// its lane for the end of that reservation.
func (ws *workspace) mayWriteKey(key []byte) error {
	other := ws.runner.reservations.ownerOf(key, ws.keys)
	if other == nil || ws.partitions != nil {
		return nil
	}
	ws.job.waitsFor = other
	ws.abort(errPostponed)
	return errPostponed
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
