package console

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Kinds of events besides "command".
const (
	eventStart    = "start"
	eventElection = "election"
	eventMember   = "member"
	eventDown     = "down"
	eventSplit    = "split"
)

// downAfter is the silence after which a member counts as down. The cluster itself can only mark a
// member as down while the meta group has a majority.
const downAfter = 3 * time.Second

// seenByAll reports whether every node records an event, so that a page needs only one node's.
func seenByAll(e metrics.Event) bool {
	return e.Kind == eventMember || e.Kind == eventDown || e.Kind == eventSplit
}

// eventFinder finds events by comparing the facts of a node from sample to sample. So an event has
// the time of the next sample, and a state that ends before that sample is missed.
type eventFinder struct {
	metrics.Events
	members    map[string]stats.Member // by id; nil: the node has not been a ready member yet
	partitions int
	won        uint64
}

// look adds the events since the last call.
func (e *eventFinder) look(f *stats.Facts, now time.Time) {
	starting := e.members == nil && !f.State.Ready
	if f.Cluster == nil || !f.Cluster.Member || starting {
		return
	}
	add := func(kind, format string, args ...any) {
		e.Add(metrics.Event{At: now.UnixMilli(), Kind: kind, Text: fmt.Sprintf(format, args...)})
	}
	won := f.Cluster.Raft.ElectionsWon
	members := map[string]stats.Member{}
	if won > e.won {
		add(eventElection, "won %s",
			status.CountOf(won-e.won, "election"))
	}
	if e.members != nil && f.Node.Partitions > e.partitions {
		add(eventSplit, "the cluster has %d partitions, after %s",
			f.Node.Partitions, status.CountOf(f.Node.Partitions-e.partitions, "split"))
	}
	for _, m := range f.Cluster.Members {
		if m.State == wire.NodeRemoved {
			continue
		}
		if !m.Self && !m.LastHeard.IsZero() && now.Sub(m.LastHeard) > downAfter {
			m.State = wire.NodeDown
		}
		members[m.ID] = m
		switch before, known := e.members[m.ID]; {
		case e.members == nil || m.State == before.State:
		case m.State == wire.NodeDown:
			add(eventDown, "node %s is down", m.Name)
		case !known:
			add(eventMember, "node %s has joined", m.Name)
		case before.State == wire.NodeDown:
			add(eventMember, "node %s is back", m.Name)
		default:
			add(eventMember, "node %s is %s", m.Name, m.State)
		}
	}
	for id, m := range e.members {
		if _, stays := members[id]; !stays {
			add(eventMember, "node %s is removed", m.Name)
		}
	}
	e.members = members
	e.partitions = f.Node.Partitions
	e.won = won
}
