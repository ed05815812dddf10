//go:build simulated

package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Observer lets a simulation test (see sim/world), which runs a whole cluster in one process under
// the simulated build tag, inspect every log entry that any replica applies. Other builds use the
// stubs in observer.go.
type Observer interface {
	// Applies is called before the replica g applies an entry to its key-value table t. sink is the
	// callback that receives the entry's results, and may be nil. Applies returns the callback to
	// use instead, which lets the observer see the results. That callback must forward them to
	// sink, unless sink is nil.
	Applies(g *Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink) command.Sink
	// Advances is called whenever a group marks an entry as applied, including entries that carry
	// no data. conf is the group's new configuration, or nil if it has not changed.
	Advances(g *Group, index, term uint64, conf *raftgroup.Configuration)
	// Preempt is called wherever a run may be overtaken by one on another core. It may block.
	Preempt()
}

// simulated enables the calls to applies and advances in Group.Apply and Group.Advance.
const simulated = true

// SimObserver, if not nil, observes all groups. It exists only in simulation builds, and must be
// set before the first node starts.
var SimObserver Observer

// applies and advances forward to SimObserver, if it is set.
func applies(g *Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink) command.Sink {
	if SimObserver == nil {
		return sink
	}
	return SimObserver.Applies(g, t, index, term, entry, sink)
}

func advances(g *Group, index, term uint64, conf *raftgroup.Configuration) {
	if SimObserver != nil {
		SimObserver.Advances(g, index, term, conf)
	}
}

// Preempt forwards to SimObserver, if it is set.
func Preempt() {
	if SimObserver != nil {
		SimObserver.Preempt()
	}
}
