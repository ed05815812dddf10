package request

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// OneSlot enforces the rule of the Redis Cluster port: all keys are in one slot of database 0. The first
// key chooses the slot.
type OneSlot struct {
	slot   uint16
	chosen bool
}

// Add returns an error if a command with stored keys breaks the rule. The keys that SORT finds by a
// pattern count, too: SORT {shop}ids BY {shop}price_* stays in one slot.
func (s *OneSlot) Add(cmd Command) error {
	for key := range cmd.Keys {
		if !s.Admits(ring.Slot(key)) {
			return ErrCrossSlot
		}
		if db, _ := database.Split(key); db != 0 { // the target of COPY or MOVE
			return errNoDatabase
		}
	}
	for _, pattern := range cmd.Spec.PatternsOf(cmd.Args) {
		before, _, _ := bytes.Cut(pattern, []byte("*"))
		if !ring.HasTag(before) || !s.Admits(ring.Slot(before)) {
			return ErrCrossSlot
		}
	}
	return nil
}

// Admits reports whether slot is the chosen one. The first call chooses it.
func (s *OneSlot) Admits(slot uint16) bool {
	if !s.chosen {
		s.slot = slot
		s.chosen = true
	}
	return s.slot == slot
}
