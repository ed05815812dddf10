package app

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file builds the cluster-wide list of slow requests by collecting and merging the slow logs
// of all nodes.

// slowRequestsQuery is the body of a peers.CallReport request that asks a node for its
// wire.SlowRequests.
const slowRequestsQuery = `{"slow_requests":true}`

// maxSlowReported is the maximum number of requests that a node reports from each of its slow logs.
const maxSlowReported = 128

// ownSlowRequests returns this node's most notable slow requests. The Requests field of the result
// is never nil.
func (n *Node) ownSlowRequests() wire.SlowRequests {
	own := wire.SlowRequests{Requests: []wire.SlowRequest{}}
	// A node has two slow logs: one for its own clients' requests, and one for requests that other
	// nodes forwarded to it. Notable prefers requests that probably caused a delay to those that
	// only suffered from one.
	for _, log := range []*metrics.CommandLog{&n.server.Stats.SlowLog.CommandLog, &n.server.Stats.SlowLog.Forwarded} {
		for _, c := range log.Notable(maxSlowReported) {
			own.Requests = append(own.Requests, c.SlowRequest)
		}
	}
	return own
}

// collectSlow gathers the slow requests from all nodes, newest first. Nodes that do not reply are
// listed in the result's Missing field.
func (n *Node) collectSlow(ctx context.Context) wire.SlowRequests {
	all := wire.SlowRequests{Requests: []wire.SlowRequest{}, Missing: map[string]string{}}
	add := func(node string, report wire.SlowRequests) {
		for _, r := range report.Requests {
			r.Node = node
			all.Requests = append(all.Requests, r)
		}
	}
	self, others := n.node.Status().MemberNames()
	add(cmp.Or(self, n.name), n.ownSlowRequests())
	replies := n.queryPeers(ctx, []byte(slowRequestsQuery))
	for id, name := range others {
		var report wire.SlowRequests
		// A node that did not reply has no entry in replies, and decoding the empty value fails.
		if json.Unmarshal(replies[id], &report) != nil {
			all.Missing[name] = "the node is unreachable or still starting"
		}
		add(name, report)
	}
	slices.SortStableFunc(all.Requests, func(a, b wire.SlowRequest) int {
		return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Node, b.Node))
	})
	all.Requests = joinForwarded(all.Requests)
	return all
}

// joinWithinMs is the maximum difference, in milliseconds, between the timestamps that two nodes
// record for the same request.
const joinWithinMs = 1000

// joinForwarded merges the two slow log entries that a forwarded request produces. The node that
// received the request records the client and the total duration. The node that executed it sets
// Forwarded, and records how often the request ran (Attempts) and for how long (Running). For
// example:
//
//	node  Forwarded  Seconds  Attempts  Running  RanAt
//	A     false      0.50     0                         received from the client
//	B     true       0.45     1         0.40            executed
//	A     false      0.50     1         0.40     B      merged result
//
// The entries share no request ID, so each received entry is paired with the first unused entry
// that is close enough in time and satisfies mayBeExecutionOf. Entries that have no counterpart are
// left unchanged. requests must be sorted newest first.
func joinForwarded(requests []wire.SlowRequest) []wire.SlowRequest {
	// Once the executing node's entry has been merged, it is marked by setting RanAt, and is
	// deleted at the end.
	isJoined := func(r wire.SlowRequest) bool { return r.Forwarded && r.RanAt != "" }
	// first is the index of the newest entry that is within joinWithinMs of the current one.
	first := 0
	for i := range requests {
		received := &requests[i]
		// Skip entries that were executed on the node that logged them.
		if received.Forwarded || received.Attempts > 0 {
			continue
		}
		for requests[first].At > received.At+joinWithinMs {
			first++
		}
		for j := first; j < len(requests) && requests[j].At >= received.At-joinWithinMs; j++ {
			if executed := &requests[j]; !isJoined(*executed) && mayBeExecutionOf(executed, received) {
				received.SetRuns(executed.Attempts, *executed.Running)
				received.Scripts = executed.Scripts
				received.RanAt = executed.Node
				executed.RanAt = executed.Node
				break
			}
		}
	}
	return slices.DeleteFunc(requests, isJoined)
}

// mayBeExecutionOf reports whether executed and received could describe the same forwarded request.
// The match is a heuristic based on the command or scripts, the first key and the durations.
func mayBeExecutionOf(executed, received *wire.SlowRequest) bool {
	// The receiving node's duration includes the execution, so the executing node's duration cannot
	// be longer.
	if !executed.Forwarded || executed.Running == nil || executed.Seconds > received.Seconds {
		return false
	}
	sameWork := executed.Command == received.Command
	if len(received.Scripts) > 0 { // a proxy may rewrite EVALSHA as EVAL
		sameWork = slices.Equal(executed.Scripts, received.Scripts)
	}
	return sameWork && bytes.Equal(firstKey(executed), firstKey(received))
}

// firstKey returns the request's first key, or nil if it has no keys.
func firstKey(r *wire.SlowRequest) []byte {
	if len(r.Keys) == 0 {
		return nil
	}
	return r.Keys[0].Stored
}
