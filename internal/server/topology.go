package server

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// noteTopology wakes the pusher after a change of the topology. The node calls it, so it must return
// quickly.
func (s *Server) noteTopology() {
	select {
	case s.topologyChanged <- struct{}{}:
	default: // the pusher will run anyway
	}
}

// topology returns the topology for this session's client. If a node does not know its own address, the
// topology contains the address that the client has used.
func (s *Session) topology() (t *wire.Topology, version uint64) {
	if s.proxy != nil {
		return s.proxyTopology(), 0
	}
	t, version = s.srv.local.Topology()
	for i := range t.Nodes {
		if t.Nodes[i].Address == "" {
			shown := *t
			shown.Nodes = append([]wire.TopologyNode(nil), t.Nodes...)
			for i := range shown.Nodes {
				if shown.Nodes[i].Address == "" {
					shown.Nodes[i].Address = s.local.String()
				}
			}
			return &shown, version
		}
	}
	return t, version
}

// proxyTopology returns the topology for clients of the proxy port: one node that leads all partitions,
// at the address that the client has used.
func (s *Session) proxyTopology() *wire.Topology {
	id, clusterID := s.srv.identity()
	if v := s.srv.opts.Cluster.View(); v != nil && s.usesProxy() {
		clusterID = v.ClusterID
	}
	slots := s.backend.Slots()
	t := &wire.Topology{
		Epoch: 1, ClusterID: clusterID, Nodes: []wire.TopologyNode{{ID: id, Address: s.local.String()}},
		Partitions: make([]wire.TopologyPartition, slots.Len()), Firsts: slots.Firsts(),
	}
	for p := range t.Partitions {
		t.Partitions[p].Replicas = []uint16{0}
	}
	return t
}

func nativeTopology(s *nativeSession, req *wire.Request) error {
	if err := wire.CheckEmpty(req.Body); err != nil {
		return err
	}
	t, version := s.topology()
	if !s.understands(t) {
		return errOldClient
	}
	if p := s.meta.push.Load(); p != nil {
		p.version.Store(version)
	}
	s.writeReply(t.Append(nil))
	return nil
}

// push is the state of a native session whose client wants new topologies without a request.
type push struct {
	w       wait          // runs pushTopology on the session's goroutine
	queued  atomic.Bool   // w was submitted and has not run yet
	version atomic.Uint64 // version of the last topology that was sent to the client
}

// wantPushes enables sending of all topologies newer than version.
func (s *nativeSession) wantPushes(version uint64) {
	p := &push{}
	p.w.s, p.w.push = s.Session, func() { s.native.pushTopology(p) }
	p.version.Store(version)
	s.meta.push.Store(p)
}

// pushEvery is the minimum time between two topologies to the same client.
const pushEvery = 100 * time.Millisecond

// runPusher sends new topologies to clients.
func (s *Server) runPusher() {
	defer s.background.Done()
	pause := time.NewTicker(pushEvery)
	defer pause.Stop()
	for behind := false; ; {
		if !behind {
			select {
			case <-s.ctx.Done():
				return
			case <-s.topologyChanged:
			}
		}
		behind = s.pushToAll()
		pause.Reset(pushEvery)
		select {
		case <-s.ctx.Done():
			return
		case <-pause.C:
		}
	}
}

// lookAtTopology returns the version of the topology and updates Server.epoch.
func (s *Server) lookAtTopology() (version uint64) {
	t, version := s.local.Topology()
	s.epoch.Store(t.Epoch)
	return version
}

// pushToAll lets every session send the topology if its client wants it and does not have it yet. It
// reports whether there were any such sessions; then call it again. A client that does not read its output
// gets no more topologies until it reads again, and then only the newest.
func (s *Server) pushToAll() (behind bool) {
	version := s.lookAtTopology()
	s.tellSwitch()
	for _, ses := range s.door.Open() {
		p := ses.meta.push.Load()
		if p == nil || p.version.Load() >= version {
			continue
		}
		behind = true
		if ses.meta.outSince.Load() == 0 && !p.queued.Swap(true) {
			ses.link.deliver(&p.w)
		}
	}
	return behind
}

// pushTopology sends the present topology. It runs on the session's goroutine.
func (s *nativeSession) pushTopology(p *push) {
	p.queued.Store(false)
	t, version := s.topology()
	if s.closing || len(s.w.Buf) >= crowdedOutput || version <= p.version.Load() {
		return
	}
	if s.currentUser() == nil {
		s.fail(metrics.ClosedRefused, request.ErrUserRemoved)
		return
	}
	if !s.understands(t) {
		s.fail(metrics.ClosedRefused, errOldClient) // when it connects again, it learns why
		return
	}
	p.version.Store(version)
	s.w.Buf = wire.AppendTopologyPush(s.w.Buf, t)
}
