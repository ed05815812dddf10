//go:build !faketime

package raftloop

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Only a simulation sees what a Driver does. The compiler removes these calls.

func witnessSend(ring.NodeID, []byte) {}
func witnessReceive(Frame)            {}
func witnessWork(*Driver)             {}
