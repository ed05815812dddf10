package native

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file keeps native clients informed of the topology, which lists the nodes and each
// partition's leader. A client can fetch it with a TOPOLOGY request, or subscribe to pushes during
// the handshake. One goroutine, RunPusher, watches for changes and signals each subscribed session,
// which then sends the topology from its own goroutine.

// serveTopology handles a TOPOLOGY request. It records the version that it sent, so that the same
// topology is not pushed as well.
func serveTopology(s *frontEnd, req *wire.Request) error {
	if err := wire.CheckEmpty(req.Body); err != nil {
		return err
	}
	t, version := s.conn.Topology()
	if p := s.push.Load(); p != nil {
		p.version.Store(version)
	}
	s.writeReply(t.Append(nil))
	return nil
}

// push tracks the topology pushes for one session whose client has subscribed to them.
type push struct {
	w       session.PendingReply // runs pushTopology on the session's goroutine
	queued  atomic.Bool          // w has been delivered but has not run yet
	version atomic.Uint64        // version of the last topology sent to the client
}

// enablePushes subscribes the session to topologies newer than version.
func (s *frontEnd) enablePushes(version uint64) {
	p := &push{}
	p.w = s.conn.NewSignal(func() { s.pushTopology(p) })
	p.version.Store(version)
	s.push.Store(p)
}

// pushInterval is the minimum interval between two pushes to the same client.
const pushInterval = 100 * time.Millisecond

// manyNodes is the cluster size above which pushes are spread out by pushDelay.
const manyNodes = 12

// pushDelay returns an additional delay between two pushes, on top of pushInterval. A client
// receives pushes from every node that it is connected to, so the delay grows with the size of the
// cluster. The delay is random, which makes it likely that at least one node pushes soon.
func pushDelay(nodes int) time.Duration {
	if nodes <= manyNodes {
		return 0
	}
	return rand.N(2 * pushInterval * time.Duration(nodes) / manyNodes)
}

// RunPusher pushes topology changes to subscribed clients. It returns when the server's context is
// canceled.
func (s *Service) RunPusher() {

	var next time.Time // earliest time for the next push
	for behind := false; ; {
		if !behind {
			select {
			case <-s.process.Ctx.Done():
				return
			case <-s.topologyChanged:
			}
		}
		// If it is too early to push, only update this server's own view, and try again later.
		if time.Now().Before(next) {
			s.RefreshEpoch()
			s.onTopology()
			behind = true
		} else {
			behind = s.PushToAll()
			if behind {
				t, _ := s.process.Local.Topology()
				next = time.Now().Add(pushDelay(len(t.Nodes)))
			}
		}
		if !timeutil.Sleep(s.process.Ctx, pushInterval) {
			return
		}
	}
}

// RefreshEpoch updates s.epoch from the current topology and returns the topology's version.
func (s *Service) RefreshEpoch() (version uint64) {
	t, version := s.process.Local.Topology()
	s.epoch.Store(t.Epoch)
	return version
}

// PushToAll schedules a push on every subscribed session that has not received the current
// topology. It reports whether there were any such sessions, in which case the caller should call
// it again later.
//
// A client that is not reading its output is skipped. When it resumes reading, it receives only the
// latest topology.
func (s *Service) PushToAll() (behind bool) {
	version := s.RefreshEpoch()
	s.onTopology()
	for _, ses := range s.connections.Open() {
		front, ok := ses.LoadFrontEnd().(*frontEnd)
		if !ok {
			continue
		}
		p := front.push.Load()
		if p == nil || p.version.Load() >= version {
			continue
		}
		behind = true
		// OutSince is nonzero while the session has unsent output. queued prevents a second signal
		// before the first one has been handled.
		if ses.Status.OutSince.Load() == 0 && !p.queued.Swap(true) {
			p.w.Deliver()
		}
	}
	return behind
}

// pushTopology sends the current topology to the client. It runs on the session's goroutine.
func (s *frontEnd) pushTopology(p *push) {
	p.queued.Store(false)
	t, version := s.conn.Topology()
	if s.conn.Closing() || len(s.out.Buf) >= session.PauseOutput || version <= p.version.Load() {
		return
	}
	// The connection's user has been removed, and must not receive further topologies.
	if s.conn.Login.CurrentUser() == nil {
		s.conn.Fail(metrics.ClosedRejected, request.ErrUserRemoved)
		return
	}
	p.version.Store(version)
	s.out.Buf = wire.AppendTopologyPush(s.out.Buf, t)
}
