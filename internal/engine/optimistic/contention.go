package optimistic

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/engine/reserve"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// A pop across partitions, such as BLMOVE without hash tags, runs at the coordinator and cannot be a guest. Busy
// workers keep its keys reserved or locked nearly all the time, so each script would fail until it has a reservation
// of its own. The lane therefore reserves such keys before the first attempt, as the coordinator does.

// noteLocked is called when the running job finds a key that a transaction across partitions has locked. The key
// becomes contended if the job has had to run again, and stays so while jobs keep finding it locked.
func (s *partitionSource) noteLocked(p *partition.Partition, key []byte) {
	h := s.runner.guests.history(p.Table.Hash(key))
	j := s.ws.job
	if j.conflicts > 0 || j.waitsFor != nil || isRecent(h.contended.Load(), s.ws.now) {
		h.contended.Store(s.ws.now)
		s.runner.lanes.of(j).contended.Store(s.ws.now)
	}
}

// contendedKeys returns the contended keys that the taken jobs declare and may write.
func (s *partitionSource) contendedKeys() map[string]bool {
	first := s.taken[0]
	now := s.runner.Node.Now()
	if !isRecent(s.lane.contended.Load(), now) || first.partition == nil || first.runsAlone() {
		return nil
	}
	keys := map[string]bool{}
	for _, j := range s.taken[:min(len(s.taken), batchJobs)] {
		if j.partition != first.partition || j.readOnly || !j.request.Rights().MayWrite() {
			break
		}
		for key := range j.leadingKeys {
			if h := s.runner.guests.history(j.partition.Table.Hash(key)); isRecent(h.contended.Load(), now) {
				keys[string(key)] = true
			}
		}
	}
	return keys
}

// reserveContendedKeys reserves keys for the batch. The lane waits for that for at most slowAfter. If the first job
// needs the keys, it then goes on waiting alone, and the result is false.
func (s *partitionSource) reserveContendedKeys(names map[string]bool) (mayRun bool) {
	first := s.taken[0]
	s.keys = &reserve.Keys{Names: names, Partition: first.partition}
	s.reservations.Add(s.keys)
	_, age := s.reservations.Ahead(s.keys)
	select {
	case <-s.keys.Ready():
		_ = s.awaitEarlierWrites() // the commit meets the same error
		return true
	case <-time.After(slowAfter - age):
	}
	for key := range first.leadingKeys {
		if names[string(key)] && s.passReservation(first) {
			return false
		}
	}
	s.releaseKeys()
	return true
}
