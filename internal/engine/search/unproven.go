package search

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"time"
)

// unproven lists the indexes that have never been complete on this node, by the digests of their definitions. The
// node stores it, so that they are still new after a restart, and cannot exceed the memory limit.
// A value is the number of arguments of the old index that stands in after FT.ALTER, or 0.
type unproven map[string]int

func digestOf(id []byte) string {
	sum := sha256.Sum256(id)
	return hex.EncodeToString(sum[:8])
}

// recordUnproven keeps the stored list current. It has its own goroutine, because a disk can hang.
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
		// After an error, the next reconcile causes another try.
		if isKnown && !maps.Equal(current, stored) && s.data.Node.StoreIndexRecord(current) == nil {
			stored = current
		}
	}
}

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
