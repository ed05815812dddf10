//go:build !faketime

package exchange

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Only a simulation sees the frames. The compiler removes these calls.

func observeSend(ring.NodeID, Frame)    {}
func observeReceive(ring.NodeID, Frame) {}
