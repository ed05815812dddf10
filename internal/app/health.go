package app

import (
	"cmp"
	"net"
	"os"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/reporting"
	"github.com/prakashpandey/vegadb/internal/server/adminport"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file connects a server's components to its health monitor. See package health.

// addServerProbes adds the probes that nodes and routers have in common.
func (p *ports) addServerProbes() {
	p.monitor.Add(p.clientProbe())
	p.monitor.Add(p.probeCertificates)
	p.monitor.Add(p.server.Connections.Probe())
}

// addNodeProbes adds the probes that only a node has. The node must have loaded its data.
func (n *Node) addNodeProbes() {
	front := reporting.FrontEnd{Paused: n.server.Paused, BufferRejections: &n.server.Buffers.Rejections}
	n.monitor.Add(n.node.Status().WriteProbe(front))
	n.monitor.Add(n.node.Status().EventProbe())
	n.monitor.Add(n.probeDumpFile)
	n.monitor.Add(n.archiveProbe())
	n.monitor.Add(n.probeIsolation)
	n.monitor.Add(n.node.PartitionSet().Limiter.Probe)
	if k := n.node.Status().Cluster; k != nil {
		n.monitor.Add(reporting.RaftProbe(k.Loop.Stats))
	}
}

// clientProbe returns the probe that reports how the server is failing its clients.
func (p *ports) clientProbe() health.Probe {
	var disconnects, lockouts health.Events
	counters := &p.server.Stats.Counters
	return func(s *health.Sample) {
		if p.server.Messaging.Bus.Failing() {
			s.Raise(health.PubSubFailing, health.PubSubFailingText)
		}
		tooSlow := counters.Closed[metrics.ClosedOutputLimit].Load()
		if n := disconnects.Recent(tooSlow, s.Now, health.EventWindow); n > 0 {
			s.Raise(health.ClientsTooSlow, "has disconnected %s for not reading replies", status.CountOf(n, "client")).
				Measured(float64(n), "clients")
		}
		if n := lockouts.Recent(counters.AuthLockouts.Load(), s.Now, health.EventWindow); n > 0 {
			s.Raise(health.LoginsLockedOut, "has rejected %s from addresses that failed too often",
				status.CountOf(n, "login")).Measured(float64(n), "logins")
		}
	}
}

// probeDumpFile reports that Redis's snapshot file cannot be saved. A cluster member never saves it.
func (n *Node) probeDumpFile(s *health.Sample) {
	// EventProbe raises the same finding if the node's own snapshots fail.
	if n.dumpFile == nil || n.dumpFile.Clustered || n.node.Snapshots().Status().LastError != "" {
		return
	}
	if failure := n.dumpFile.Status().LastError; failure != "" {
		s.Raise(health.SnapshotsFailing, "cannot save %s: %s", n.dumpFile.Path, failure)
	}
}

// archiveProbe returns the probe that reports gaps in the archive.
func (n *Node) archiveProbe() health.Probe {
	var gaps health.Events
	return func(s *health.Sample) {
		if n.archiver == nil {
			return
		}
		if count := gaps.Recent(n.archiver.Counts().Gaps, s.Now, health.EventWindow); count > 0 {
			s.Raise(health.ArchiveGap, "has found %s in the archive", status.CountOf(count, "gap")).
				Measured(float64(count), "gaps")
		}
	}
}

// probeReadiness reports a node that is not ready. Unlike the node's other probes, it also runs while
// the node is loading its data or waiting to join. A router needs no such probe, because it is
// isolated whenever it is not ready.
func (n *Node) probeReadiness(s *health.Sample) {
	state := n.State()
	isolated := n.node.Ready() && n.node.Status().Detached() != "" // probeIsolation reports that
	if !state.Ready && !state.Stopping && !isolated {
		s.Raise(health.NotReady, "cannot take clients yet (%s)", adminport.Describe(state))
	}
}

func (n *Node) probeIsolation(s *health.Sample) {
	if k := n.node.Status().Cluster; k != nil {
		raiseIsolation(s, k.Detached())
	}
}

func (r *Router) probeIsolation(s *health.Sample) {
	state := r.State()
	raiseIsolation(s, cmp.Or(state.Reason, state.What))
}

func (r *Router) probeFollowers(s *health.Sample) {
	// An isolated router has a more urgent finding, which usually has the same cause.
	if address := r.proxy.UnreachableFollower(); address != "" && r.State().Ready {
		s.Raise(health.FollowerUnreachable, "cannot reach the node that advertises the address %s", address)
	}
}

func raiseIsolation(s *health.Sample, why string) {
	if why != "" {
		s.Raise(health.ServerIsolated, "cannot serve its clients: %s", why)
	}
}

// name returns the router's address. If it listens on all interfaces, as every router of a cluster
// may, its host name is used instead of the IP address.
func (r *Router) name() string {
	host, port, _ := net.SplitHostPort(r.Addr())
	if net.ParseIP(host).IsUnspecified() && !r.simulated {
		name, _ := os.Hostname() // on error, the port alone is still better than nothing
		host = config.NameOfHost(name)
	}
	return net.JoinHostPort(host, port)
}

// memberName returns the name under which the node appears in the cluster status.
func (n *Node) memberName() string {
	self, _ := n.node.Status().MemberNames()
	return cmp.Or(self, n.name)
}
