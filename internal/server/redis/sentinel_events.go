package redis

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// PublishSentinelEvents tells subscribers about changes of the master and of the other nodes. It returns when the
// server stops.
func (s *Service) PublishSentinelEvents() {
	ticker := time.NewTicker(time.Second) // a node that falls silent causes no signal
	defer ticker.Stop()
	for {
		select {
		case <-s.Ctx.Done():
			return
		case <-s.Sentinel.Changed():
		case <-ticker.C:
		}
		s.refreshSentinelView()
	}
}

// refreshSentinelView is nodeapi.Sentinel.View, but also publishes the changes since the last call. So every address
// that a client has got is followed by a message, even if that node was the master only for a moment.
func (s *Service) refreshSentinelView() *nodeapi.SentinelView {
	if s.Sentinel == nil {
		return nil
	}
	s.announcedMu.Lock()
	defer s.announcedMu.Unlock()
	view := s.Sentinel.View()
	if view == nil || s.isCutOff() {
		return view
	}
	if view.Master.Addr == "" {
		view.Master = s.announced.Master // until the cluster has chosen the next one
	}
	if s.announced.Master.Addr != "" {
		for _, name := range s.sentinelNames() {
			s.publishChanges(name, &s.announced, view)
		}
	}
	s.announced = *view
	return view
}

// publishChanges publishes the events of Redis Sentinel that lead from one view to the next.
//
// node-redis 6.4 never receives +switch-master, and asks for the master after each of the other events. So unlike in
// Redis, +sdown of a master comes only when its successor is known.
func (s *Service) publishChanges(name string, before, now *nodeapi.SentinelView) {
	oldMaster := hostAndPort(before.Master.Addr)
	master := hostAndPort(now.Master.Addr)
	switched := master != oldMaster
	if switched && now.AfterFailure {
		s.publishEvent("+sdown", "master %s %s", name, oldMaster)
	}
	if switched {
		s.publishEvent("+switch-master", "%s %s %s", name, oldMaster, master)
	}

	wasUp := map[string]bool{}
	for _, n := range before.Nodes {
		wasUp[n.ID] = !n.Down
	}
	for _, n := range replicasOf(now) {
		var channel string
		switch up, known := wasUp[n.ID]; {
		case switched || !known:
			channel = "+slave"
		case up && n.Down:
			channel = "+sdown"
		case !up && !n.Down:
			channel = "-sdown"
		default:
			continue
		}
		s.publishEvent(channel, "slave %s %s @ %s %s", n.Addr, hostAndPort(n.Addr), name, master)
	}
}

func (s *Service) publishEvent(channel, format string, args ...any) {
	message := fmt.Appendf(nil, format, args...)
	s.Hub.Publish(pubsub.Channel, []byte(channel), message, 0)
	s.DiscoveryHub.Publish(pubsub.Channel, []byte(channel), message, 0)
}

// hostAndPort returns an address as two words.
func hostAndPort(addr string) string {
	host, port := request.SplitAddress(addr)
	return host + " " + port
}
