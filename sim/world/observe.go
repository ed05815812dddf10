//go:build simulated

package world

import (
	"cmp"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

// maxEvents is the maximum number of events recorded in a run. Further events are discarded.
const maxEvents = 1 << 20

// observer records the events of a run. It never blocks, starts goroutines or draws random numbers,
// so enabling it does not change the run.
type observer struct {
	statemachine.Observer // the world's original observer, to which calls are forwarded

	w           *World
	events      []Event
	nodes       []*observedNode         // parallel to World.machines
	places      map[ring.NodeID]int     // maps each node to its Event.Place
	frames      map[frameID][]sentFrame // frames that have been sent but have not arrived
	members     map[uint32]uint64       // log index of each group's newest configuration
	clientConns map[clientConnID]*clientConn
	applier     *command.Applier // used only to find the keys in an entry
}

// observe starts recording events, if the configuration asks for them.
func (w *World) observe() {
	if !w.cfg.Observe && w.cfg.Scenario == nil {
		return
	}
	o := &observer{
		applier:     command.NewApplier(types.Table()),
		Observer:    statemachine.SimObserver,
		w:           w,
		places:      map[ring.NodeID]int{},
		frames:      map[frameID][]sentFrame{},
		members:     map[uint32]uint64{},
		clientConns: map[clientConnID]*clientConn{},
	}
	w.observer = o
	statemachine.SimObserver = o
	raftgroup.SimObserver = o
	exchange.SimObserver = exchangeObserver{o, map[exchangeID]*Exchange{}}
	w.net.Tap(o.segment)
}

// now returns the time since the run began. The read is not counted, because it could otherwise advance
// the clock.
func (o *observer) now() time.Duration {
	seeded.IgnoreClockReads(true)
	defer seeded.IgnoreClockReads(false)
	return time.Since(o.w.began)
}

// add records an event at the current time. place is the number of the node or client, or 0 for the
// whole cluster. o may be nil.
func (o *observer) add(place int, what any) {
	if o != nil && len(o.events) < maxEvents {
		o.events = append(o.events, Event{o.now(), place, what})
	}
}

// processes records an event for each process that has started, become ready or exited since the
// previous call.
func (o *observer) processes() {
	for i, m := range o.w.machines {
		if i == len(o.nodes) {
			o.nodes = append(o.nodes, &observedNode{})
		}
		n := o.nodes[i]
		if n.run == m.running {
			if !n.ready && m.ready() {
				n.ready = true
				o.add(m.number, Ready{})
			}
			continue
		}
		if n.run != nil {
			o.add(m.number, Process{})
		}
		if m.running != nil {
			o.add(m.number, Process{Up: true})
		}
		*n = observedNode{place: m.number, run: m.running}
	}
}

// caller returns the node that the calling goroutine belongs to, or nil if there is none.
func (o *observer) caller() *observedNode {
	o.processes()
	if m := o.w.currentMachine(); m != nil {
		return o.nodes[m.number-1]
	}
	return nil
}

// all returns the recorded events, including the clients' calls and returns. It is called after the
// run. o may be nil.
func (o *observer) all() []Event {
	if o == nil {
		return nil
	}
	if o.w.cfg.Scenario != nil { // scenario clients record their own operations
		return o.events
	}
	for _, op := range o.w.rec.History() {
		if op.Client < 0 || op.Client >= o.w.cfg.Clients {
			continue
		}
		place := FirstClient + op.Client
		o.events = append(o.events, Event{time.Duration(op.Call), place, Call{Op: op}})
		if op.Return != lincheck.Open {
			o.events = append(o.events, Event{time.Duration(op.Return), place, Return(op)})
		}
	}
	slices.SortStableFunc(o.events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return o.events
}
