//go:build faketime

package exchange

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Witness sees the frames of all nodes in a simulation: see sim/world. It must not wait.
type Witness interface {
	Sends(to ring.NodeID, f Frame)
	Receives(from ring.NodeID, f Frame)
}

// TheWitness is the witness; nil: none. Only simulations have this variable, and set it before the
// first node starts.
var TheWitness Witness

func witnessSend(to ring.NodeID, f Frame) {
	if TheWitness != nil {
		TheWitness.Sends(to, f)
	}
}

func witnessReceive(from ring.NodeID, f Frame) {
	if TheWitness != nil {
		TheWitness.Receives(from, f)
	}
}
