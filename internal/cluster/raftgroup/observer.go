//go:build !faketime

package raftgroup

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// Only a simulation sees what a Loop does. The compiler removes these calls.

func observeSend(ring.NodeID, []byte) {}
func observeReceive(Frame)            {}
func observeWork(*Loop)               {}
