package auth

import (
	"maps"
	"slices"
	"time"
)

// This file implements disabled-commands. A node takes the list from its settings. A router has no
// such setting, and denies every command that any of its nodes has disabled.

// disabledFor is how long a router keeps denying a command that no node lists any more. Each node
// reports its list about twice a second.
const disabledFor = 4 * time.Second

// Disabled returns the names of the commands that no user may run on this server. The caller must not
// modify the result.
func (s *Users) Disabled() []string { return s.table.Load().disabled }

// Disable denies the named commands to all users. It also enables the commands that no call has named
// for disabledFor, so a router that hears from no node keeps its list.
func (s *Users) Disable(names []string) {
	s.learning.Lock()
	defer s.learning.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.disabledAt, func(_ string, at time.Time) bool { return now.Sub(at) > disabledFor })
	for _, name := range names {
		s.disabledAt[name] = now
	}
	if t := s.table.Load(); !slices.Equal(t.disabled, slices.Sorted(maps.Keys(s.disabledAt))) {
		s.replace(t.stored, t.revision)
	}
}
