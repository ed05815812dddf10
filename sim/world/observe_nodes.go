//go:build simulated

package world

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file implements the hooks that nodes call as they exchange Raft messages, write their logs
// and apply entries. The observer turns these calls into events, from which the laboratory draws
// its diagrams. A "place" is the number that identifies a node in an event. Group 0 is the meta
// group, whose entries are not recorded.

// observedNode holds the state that the observer tracks for one process of a node.
type observedNode struct {
	place    int
	run      *processRun
	ready    bool
	halted   bool       // whether any of its replicas has halted
	replicas []Replica  // indexed by group
	unsynced []unsynced // oldest first
	applying Applied
	message  txn.Message  // the coordinator message in applying, if any
	table    *store.Table // the table for applying; nil between entries
}

// unsynced is a log entry that is not yet known to be durable.
type unsynced struct {
	Entry
	end uint64 // log position after the entry; 0 until it is appended
}

type frameID struct {
	from, to int
	data     string
}

type sentFrame struct {
	*Frame
	at time.Duration
}

// burst is the interval within which identical frames are considered to have been sent together.
const burst = 10 * time.Millisecond

// Sends implements raftgroup.Observer.
func (o *observer) Sends(to ring.NodeID, messages []byte) {
	n := o.caller()
	if n == nil || o.places[to] == 0 {
		return
	}
	f := &Frame{Message{To: o.places[to]}, slices.Clone(messages)}
	id := frameID{n.place, f.To, string(messages)}
	o.frames[id] = append(o.frames[id], sentFrame{f, o.now()})
	o.add(n.place, f)
}

// Receives implements raftgroup.Observer. Frames do not carry sequence numbers, so they are matched
// by content. If several identical frames are outstanding, the first frame of the most recent burst
// is marked as arrived, because the older ones were probably lost.
func (o *observer) Receives(f raftgroup.Frame) {
	n := o.caller()
	if n == nil {
		return
	}
	id := frameID{o.places[f.From], n.place, string(f.Data)}
	if sent := o.frames[id]; len(sent) > 0 {
		i := slices.IndexFunc(sent, func(s sentFrame) bool { return s.at > sent[len(sent)-1].at-burst })
		sent[i].Arrived = o.now()
		o.frames[id] = slices.Delete(sent, i, i+1)
	}
}

// Worked implements raftgroup.Observer. It records the entries that the node has appended, and
// every replica whose state has changed.
func (o *observer) Worked(h *raftgroup.Host, records []wal.Record, log raftgroup.Log) {
	n := o.caller()
	if n == nil {
		return
	}
	if entries := n.append(records, log); len(entries) > 0 {
		o.add(n.place, entries)
	}
	h.Groups(func(group uint32) {
		for int(group) >= len(n.replicas) {
			n.replicas = append(n.replicas, Replica{Group: uint32(len(n.replicas))})
		}
	})
	for group, previous := range n.replicas {
		st, hosted := h.Status(previous.Group)
		if hosted {
			if id, ok := st.Conf.Node(st.Replica); ok {
				o.places[id] = n.place
			}
		}
		if st.Halted && !n.halted {
			n.halted = true
			o.add(n.place, Halted{})
		}
		n.replicas[group] = n.state(previous.Group, &st)
		if n.replicas[group] != previous && group > 0 {
			o.add(n.place, n.replicas[group])
		}
	}
}

// append returns the partition log entries in records, and updates the list of entries that are not
// yet durable.
func (n *observedNode) append(records []wal.Record, log raftgroup.Log) (entries Appended) {
	for i := range n.unsynced {
		if n.unsynced[i].end == 0 {
			n.unsynced[i].end = log.AppendedPos()
		}
	}
	n.unsynced = slices.DeleteFunc(n.unsynced, func(u unsynced) bool { return u.end <= log.DurablePos() })
	for _, r := range records {
		if r.Group == 0 || !raftgroup.IsEntry(r.Type) {
			continue
		}
		e := Entry{Group: r.Group, Index: r.Index}
		if r.Type == raftgroup.RecordEntry {
			e.Write = writeOf(r.Payload)
		}
		entries = append(entries, e)
		n.unsynced = append(n.unsynced, unsynced{Entry: e})
	}
	return entries
}

func (n *observedNode) state(group uint32, st *raftgroup.Status) Replica {
	r := Replica{
		Group:     group,
		Leads:     st.Leads,
		HasLeader: st.Leader != 0,
		Term:      st.Term,
		Last:      st.Last,
		Synced:    st.Last,
		Commit:    st.Commit,
		Applied:   st.Applied,
	}
	for _, u := range n.unsynced {
		if u.Group == group {
			r.Synced = min(r.Synced, u.Index-1)
		}
	}
	return r
}

// Applies implements statemachine.Observer.
func (o *observer) Applies(
	g *statemachine.Group, t *store.Table, index, term uint64, entry []byte, sink command.Sink,
) command.Sink {
	if n := o.caller(); n != nil {
		n.table = t
		n.applying = Applied{Entry: Entry{g.ID(), index, writeOf(entry)}}
		n.message = messageOf(entry)
		o.applier.Uses(entry, func(key []byte) bool {
			n.applying.Key = string(key)
			return true
		})
	}
	return o.Observer.Applies(g, t, index, term, entry, sink)
}

// Advances implements statemachine.Observer.
func (o *observer) Advances(g *statemachine.Group, index, term uint64, conf *raftgroup.Configuration) {
	o.Observer.Advances(g, index, term, conf)
	n := o.caller()
	if n == nil || g.ID() == 0 {
		return
	}
	if a := n.applying; n.table != nil && a.Group == g.ID() && a.Index == index {
		if n.message != nil {
			o.participated(n, g, n.table, n.message)
		}
		a.Value = peek(n.table, []byte(a.Key))
		n.table = nil
		o.add(n.place, a)
	}
	if conf != nil && index > o.members[g.ID()] {
		o.members[g.ID()] = index
		m := Members{
			g.ID(), o.placesOf(conf, conf.Voters), o.placesOf(conf, conf.Learners), o.placesOf(conf, conf.Outgoing),
		}
		o.add(n.place, m)
		if o.w.scenario != nil && g.ID() == 1 {
			o.w.scenario.reconfigured(m.Voters)
		}
	}
}

func (o *observer) placesOf(conf *raftgroup.Configuration, replicas []uint64) (places []int) {
	for _, id := range replicas {
		node, _ := conf.Node(id)
		places = append(places, o.places[node])
	}
	slices.Sort(places)
	return places
}

func writeOf(entry []byte) Write {
	s, _ := command.EntrySession(entry)
	return Write{s.ID, s.Seq}
}

// peek returns the start of a key's string value, or "" if there is none. It does not lock the
// table, because the observer must never block. This is safe because no other goroutine can run at
// the same time.
func peek(t *store.Table, key []byte) string {
	var e store.Entry
	if h := t.Hash(key); len(key) == 0 || !t.Stripe(h).Find(h, key, &e) || e.Kind != store.KindString {
		return ""
	}
	e.Load()
	return excerpt(e.Value)
}

// excerpt truncates value to the length that is stored in events.
func excerpt(value []byte) string { return string(value[:min(len(value), 128)]) }
