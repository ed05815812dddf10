//go:build simulated

package raftgroup

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// The deterministic cluster simulator is built with the simulated tag and runs all nodes in one
// process. This file lets it watch each node's Loop, the event loop that runs the node's Raft
// groups. The loop calls the observe functions below, which are empty in normal builds (see
// observer.go).

// Observer receives events from the loops of all nodes in a simulation (see sim/world). Its methods
// must not modify anything or block.
type Observer interface {
	// Sends is called with the encoded Raft messages of a frame, just before it is sent.
	Sends(to ring.NodeID, messages []byte)
	// Receives is called with a frame from another node, before it is decoded.
	Receives(f Frame)
	// Worked is called after each call to Host.Work, which collects the pending output of all
	// groups. records holds the resulting log records, which have not been appended to log yet.
	Worked(h *Host, records []wal.Record, log Log)
}

// SimObserver, if not nil, receives the events. It exists only in simulation builds, and must be
// set before the first node starts.
var SimObserver Observer

func observeSend(to ring.NodeID, messages []byte) {
	if SimObserver != nil {
		SimObserver.Sends(to, messages)
	}
}

func observeReceive(f Frame) {
	if SimObserver != nil {
		SimObserver.Receives(f)
	}
}

func observeWork(l *Loop) {
	if SimObserver != nil {
		SimObserver.Worked(l.host, l.fx.Records, l.log)
	}
}
