// Package router is step 8 of the course. It implements a Store that sends each request to a node
// that stores the key.
//
// The router runs inside the client, so a request takes only one network hop. The router also
// decides whether to retry a failed request:
//
//	             Get      Put, Delete
//	Refused      retry    retry
//	Unknown      retry    never retry
//
// To see why retrying a Put is unsafe, suppose that Ann puts x=1 and her reply is lost. Ben reads 1
// and puts x=2. If Ann's router now retries x=1, her single write takes effect twice, and
// overwrites Ben's later write.
package router

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/07-ring/placement"
)

// retryPause is the delay between attempts. Without it, clients would flood a node that is already
// struggling.
const retryPause = 20 * time.Millisecond

// Router sends each request to the nodes of its key's partition.
type Router struct {
	placement *placement.Map
	routes    []route // indexed by partition
	timeout   time.Duration
}

// route holds the nodes that serve one partition.
type route struct {
	nodes []protocol.Store // one node in this step, and three in step 9
	// preferred is the index of the node to try first, which is normally the last one that executed
	// a request. In step 9, this is how the router remembers the leader. It is only a hint, and a
	// wrong value just costs extra attempts.
	preferred atomic.Int64
}

// New returns a router. It calls connect once per node, and connect usually returns a client from
// step 4. The router stops retrying a request once timeout has elapsed.
func New(m *placement.Map, connect func(node string) protocol.Store, timeout time.Duration) *Router {
	r := &Router{placement: m, routes: make([]route, m.Partitions()), timeout: timeout}
	stores := map[string]protocol.Store{}
	for partition := range r.routes {
		for _, node := range m.Nodes(partition) {
			if stores[node] == nil {
				stores[node] = connect(node)
			}
			r.routes[partition].nodes = append(r.routes[partition].nodes, stores[node])
		}
	}
	return r
}

// Do tries the nodes of the key's partition in turn, and returns the last reply. It stops when a
// retry is unnecessary or unsafe, or when the timeout expires.
func (r *Router) Do(request protocol.Request) protocol.Reply {
	route := &r.routes[r.placement.Partition(request.Key)]
	deadline := time.Now().Add(r.timeout)
	for i := int(route.preferred.Load()); ; i = (i + 1) % len(route.nodes) {
		reply := route.nodes[i].Do(request)
		if reply.Executed() {
			route.preferred.Store(int64(i))
			return reply
		}
		// A retry is safe after Refused, because the request had no effect. Reads never have an
		// effect, so they can also be retried after Unknown.
		safe := reply.Status == protocol.Refused || (reply.Status == protocol.Unknown && request.Op == protocol.Get)
		if !safe || time.Now().After(deadline) {
			// This node may be hung. Start the next request on another node, or every write would
			// get stuck on this one.
			route.preferred.Store(int64((i + 1) % len(route.nodes)))
			return reply
		}
		time.Sleep(retryPause)
	}
}
