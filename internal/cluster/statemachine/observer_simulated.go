//go:build faketime

package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Observer is notified of every entry that any group in a simulation applies. See sim/world.
type Observer interface {
	// Applies is called before a group applies an entry to t. It returns a sink that receives the
	// entry's results and must forward them to sink, unless sink is nil.
	Applies(g *Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink) command.Sink
	// Advances is called whenever a group marks an entry as applied, including entries that carry
	// no data. conf is the group's new configuration, or nil if it has not changed.
	Advances(g *Group, index, term uint64, conf *raftgroup.Configuration)
}

const simulated = true

// SimObserver, if not nil, observes all groups. It exists only in simulation builds, and must be
// set before the first node starts.
var SimObserver Observer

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
