//go:build !faketime

package raftgroup

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// These hooks let the simulator observe a Loop (see observer_simulated.go). In normal builds they
// are empty, and the compiler removes the calls.

func observeSend(ring.NodeID, []byte) {}
func observeReceive(Frame)            {}
func observeWork(*Loop)               {}
