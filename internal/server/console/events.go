package console

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Kinds of events shown in the console. The kind "command", for an action taken by a user, is
// recorded elsewhere.
const (
	eventStart    = "start"
	eventElection = "election"
	eventMember   = "member"
	eventDown     = "down"
	eventSplit    = "split"
)

// downAfter is how long a member may be silent before the console reports it as down. The console
// decides this itself, because the cluster can mark a member as down only while the meta group has
// a majority.
const downAfter = 3 * time.Second

// seenByAll reports whether every node records the same event, in which case the page needs it from
// only one node.
func seenByAll(e metrics.Event) bool {
	return e.Kind == eventMember || e.Kind == eventDown || e.Kind == eventSplit
}

// eventFinder derives events by comparing a node's statistics from one sample to the next. An event
// is therefore timestamped with the sample in which it was first seen, and a state that begins and
// ends between two samples goes unnoticed.
type eventFinder struct {
	metrics.Events
	members      map[string]stats.Member // keyed by ID; nil until the node is a ready member
	partitions   int
	electionsWon uint64
}

// detect records the events that have occurred since the previous call.
func (e *eventFinder) detect(f *stats.Facts, now time.Time) {
	// Wait until the node is ready for the first time. Once tracking has begun, it continues even
	// if the node stops being ready.
	starting := e.members == nil && !f.State.Ready
	if f.Cluster == nil || !f.Cluster.Member || starting {
		return
	}
	add := func(kind, format string, args ...any) {
		e.Add(metrics.Event{At: now.UnixMilli(), Kind: kind, Text: fmt.Sprintf(format, args...)})
	}
	won := f.Cluster.Raft.ElectionsWon
	members := map[string]stats.Member{}
	if won > e.electionsWon {
		add(eventElection, "won %s",
			status.CountOf(won-e.electionsWon, "election"))
	}
	if e.members != nil && f.Node.Partitions > e.partitions {
		add(eventSplit, "the cluster has %d partitions, after %s",
			f.Node.Partitions, status.CountOf(f.Node.Partitions-e.partitions, "split"))
	}
	for _, m := range f.Cluster.Members {
		if m.State == wire.NodeRemoved {
			continue
		}
		// Treat a silent member as down without waiting for the cluster to decide so (see
		// downAfter).
		if !m.Self && m.State != wire.NodeUnqueryable && !m.LastHeard.IsZero() && now.Sub(m.LastHeard) > downAfter {
			m.State = wire.NodeDown
		}
		members[m.ID] = m
		switch before, known := e.members[m.ID]; {
		// The first sample only establishes the initial state.
		case e.members == nil || m.State == before.State:
		case m.State == wire.NodeDown:
			add(eventDown, "node %s is down", m.Name)
		case !known:
			add(eventMember, "node %s has joined", m.Name)
		case m.State == wire.NodeUnqueryable:
			add(eventDown, "node %s is running, but cannot be queried", m.Name)
		case m.State == wire.NodeReturning && before.State == wire.NodeDown:
			members[m.ID] = before // the next state is reported as its return
		case before.State == wire.NodeDown:
			add(eventMember, "node %s is back", m.Name)
		default:
			add(eventMember, "node %s is %s", m.Name, m.State)
		}
	}
	for id, m := range e.members {
		if _, stillMember := members[id]; !stillMember {
			add(eventMember, "node %s was removed", m.Name)
		}
	}
	e.members = members
	e.partitions = f.Node.Partitions
	e.electionsWon = won
}
