//go:build integration || long

package lincheck

import "testing"

func TestCheck_EachBugIsCaughtInEveryHistoryThatShowsIt(t *testing.T) {
	for _, bug := range []string{
		"stale read", "lost acknowledged write", "early acknowledgement", "double increment", "version used twice",
		"compare-and-put without the comparison", "read of a write that is then lost", "read of a rejected write",
	} {
		t.Run(bug, func(t *testing.T) { catch(t, bug, func(*simulation) {}) })
	}
	t.Run("session and bounded reads that are too old", func(t *testing.T) {
		catch(t, "stale read", func(s *simulation) { s.levels = []Level{Session, Bounded} })
	})
}

// Here the replies carry no versions, so the two bugs that concern versions (reuse, and
// compare-and-put) are left out.
func TestCheck_BugsAreCaughtWithoutVersionsToo(t *testing.T) {
	for _, bug := range []string{
		"stale read", "lost acknowledged write", "early acknowledgement", "double increment",
		"read of a write that is then lost", "read of a rejected write",
	} {
		t.Run(bug, func(t *testing.T) { catch(t, bug, func(s *simulation) { s.noVersions = true }) })
	}
}
