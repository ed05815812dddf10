//go:build simulated

package exchange

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// An Observer is notified of every frame that any node sends or receives in a simulation (see
// sim/world). Its methods must not block.
type Observer interface {
	Sends(to ring.NodeID, f Frame)
	Receives(from ring.NodeID, f Frame)
}

// SimObserver, if not nil, is notified of all frames. It exists only in simulation builds, and must
// be set before the first node starts.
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
