//go:build faketime

package raftgroup

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// GroupWitness sees what the groups of all nodes in a simulation apply: see sim/world.
type GroupWitness interface {
	// Applies is called before a group applies an entry to t. The result gets the results of the
	// entry, and passes them on to sink if that is not nil.
	Applies(g *Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink) command.Sink
	// Advances is called when a group has applied an entry, also one without data. conf is its new
	// configuration, or nil.
	Advances(g *Group, index, term uint64, conf *Configuration)
}

const witnessed = true

// TheGroupWitness is the witness; nil: none. Only simulations have this variable, and set it before the
// first node starts.
var TheGroupWitness GroupWitness

func applies(g *Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink) command.Sink {
	if TheGroupWitness == nil {
		return sink
	}
	return TheGroupWitness.Applies(g, t, index, term, entry, sink)
}

func advances(g *Group, index, term uint64, conf *Configuration) {
	if TheGroupWitness != nil {
		TheGroupWitness.Advances(g, index, term, conf)
	}
}
