//go:build faketime

package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Observer sees what the groups of all nodes in a simulation apply: see sim/world.
type Observer interface {
	// Applies is called before a group applies an entry to t. The result gets the results of the
	// entry, and passes them on to sink if that is not nil.
	Applies(g *Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink) command.Sink
	// Advances is called when a group has applied an entry, also one without data. conf is its new
	// configuration, or nil.
	Advances(g *Group, index, term uint64, conf *raftgroup.Configuration)
}

const simulated = true

// SimObserver gets the events, unless it is nil. Only simulations have this variable, and set it before the
// first node starts.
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
