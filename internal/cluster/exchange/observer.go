//go:build !simulated

package exchange

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// An Exchange calls observeSend and observeReceive for every frame (a request or reply) that it
// sends to or receives from another node. In simulation builds, which have the simulated tag, these
// hooks pass the frame to the simulator (see observer_simulated.go). In normal builds they are
// empty, and the compiler eliminates the calls.

func observeSend(ring.NodeID, Frame)    {}
func observeReceive(ring.NodeID, Frame) {}
