//go:build !faketime

package exchange

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Frames are observed only in simulation builds (see observer_simulated.go). In normal builds these
// hooks are empty, and the compiler eliminates the calls.

func observeSend(ring.NodeID, Frame)    {}
func observeReceive(ring.NodeID, Frame) {}
