// Package router is step 8: a Store that sends each request to a node that has the key.
//
// The router is a part of the client, so a request needs only one hop. It also decides when a failed request
// is sent again:
//
//	             Get      Put, Delete
//	Refused      again    again
//	Unknown      again    never
//
// Why not repeat a Put? Ann puts x=1, and her reply is lost. Ben reads 1, and puts x=2. Ann's router repeats
// x=1. Now her single write has happened twice, and has destroyed Ben's later one.
package router

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/07-ring/placement"
)

// retryPause is the time between two attempts. Without it, clients would flood a node that is in trouble.
const retryPause = 20 * time.Millisecond

// Router knows the nodes of each partition.
type Router struct {
	placement *placement.Map
	routes    []route // by partition
	timeout   time.Duration
}

// route is the way to one partition.
type route struct {
	nodes []protocol.Store // one node in this step, and three in step 9
	// preferred is the index of the node that has last executed a request. In step 9, it finds the leader.
	// It is only a hint: if it is wrong, a request needs more attempts.
	preferred atomic.Int64
}

// New returns a router. It calls connect once for each node, which usually returns a client of step 4.
// A request that is older than timeout gets no further attempt.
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

// Do tries the nodes of the key's partition in turn. It stops when another attempt is needless or unsafe, or
// when the time is up, and returns the last reply.
func (r *Router) Do(request protocol.Request) protocol.Reply {
	route := &r.routes[r.placement.Partition(request.Key)]
	deadline := time.Now().Add(r.timeout)
	for i := int(route.preferred.Load()); ; i = (i + 1) % len(route.nodes) {
		reply := route.nodes[i].Do(request)
		if reply.Executed() {
			route.preferred.Store(int64(i))
			return reply
		}
		// A refused request has had no effect, and a read never has one.
		safe := reply.Status == protocol.Refused || (reply.Status == protocol.Unknown && request.Op == protocol.Get)
		if !safe || time.Now().After(deadline) {
			// This node may hang. The next request begins elsewhere, or no write would ever get past it.
			route.preferred.Store(int64((i + 1) % len(route.nodes)))
			return reply
		}
		time.Sleep(retryPause)
	}
}
