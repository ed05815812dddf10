//go:build faketime

package world

import (
	"cmp"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/tools/history"
	"github.com/prakashpandey/vegadb/internal/types"
)

// mostEvents limits the events of a run. Later ones are left out.
const mostEvents = 1 << 20

// observer records the events of a run. It never waits, starts no goroutine and draws no random
// number, so the run is the same without it.
type observer struct {
	statemachine.Observer // the world's own

	w           *World
	events      []Event
	nodes       []*observed             // index: that of World.machines
	places      map[ring.NodeID]int     // of the nodes
	frames      map[frameID][]sentFrame // those that have not arrived
	members     map[uint32]uint64       // index of the newest configuration, by group
	clientConns map[clientConnID]*clientConn
	applier     *command.Applier // only to find the keys of entries
}

// observe starts to record events, if the run needs them.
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

func (o *observer) now() time.Duration { return time.Since(o.w.began) }

func (o *observer) add(place int, what any) {
	if len(o.events) < mostEvents {
		o.events = append(o.events, Event{o.now(), place, what})
	}
}

// processes records the processes that have started, become ready or ended since the last call.
func (o *observer) processes() {
	for i, m := range o.w.machines {
		if i == len(o.nodes) {
			o.nodes = append(o.nodes, &observed{})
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
		*n = observed{place: m.number, run: m.running}
	}
}

// caller returns the node of the calling goroutine, or nil.
func (o *observer) caller() *observed {
	o.processes()
	if m := o.w.running(); m != nil {
		return o.nodes[m.number-1]
	}
	return nil
}

// logged records the phases and the drawn faults from the world's log. o may be nil.
func (o *observer) logged(r *slog.Record) {
	if o == nil {
		return
	}
	if strings.HasPrefix(r.Message, "a replica has halted") {
		o.add(o.caller().place, Halted{})
	}
	switch kind, name, _ := strings.Cut(r.Message, " "); kind {
	case "PHASE":
		o.add(0, Phase(name))
	case "FAULT":
		if machine := attribute(r, "machine"); machine.Kind() == slog.KindInt64 {
			o.add(int(machine.Int64()), Fault{Name: name})
		}
	}
}

// all returns the events after the run. o may be nil.
func (o *observer) all() []Event {
	if o == nil {
		return nil
	}
	if o.w.cfg.Scenario != nil { // its clients have recorded their operations
		return o.events
	}
	for _, op := range o.w.rec.History() {
		if op.Client < 0 || op.Client >= o.w.cfg.Clients {
			continue
		}
		place := FirstClient + op.Client
		o.events = append(o.events, Event{time.Duration(op.Call), place, Call(op)})
		if op.Return != history.Open {
			o.events = append(o.events, Event{time.Duration(op.Return), place, Return(op)})
		}
	}
	slices.SortStableFunc(o.events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return o.events
}
