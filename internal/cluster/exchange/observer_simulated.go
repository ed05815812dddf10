//go:build faketime

package exchange

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Observer sees the frames of all nodes in a simulation: see sim/world. Its methods must not block.
type Observer interface {
	Sends(to ring.NodeID, f Frame)
	Receives(from ring.NodeID, f Frame)
}

// SimObserver gets the frames, unless it is nil. Only simulations have this variable, and set it before the
// first node starts.
var SimObserver Observer

func observeSend(to ring.NodeID, f Frame) {
	if SimObserver != nil {
		SimObserver.Sends(to, f)
	}
}

func observeReceive(from ring.NodeID, f Frame) {
	if SimObserver != nil {
		SimObserver.Receives(from, f)
	}
}
