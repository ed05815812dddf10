package request

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// OneSlot enforces the rule that applies on the Redis Cluster port, where the server imitates Redis
// Cluster: all keys in a request must be in the same hash slot and in database 0. Use a zero
// OneSlot for each request, and call Add for each of its commands. The first key determines the
// slot.
type OneSlot struct {
	slot   uint16
	chosen bool
}

// Add checks the keys of cmd, which must already carry the prefix that identifies their database.
// It returns an error if they violate the rule.
//
// The rule also covers the keys that SORT looks up through a pattern. Those keys are not known in
// advance, so the pattern must have a hash tag before its first asterisk. For example, "SORT
// {shop}ids BY {shop}price_*" is allowed, but "SORT {shop}ids BY price_*" is not.
func (s *OneSlot) Add(cmd Command) error {
	for key := range cmd.Keys {
		if !s.Admits(ring.Slot(key)) {
			return ErrCrossSlot
		}
		if db, _ := database.Split(key); db != 0 { // the target of COPY or MOVE
			return ErrNoDatabase
		}
	}
	for _, pattern := range cmd.Spec.PatternsOf(cmd.Args) {
		prefix, _, _ := bytes.Cut(pattern, []byte("*"))
		if !ring.HasTag(prefix) || !s.Admits(ring.Slot(prefix)) {
			return ErrCrossSlot
		}
	}
	return nil
}

// Admits reports whether slot is the request's slot. The first call determines that slot, and so
// always returns true.
func (s *OneSlot) Admits(slot uint16) bool {
	if !s.chosen {
		s.slot = slot
		s.chosen = true
	}
	return s.slot == slot
}
