//go:build faketime

package raftgroup

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Observer sees the loops of all nodes in a simulation: see sim/world. It must not
// change anything, and must not wait.
type Observer interface {
	Sends(to ring.NodeID, messages []byte)
	Receives(f Frame)
	// Worked is called after each Work of a host, before its records are appended to the log.
	Worked(h *Host, records []wal.Record, log Log)
}

// SimObserver gets the events, unless it is nil. Only simulations have this variable, and set it before the
// first node starts.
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
