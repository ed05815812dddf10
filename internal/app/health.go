package app

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/node/reporting"
)

// This file connects a server's components to its health monitor. See package health.

// addServerProbes adds the probes that nodes and routers have in common.
func (p *ports) addServerProbes() {
	p.monitor.Add(p.probeClients)
}

// addNodeProbes adds the probes that only a node has. The node must have loaded its data.
func (n *Node) addNodeProbes() {
	front := reporting.FrontEnd{Paused: n.server.Paused, BufferRejections: &n.server.BufferRejections}
	n.monitor.Add(n.node.Status().WriteProbe(front))
}

func (p *ports) probeClients(s *health.Sample) {
	if p.server.Bus.Failing() {
		s.Raise(health.PubSubFailing, health.PubSubFailingText)
	}
}

// memberName returns the name under which the node appears in the cluster status.
func (n *Node) memberName() string {
	self, _ := n.node.Status().MemberNames()
	return cmp.Or(self, n.name)
}
