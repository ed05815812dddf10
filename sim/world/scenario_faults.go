//go:build simulated

package world

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// This file injects the faults of a scenario, which is a run that follows a script instead of
// random choices. FaultKinds lists the kinds of faults.

// activeFault identifies a kind of fault on one machine.
type activeFault struct {
	m    *machine
	what string
}

// notJoined is treated like a fault that keeps a spare machine down until it joins.
const notJoined = "not joined"

// has reports whether a fault of any of the given kinds affects m.
func (s *scenarioRun) has(m *machine, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(what string) bool { return s.active[activeFault{m, what}] > 0 })
}

// begin injects f immediately and schedules its end.
func (s *scenarioRun) begin(f ScheduledFault) {
	o := s.w.observer
	event := Fault{Name: f.What, Index: f.index, Peer: NodeNumber(f.Peer)}
	for _, m := range s.machines(f.Node) {
		s.w.log.Info("scheduled fault", "what", f.What, "machine", m.number)
		o.add(m.number, event)
		s.active[activeFault{m, f.What}]++
		end := s.injectFault(f, m)
		o.processes()
		if f.ForMs == 0 {
			continue
		}
		time.AfterFunc(milliseconds(f.ForMs), func() {
			ended := event
			ended.Ends = true
			o.add(m.number, ended)
			s.active[activeFault{m, f.What}]--
			end()
			o.processes()
		})
	}
}

// injectFault injects f into one machine, and returns a function to call when the fault has ended.
func (s *scenarioRun) injectFault(f ScheduledFault, m *machine) (end func()) {
	// afterLast returns a function that calls undo unless another fault of the same kind remains.
	afterLast := func(undo func()) func() {
		return func() {
			if !s.has(m, f.What) {
				undo()
			}
		}
	}
	switch f.What {
	case "replies", "requests":
		return s.cutClients(m, f.What == "requests")
	case "link":
		return s.separate([]*machine{m}, s.machines(f.Peer))
	case "isolate":
		return s.separate([]*machine{m}, s.w.machines)
	case "split":
		return s.separate(append([]*machine{m}, s.machines(f.Peer)...), s.w.machines)
	case "power":
		m.disk.mem = m.disk.mem.CutPower(nil) // lose all unsynced data, instead of a random subset
		m.cutPower()
		return afterLast(func() { s.restorePower(m) })
	case "kill":
		m.kill()
		return func() { s.revive(m) }
	case "flip":
		m.kill()
		if err := m.disk.flipText(f.Text); err != nil {
			s.w.observer.add(m.number, FaultFailed{f.index, err.Error()})
		}
		return func() { s.revive(m) }
	case "pause":
		if m.running != nil {
			m.stopGoroutines()
		}
		return func() { s.revive(m) }
	case "stall":
		return afterLast(m.disk.hang(false))
	case "slow":
		return afterLast(m.disk.delay(100 * time.Millisecond))
	case "join":
		delete(s.active, activeFault{m, notJoined})
		s.revive(m)
	case "remove":
		// Ignore the error, because a rejected request has no effect.
		go func() { _ = s.w.operator.request(wire.AdminRequest{Op: wire.AdminRemove, Node: m.id}) }()
	}
	return func() {}
}

// revive starts or resumes the node on m, unless a fault still keeps it from running.
func (s *scenarioRun) revive(m *machine) {
	switch {
	case s.has(m, "power", "kill", "flip", "pause", notJoined):
	case m.running == nil:
		m.start()
	case m.running.paused:
		m.resume()
	}
}

// restorePower boots a machine.
func (s *scenarioRun) restorePower(m *machine) {
	s.w.net.Start(m.address) // the machine's network comes up before its node starts
	time.Sleep(time.Duration(m.number) * startInterval)
	s.revive(m)
	for _, p := range s.clients { // otherwise their next request would use the dead connection
		s.w.net.Reset(p.address, m.address)
	}
}

// cutClients cuts the network paths between all clients and m, in one direction.
func (s *scenarioRun) cutClients(m *machine, toMachine bool) (end func()) {
	var paths [][2]string
	for _, p := range s.clients {
		if toMachine {
			paths = append(paths, [2]string{p.address, m.address})
		} else {
			paths = append(paths, [2]string{m.address, p.address})
		}
	}
	s.cut(paths, 1)
	return func() { s.cut(paths, -1) }
}

// separate cuts the network paths between the machines in side and those in others. The returned
// function restores the paths and resets the affected connections, so that lost messages stay lost
// and new messages do not have to wait for TCP's next retransmission.
func (s *scenarioRun) separate(side, others []*machine) (end func()) {
	var paths [][2]string
	for _, a := range side {
		for _, b := range others {
			if !slices.Contains(side, b) {
				paths = append(paths, [2]string{a.address, b.address}, [2]string{b.address, a.address})
			}
		}
	}
	s.cut(paths, 1)
	return func() {
		s.cut(paths, -1)
		for _, p := range paths {
			s.w.net.Reset(p[0], p[1])
		}
	}
}

// cut adds change to the number of faults that affect each path. A path stays cut as long as that
// number is positive, which allows faults to overlap.
func (s *scenarioRun) cut(paths [][2]string, change int) {
	for _, p := range paths {
		s.cuts[p] += change
		s.w.net.SetPath(p[0], p[1], simnet.Path{Latency: normal.Latency, Jitter: normal.Jitter, Cut: s.cuts[p] > 0})
	}
}

// flipText finds text in the log and flips the lowest bit of its last byte.
func (d *disk) flipText(text string) error {
	for _, name := range d.filesIn(logDir) {
		content, err := contentOf(d.mem, name)
		if err != nil {
			return err
		}
		if at := bytes.Index(content, []byte(text)); at >= 0 && text != "" {
			content[at+len(text)-1] ^= 1
			return overwrite(d.mem, name, content)
		}
	}
	return errors.New("the text is not in the log")
}
