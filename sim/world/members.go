//go:build faketime

package world

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// mostJoins limits the number of machines that an operator adds.
const mostJoins = 3

// addMachine returns a new machine, which is not started yet.
func (w *World) addMachine() *machine {
	m := newMachine(w, len(w.machines)+1)
	w.machines = append(w.machines, m)
	return m
}

// present returns the machines that still exist.
func (w *World) present() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.gone })
}

// machineOf returns the machine of a node; nil: none.
func (w *World) machineOf(id string) *machine {
	if i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.id == id }); i >= 0 {
		return w.machines[i]
	}
	return nil
}

// mayLose reports whether every group keeps a majority without the data of m, and reserves that
// right for m. A run loses one machine at most, unless the status decides that: see destroyIfHealthy.
func (w *World) mayLose(m *machine) bool {
	if w.victim == nil && w.cfg.Nodes >= 3 && !w.cfg.uses(featureHealthy) && !w.losesUnsyncedWrites() {
		w.victim = m
	}
	return w.victim == m
}

func (o *operator) join(*machine) {
	if len(o.w.machines) < o.w.cfg.Nodes+mostJoins {
		o.w.countEvent("join")
		o.w.addMachine().start()
		if first := o.w.machines[0]; first.running != nil && first.running.standalone {
			first.kill() // it starts again with a peer address
			first.startSoon()
		}
	}
}

// drain drains or removes a node, or cancels that. Three nodes always stay.
func (o *operator) drain(m *machine) {
	staying := slices.DeleteFunc(o.w.present(), func(other *machine) bool {
		return other == m || other.leaving || !other.joined
	})
	switch {
	case m.leaving:
		_ = o.ask(wire.AdminRequest{Op: wire.AdminUndrain, Node: m.id})
	case m.joined && len(staying) >= 3:
		m.leaving = true
		_ = o.ask(wire.AdminRequest{
			Op:   pick(o.rng, []wire.AdminOp{wire.AdminDrain, wire.AdminRemove, wire.AdminRemove}),
			Node: m.id,
		})
	}
}

// lose destroys a machine. Every second time, a new one gets its address.
func (o *operator) lose(m *machine) {
	if !o.w.mayLose(m) {
		return
	}
	o.w.announce("machine lost", m)
	m.decommission()
	if o.rng.IntN(2) == 0 {
		o.w.replace(m).start()
	}
}

// replace returns a machine with an empty disk at the address of one that is gone.
func (w *World) replace(gone *machine) *machine {
	w.countEvent("replacement")
	m := w.addMachine()
	m.address = gone.address
	return m
}

// readdress restarts a node at another address. The first two keep their addresses, because clients
// need one that they know.
func (o *operator) readdress(m *machine) {
	if m.number <= 2 || m.number > o.w.cfg.Nodes {
		return
	}
	o.moves++
	m.kill()
	m.address = fmt.Sprintf("10.1.%d.%d", o.moves, m.number)
	o.w.log.Info("OPERATOR new address", "machine", m.number, "address", m.address)
	o.w.countEvent("new address")
	o.w.later(o.w.long(), m.start)
}

// cleanUp does what a cluster needs its operator for: it resumes moves, removes lost nodes by force,
// and switches removed nodes off.
func (o *operator) cleanUp(st *wire.ClusterStatus) {
	if st.Paused {
		_ = o.order(wire.AdminResume)
	}
	for _, n := range st.Nodes {
		if m := o.w.machineOf(n.ID); n.State == wire.NodeDown && (m == nil || m.gone) {
			_ = o.ask(wire.AdminRequest{Op: wire.AdminRemove, Node: n.ID, Force: true})
		}
	}
	for _, m := range o.w.present() {
		member := slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.ID == m.id })
		if m.leaving && !member && st.Epoch > m.joinedAt {
			o.w.countEvent("node switched off")
			m.decommission()
		}
	}
}

// others returns all existing machines except m.
func (w *World) others(m *machine) []*machine {
	return slices.DeleteFunc(w.present(), func(o *machine) bool { return o == m })
}
