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

// push is the state of a native session whose client wants new topologies without a request.
type push struct {
	w       session.PendingReply // runs pushTopology on the session's goroutine
	queued  atomic.Bool          // w was submitted and has not run yet
	version atomic.Uint64        // version of the last topology that was sent to the client
}

// wantPushes enables sending of all topologies newer than version.
func (s *frontEnd) wantPushes(version uint64) {
	p := &push{}
	p.w = s.conn.NewSignal(func() { s.pushTopology(p) })
	p.version.Store(version)
	s.push.Store(p)
}

// pushEvery is the minimum time between two topologies to the same client.
const pushEvery = 100 * time.Millisecond

// manyNodes is the size of a cluster above which pushPause is not zero.
const manyNodes = 12

// pushPause returns how much longer than pushEvery a node waits between two topologies. A client gets
// them from every node to which it is connected, so the pause grows with the nodes. It is random, so
// that some node is soon.
func pushPause(nodes int) time.Duration {
	if nodes <= manyNodes {
		return 0
	}
	return rand.N(2 * pushEvery * time.Duration(nodes) / manyNodes)
}

// RunPusher sends new topologies to clients.
func (s *Service) RunPusher() {

	var next time.Time // of the next push
	for behind := false; ; {
		if !behind {
			select {
			case <-s.Ctx.Done():
				return
			case <-s.topologyChanged:
			}
		}
		if time.Now().Before(next) {
			s.RefreshEpoch()
			s.onTopology()
			behind = true
		} else {
			behind = s.PushToAll()
			if behind {
				t, _ := s.Local.Topology()
				next = time.Now().Add(pushPause(len(t.Nodes)))
			}
		}
		if !timeutil.Sleep(s.Ctx, pushEvery) {
			return
		}
	}
}

// RefreshEpoch returns the version of the topology and updates Service.epoch.
func (s *Service) RefreshEpoch() (version uint64) {
	t, version := s.Local.Topology()
	s.epoch.Store(t.Epoch)
	return version
}

// PushToAll lets every session send the topology if its client wants it and does not have it yet. It
// reports whether there were any such sessions; then call it again. A client that does not read its output
// gets no more topologies until it reads again, and then only the newest.
func (s *Service) PushToAll() (behind bool) {
	version := s.RefreshEpoch()
	s.onTopology()
	for _, ses := range s.Sessions.Open() {
		front, ok := ses.LoadFrontEnd().(*frontEnd)
		if !ok {
			continue
		}
		p := front.push.Load()
		if p == nil || p.version.Load() >= version {
			continue
		}
		behind = true
		if ses.Status.OutSince.Load() == 0 && !p.queued.Swap(true) {
			p.w.Deliver()
		}
	}
	return behind
}

// pushTopology sends the current topology. It runs on the session's goroutine.
func (s *frontEnd) pushTopology(p *push) {
	p.queued.Store(false)
	t, version := s.conn.Topology()
	if s.conn.Closing || len(s.out.Buf) >= session.PauseOutput || version <= p.version.Load() {
		return
	}
	if s.conn.Login.CurrentUser() == nil {
		s.conn.Fail(metrics.ClosedRefused, request.ErrUserRemoved)
		return
	}
	p.version.Store(version)
	s.out.Buf = wire.AppendTopologyPush(s.out.Buf, t)
}
