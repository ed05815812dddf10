//go:build simulated

package world

import (
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// exchangeObserver records the messages of two-phase commit as events, from which diagrams of a
// simulated run are drawn. A coordinator commits a batch of transactions by sending PREPARE and
// then FINISH to each partition, and a new coordinator sends FENCE to shut out its predecessors.
// Package exchange carries these messages between nodes, and calls Sends and Receives for each one.
//
// Events identify a node by its number, called its place. o.places maps node IDs to places (0 if
// unknown), and o.caller returns the node on which the calling goroutine runs.
type exchangeObserver struct {
	*observer
	sent map[exchangeID]*Exchange // the most recent attempt to send each message
}

// exchangeID identifies a request or its reply. from and to are node numbers.
type exchangeID struct {
	from, to int
	call     uint64
	isReply  bool
}

// Sends implements exchange.Observer. It records an Exchange event for a request or a reply. A
// reply is matched with its request by the call number, with the sender and receiver swapped.
func (o exchangeObserver) Sends(to ring.NodeID, f exchange.Frame) {
	n := o.caller()
	if n == nil || o.places[to] == 0 {
		return
	}
	e := &Exchange{Message: Message{To: o.places[to]}, Partition: f.Partition}
	switch request := o.sent[exchangeID{e.To, n.place, f.Call, false}]; {
	case f.IsReply && request != nil:
		reply, err := txn.DecodeReply(f.Body)
		if err != nil {
			return // the request was rejected
		}
		*e = Exchange{e.Message, request.Partition, request.Request, &reply}
	// Record only PREPARE, FINISH and FENCE requests.
	case !f.IsReply && (f.Kind <= exchange.Fence || f.Kind == exchange.PrepareWithin):
		in := exchange.NewReader(f.Body)
		if f.Kind == exchange.PrepareWithin {
			exchange.ReadWindow(in)
		}
		encoded := in.Rest()
		if f.Kind == exchange.Prepare || f.Kind == exchange.PrepareWithin {
			_, encoded = coordinator.CutPrepareHead(encoded)
		}
		if len(encoded) == 0 {
			return // this frame only announces a large transaction batch
		}
		e.Request, _ = txn.Decode(encoded) // the receiver itself reports invalid messages
	default:
		return
	}
	// A scripted run (a scenario) may have a fault that starts just before the first FINISH.
	if _, isFinish := e.Request.(*txn.Finish); isFinish && o.w.scenario != nil {
		o.w.scenario.beforeFinish()
	}
	o.sent[exchangeID{n.place, e.To, f.Call, f.IsReply}] = e
	o.add(n.place, e)
}

// Receives implements exchange.Observer. It fills in the arrival time of the event that Sends
// recorded.
func (o exchangeObserver) Receives(from ring.NodeID, f exchange.Frame) {
	if n := o.caller(); n != nil {
		if e := o.sent[exchangeID{o.places[from], n.place, f.Call, f.IsReply}]; e != nil && e.Arrived == 0 {
			e.Arrived = o.now()
		}
	}
}

// participated records that a replica has applied a message from a coordinator.
func (o *observer) participated(n *observedNode, g *statemachine.Group, t *store.Table, m txn.Message) {
	e := Participated{Partition: int(g.ID()) - 1, Message: m, Locked: g.Locks() != nil}
	if o.w.scenario != nil {
		for _, account := range o.w.scenario.Accounts {
			e.Values = append(e.Values, peek(t, []byte(account.Key)))
		}
	}
	o.add(n.place, e)
}
