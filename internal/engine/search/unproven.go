package search

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"time"
)

// unproven is the set of search indexes that have never been complete on this node, keyed by the
// digests of their definitions.
//
// Indexes are rebuilt at startup, and one that existed before the restart is normally assumed to
// fit in memory, so it may exceed the memory limit. The node persists this set so that an index
// that has never fit is still treated as new, and must stay below the limit.
//
// For an index created by FT.ALTER, the value is the number of arguments in the definition of the
// old index, which serves searches until the new one is complete. Otherwise the value is 0.
type unproven map[string]int

// digestOf returns the key in an unproven set for an encoded database and definition.
func digestOf(id []byte) string {
	sum := sha256.Sum256(id)
	return hex.EncodeToString(sum[:8])
}

// recordUnproven keeps the persisted list up to date. It runs on its own goroutine, because a disk
// write can hang.
func (s *Service) recordUnproven() {
	stored := s.unprovenAtStart
	for {
		select {
		case <-s.data.Ctx.Done():
			return
		case <-s.checkUnproven:
		}
		current := s.listUnproven()
		isKnown := s.hasStarted.Load() && s.data.Ctx.Err() == nil
		// If the write fails, it is retried after the next reconcile.
		if isKnown && !maps.Equal(current, stored) && s.data.Node.StoreIndexRecord(current) == nil {
			stored = current
		}
	}
}

// listUnproven returns the set to persist. It omits indexes that have only just started building,
// and rebuilds that merely reclaim memory.
func (s *Service) listUnproven() unproven {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := unproven{}
	for _, x := range s.indexes {
		status := x.status.Load()
		isYoung := !x.wasUnproven && status.failures == 0 && time.Since(status.buildingSince) < watchInterval
		if isYoung || x.isRestored || status.isEstablished || x.obsolete.Load() {
			continue
		}
		if old := s.predecessorLocked(x); old == nil {
			list[x.digest] = 0
		} else if len(old.args) < len(x.args) {
			list[x.digest] = len(old.args)
		}
	}
	return list
}
