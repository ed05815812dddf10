//go:build simulated

package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the simulated operator's membership changes: adding, draining, removing and
// replacing machines, and moving them to new addresses. The operator ignores errors, because any
// request may fail while faults are being injected.

// maxJoins is the maximum number of machines that the operator adds during a run.
const maxJoins = 3

// addMachine adds a machine to the world without starting it.
func (w *World) addMachine() *machine {
	m := newMachine(w, len(w.machines)+1)
	w.machines = append(w.machines, m)
	return m
}

// present returns the machines that have not been permanently lost or decommissioned.
func (w *World) present() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.gone })
}

// machineOf returns the machine that runs the node with the given ID, or nil if there is none.
func (w *World) machineOf(id string) *machine {
	if i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.id == id }); i >= 0 {
		return w.machines[i]
	}
	return nil
}

// mayLose reports whether m's data may be destroyed, which is the case if every group would still
// have a majority without it. A run may lose at most one machine, so the first machine that is
// approved becomes the only candidate. Runs with featureHealthy rely on the cluster status instead;
// see destroyIfHealthy.
func (w *World) mayLose(m *machine) bool {
	if w.victim == nil && w.cfg.Nodes >= 3 && !w.cfg.uses(featureHealthy) && !w.losesUnsyncedWrites() {
		w.victim = m
	}
	return w.victim == m
}

// join starts a new machine, which joins the cluster, unless maxJoins machines have been added
// already.
func (o *operator) join(*machine) {
	if len(o.w.machines) < o.w.cfg.Nodes+maxJoins {
		o.w.countEvent("join")
		o.w.addMachine().start()
		if first := o.w.machines[0]; first.running != nil && first.running.standalone {
			first.kill() // restart it with a peer address
			first.startSoon()
		}
	}
}

// drain drains or removes m, or cancels an earlier request to do so. It always leaves at least
// three nodes.
func (o *operator) drain(m *machine) {
	staying := slices.DeleteFunc(o.w.present(), func(other *machine) bool {
		return other == m || other.leaving || !other.joined
	})
	switch {
	case m.leaving:
		_ = o.request(wire.AdminRequest{Op: wire.AdminUndrain, Node: m.id})
	case m.joined && len(staying) >= 3:
		m.leaving = true
		_ = o.request(wire.AdminRequest{
			Op:   pick(o.rng, []wire.AdminOp{wire.AdminDrain, wire.AdminRemove, wire.AdminRemove}),
			Node: m.id,
		})
	}
}

// lose destroys m. Half of the time, a new machine takes over its address.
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

// replace returns a new machine that has an empty disk and the same address as gone.
func (w *World) replace(gone *machine) *machine {
	w.countEvent("replacement")
	m := w.addMachine()
	m.address = gone.address
	return m
}

// readdress restarts a node at a new address. The first two machines never move, because clients
// need at least one address that they know.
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

// leaveUnattended draws the replace-after setting in a run whose operator does not remove lost
// nodes. Some outages then last long enough for a node to be replaced before it returns.
func (w *World) leaveUnattended() {
	if w.cfg.uses(featureUnattended) {
		w.replaceAfter = w.drawLength(5 * time.Second).Round(time.Second)
		w.setEventually("replace-after", w.replaceAfter.String())
	}
}

// ignoreReplaced removes from st the lost nodes that the cluster has replaced and excluded. Without
// an operator they stay in the list of members, but the cluster must not depend on them.
func (w *World) ignoreReplaced(st *wire.ClusterStatus) {
	st.Nodes = slices.DeleteFunc(st.Nodes, func(n wire.NodeStatus) bool {
		m := w.machineOf(n.ID)
		return m != nil && m.gone && n.Excluded
	})
}

// cleanUp performs the manual steps that a cluster needs in order to converge: it resumes paused
// moves, forcibly removes lost nodes, and powers off nodes that have been removed.
func (o *operator) cleanUp(st *wire.ClusterStatus) {
	if st.Paused {
		_ = o.requestOp(wire.AdminResume)
	}
	for _, n := range st.Nodes {
		if m := o.w.machineOf(n.ID); n.State == wire.NodeDown && (m == nil || m.gone) {
			_ = o.request(wire.AdminRequest{Op: wire.AdminRemove, Node: n.ID, Force: true})
		}
	}
	for _, m := range o.w.present() {
		member := slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.ID == m.id })
		// A status from before the node joined would not list it either, so check the epoch.
		if m.leaving && !member && st.Epoch > m.joinedAt {
			o.w.countEvent("node switched off")
			m.decommission()
		}
	}
}

// others returns all present machines except m.
func (w *World) others(m *machine) []*machine {
	return slices.DeleteFunc(w.present(), func(o *machine) bool { return o == m })
}
