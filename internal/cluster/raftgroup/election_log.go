package raftgroup

import (
	"fmt"
	"slices"
	"strings"
)

// This file logs the elections that this node wins. When a node fails, all the groups that it led hold
// elections at about the same time, so the elections that differ only in their group share a line:
//
//	msg="this node was elected leader" partition=meta,0-2,5 term=7 reason="…" previous=4f1c…

// electionLogMs is the minimum time between two batches of lines.
const electionLogMs = 1000

// An election describes how a replica became leader.
type election struct {
	term     uint64
	reason   string
	previous string // the node that last led the group, or "" if it is unknown
}

// wonElections lists the groups that have won the same kind of election.
type wonElections struct {
	election
	groups []uint32
}

// electionLog holds the elections that have not been logged yet.
type electionLog struct {
	pending    []wonElections
	quietUntil int64
}

// describeElection is called when the replica has just become leader.
func (r *replica) describeElection() election {
	e := election{term: r.term}
	if node, ok := r.conf.Node(r.lastLead); ok {
		e.previous = node.String()
	}
	switch {
	case r.lease.releasedTerm != 0 && r.lease.releasedTerm == r.term-1:
		e.reason = "leadership was transferred"
	case r.lastLead == r.id:
		e.reason = "this node had stepped down"
	case r.lastLead != 0:
		e.reason = "the previous leader stopped responding"
	case r.c.Parent != 0:
		e.reason = "the partition was created by a split"
	default:
		e.reason = "no leader since startup"
	}
	return e
}

func (l *electionLog) add(group uint32, e election) {
	i := slices.IndexFunc(l.pending, func(w wonElections) bool { return w.election == e })
	if i < 0 {
		i = len(l.pending)
		l.pending = append(l.pending, wonElections{election: e})
	}
	l.pending[i].groups = append(l.pending[i].groups, group)
}

// logElections logs the pending elections, if there are any.
func (h *Host) logElections() {
	l := &h.elections
	for _, won := range l.pending {
		details := []any{"partition", formatGroups(won.groups), "term", won.term, "reason", won.reason}
		if won.previous != "" {
			details = append(details, "previous", won.previous)
		}
		h.o.Logger.Info("this node was elected leader", details...)
		l.quietUntil = h.now + electionLogMs
	}
	l.pending = nil
}

// formatGroups sorts the groups and lists their partitions, as in "meta,0-2,5". Partition n has the
// group n+1.
func formatGroups(groups []uint32) string {
	slices.Sort(groups)
	var parts []string
	for len(groups) > 0 {
		first := groups[0]
		run := uint32(1)
		for first != MetaGroup && int(run) < len(groups) && groups[run] == first+run {
			run++
		}
		switch {
		case first == MetaGroup:
			parts = append(parts, "meta")
		case run == 1:
			parts = append(parts, fmt.Sprint(first-1))
		default:
			parts = append(parts, fmt.Sprintf("%d-%d", first-1, first+run-2))
		}
		groups = groups[run:]
	}
	return strings.Join(parts, ",")
}
