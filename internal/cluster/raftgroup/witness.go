//go:build !faketime

package raftgroup

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Only a simulation sees what a Loop does. The compiler removes these calls.

func witnessSend(ring.NodeID, []byte) {}
func witnessReceive(Frame)            {}
func witnessWork(*Loop)               {}
