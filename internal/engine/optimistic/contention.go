package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// This file reserves heavily contended keys in advance. Scripts run as jobs, on private copies of
// their keys, and must rerun if another write changes those keys before they commit. Jobs on the
// same keys avoid this by waiting in one queue, a lane, from which they run in batches. Against
// other writers, a batch can request a reservation, which delays writes to its keys. Normally, it
// does so only after it has repeatedly had to rerun.
//
// That is too late for keys used by cross-partition pops, such as a BLMOVE without hash tags. These
// pops run on the two-phase commit coordinator, so they cannot be queued in the same lane as the
// scripts on their keys. Busy workers keep the keys reserved or locked almost all of the time, and
// every script on those keys would fail until it obtained a reservation of its own. A batch
// therefore reserves these keys before its first attempt, just as the coordinator does.
//
// A key counts as contended for one second (see isRecent) after recordLocked has marked it. The
// time of the mark is stored in a table indexed by key hash (piggybacks.history), and also in the
// lane, so that a lane without contended keys can skip the lookups.

// recordLocked is called when the running job finds a key locked by a cross-partition transaction.
// The key is marked as contended if the job has already had to rerun, and stays contended for as
// long as jobs keep finding it locked.
func (s *partitionSource) recordLocked(p *partition.Partition, key []byte) {
	h := s.runner.piggybacks.history(p.Table.Hash(key))
	j := s.ws.job
	if j.conflicts > 0 || j.waitsFor != nil || isRecent(h.contended.Load(), s.ws.now) {
		h.contended.Store(s.ws.now)
		s.runner.lanes.of(j).contended.Store(s.ws.now)
	}
}

// contendedKeys returns the contended keys that the batch's jobs declare and may write.
func (s *partitionSource) contendedKeys() map[string]bool {
	first := s.taken[0]
	now := s.runner.Node.Now()
	if !isRecent(s.lane.contended.Load(), now) || first.partition == nil || first.runsAlone() {
		return nil
	}
	keys := map[string]bool{}
	for _, j := range s.taken[:min(len(s.taken), batchJobs)] {
		if j.partition != first.partition || j.readOnly || !j.request.Permissions().MayWrite() {
			break
		}
		for key := range j.leadingKeys {
			if h := s.runner.piggybacks.history(j.partition.Table.Hash(key)); isRecent(h.contended.Load(), now) {
				keys[string(key)] = true
			}
		}
	}
	return keys
}

// reserveContendedKeys reserves the given keys for the batch, and reports whether the batch may run
// now. It blocks the lane for at most slowAfter (20 ms). If the reservation has not been granted by
// then and the first job needs one of the keys, that job continues to wait on its own and the
// result is false. Otherwise the batch runs without the reservation.
func (s *partitionSource) reserveContendedKeys(names map[string]bool) (mayRun bool) {
	first := s.taken[0]
	s.keys = &reserve.Keys{Names: names, Partition: first.partition}
	s.reservations.Add(s.keys)
	// Wait for at most slowAfter, counting the time for which the reservations ahead have already
	// existed.
	_, age := s.reservations.Ahead(s.keys)
	select {
	case <-s.keys.Ready():
		_ = s.awaitEarlierWrites() // the commit will report the same error
		return true
	case <-time.After(slowAfter - age):
	}
	for key := range first.leadingKeys {
		if names[string(key)] {
			s.passReservation(first)
			return false
		}
	}
	s.releaseKeys()
	return true
}
