//go:build faketime

package raftgroup

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Observer receives events from the loops of all nodes in a simulation (see sim/world). Its methods
// must not modify anything or block.
type Observer interface {
	Sends(to ring.NodeID, messages []byte)
	Receives(f Frame)
	// Worked is called after each call to Host.Work, before the resulting records are appended to
	// the log.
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
