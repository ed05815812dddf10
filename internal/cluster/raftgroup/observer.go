//go:build !simulated

package raftgroup

import "github.com/prakashpandey/vegadb/internal/cluster/ring"

// These hooks let the deterministic cluster simulator observe a Loop, the event loop that runs a
// node's Raft groups. The loop calls them for each frame of messages that it sends or receives, and
// each time it has collected the groups' new log records. The simulator is built with the simulated
// tag, which selects the implementations in observer_simulated.go. In normal builds the hooks are
// empty, and the compiler removes the calls.

func observeSend(ring.NodeID, []byte) {}
func observeReceive(Frame)            {}
func observeWork(*Loop)               {}
