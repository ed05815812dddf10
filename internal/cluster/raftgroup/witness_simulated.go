//go:build faketime

package raftgroup

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Witness sees the loops of all nodes in a simulation: see sim/world. It must not
// change anything, and must not wait.
type Witness interface {
	Sends(to ring.NodeID, messages []byte)
	Receives(f Frame)
	// Worked is called after each Work of a host, before its records are appended to the log.
	Worked(h *Host, records []wal.Record, log Log)
}

// TheWitness is the witness; nil: none. Only simulations have this variable, and set it before the
// first node starts.
var TheWitness Witness

func witnessSend(to ring.NodeID, messages []byte) {
	if TheWitness != nil {
		TheWitness.Sends(to, messages)
	}
}

func witnessReceive(f Frame) {
	if TheWitness != nil {
		TheWitness.Receives(f)
	}
}

func witnessWork(l *Loop) {
	if TheWitness != nil {
		TheWitness.Worked(l.host, l.fx.Records, l.log)
	}
}
