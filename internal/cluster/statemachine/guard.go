package statemachine

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// WATCH on an absent key requires that nobody writes the key before EXEC. A check op can verify only
// that the key is absent again, which it also is in the following log:
//
//	SET lock 1   INCR x   DEL lock   EXEC (check that lock is absent; SET x 1)
//
// Only the leader tracks the writes to absent keys, and it learns of a write when it applies it. It
// must decide before it appends the EXEC, because all replicas have to reach the same result. If no
// entry ahead of the EXEC may write the key, it can decide immediately. Otherwise the gate delays the
// EXEC until those entries have been applied. They may well change nothing, like an LPOP of an empty
// list. Later writes to the key wait behind the EXEC, so that they cannot starve it.

// A Guard is the condition of a proposal that some keys have not been written. It is passed in
// raftgroup.Proposal.Condition. If the guard does not hold, the entry is appended with a check that
// fails. It cannot simply be rejected, because it may be a retry of a write that has taken effect.
type Guard interface {
	// HasKey reports whether key is one of the guarded keys.
	HasKey(key []byte) bool
	// Holds reports whether the entries that have been applied so far have left the keys untouched.
	Holds() bool
}

func isGuarded(p raftgroup.Proposal) bool { return p.Condition != nil }

// followsGuard reports whether entry may write a key that a delayed proposal guards.
func (g *LockGate) followsGuard(entry []byte) bool {
	return slices.ContainsFunc(g.guards, func(guard Guard) bool { return g.applier.MayWrite(entry, guard.HasKey) })
}

// settleGuard evaluates the guard of p, if it has one. It returns false if p has to wait because the
// result depends on entries that have not been applied yet.
func (g *LockGate) settleGuard(p raftgroup.Proposal) (settled bool) {
	guard, ok := p.Condition.(Guard)
	if !ok {
		return true
	}
	if guard.Holds() && g.mayBeWritten(guard) {
		g.guards = append(g.guards, guard)
		return false
	}
	// Evaluate the guard again, because another goroutine may have applied a slow entry meanwhile.
	if !guard.Holds() {
		g.applier.Commands().FailChecks(p.Entry)
	}
	return true
}

// mayBeWritten reports whether any of the guarded keys may be written by an entry that has been
// admitted but not applied.
func (g *LockGate) mayBeWritten(guard Guard) bool {
	// A Finish does not name the keys that it writes, so consult the locks of its Prepare.
	if l := g.locks.Pending(); l != nil && l.writesGuarded(guard) {
		return true
	}
	for _, logged := range g.tail {
		if logged.locks != nil && logged.locks.writesGuarded(guard) {
			return true
		}
	}
	for entry := range g.unapplied {
		if g.applier.MayWrite(entry, guard.HasKey) {
			return true
		}
	}
	return slices.ContainsFunc(g.admitted, func(p raftgroup.Proposal) bool {
		return g.applier.MayWrite(p.Entry, guard.HasKey)
	})
}

// writesGuarded reports whether the transaction may write any of the guarded keys.
func (l *Locks) writesGuarded(guard Guard) bool {
	for key, written := range l.keys {
		if written && guard.HasKey([]byte(key)) {
			return true
		}
	}
	return l.allWritten
}
