package redis

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// PublishSentinelEvents publishes Redis Sentinel events until the server stops.
//
// A cluster has no single master, because any node accepts any command. For clients that discover
// their server through Sentinel, it presents one node as the master and the others as replicas. A
// snapshot of those roles, and of which nodes are down, is called a view. The events are derived by
// comparing each view with the last one published, s.announced: +switch-master when another node
// becomes the master, +slave for a new replica, and +sdown or -sdown when a node goes down or comes
// back.
func (s *Service) PublishSentinelEvents() {
	ticker := time.NewTicker(time.Second) // Changed does not fire when a node goes silent
	defer ticker.Stop()
	for {
		select {
		case <-s.process.Ctx.Done():
			return
		case <-s.process.Sentinel.Changed():
		case <-ticker.C:
		}
		s.refreshSentinelView()
	}
}

// refreshSentinelView returns the current view, after publishing any changes since the previous
// call. It returns nil outside of a cluster. Because every view goes through this function, a
// client that was given a master's address is always notified when that node is replaced, even if
// it was the master only briefly.
func (s *Service) refreshSentinelView() *nodeapi.SentinelView {
	if s.process.Sentinel == nil {
		return nil
	}
	s.announcedMu.Lock()
	defer s.announcedMu.Unlock()
	view := s.process.Sentinel.View()
	// A node that cannot reach the rest of the cluster may have a stale view, so it publishes
	// nothing.
	if view == nil || s.process.Isolated() {
		return view
	}
	if view.Master.Addr == "" {
		view.Master = s.announced.Master // keep the old master until a new one is chosen
	}
	if s.announced.Master.Addr != "" {
		for _, name := range s.sentinelNames() {
			s.publishChanges(name, &s.announced, view)
		}
	}
	s.announced = *view
	return view
}

// publishChanges publishes the Redis Sentinel events that describe the transition from one view to
// the next.
//
// Unlike Redis, it publishes +sdown for a master only once the successor is known. The reason is
// that node-redis 6.4 never receives +switch-master, and instead queries the master after each of
// the other events.
func (s *Service) publishChanges(name string, prev, next *nodeapi.SentinelView) {
	oldMaster := hostAndPort(prev.Master.Addr)
	master := hostAndPort(next.Master.Addr)
	switched := master != oldMaster
	if switched && next.AfterFailure {
		s.publishEvent("+sdown", "master %s %s", name, oldMaster)
	}
	if switched {
		s.publishEvent("+switch-master", "%s %s %s", name, oldMaster, master)
	}

	wasUp := map[string]bool{}
	for _, n := range prev.Nodes {
		wasUp[n.ID] = !n.Down
	}
	for _, n := range replicasOf(next) {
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

// publishEvent publishes an event to the subscribers on both the regular ports and the discovery
// port, which is the listener that acts as a Sentinel and requires no password.
func (s *Service) publishEvent(channel, format string, args ...any) {
	message := fmt.Appendf(nil, format, args...)
	s.messaging.Hub.Publish(pubsub.Channel, []byte(channel), message, 0)
	s.messaging.DiscoveryHub.Publish(pubsub.Channel, []byte(channel), message, 0)
}

// hostAndPort formats an address as "host port".
func hostAndPort(addr string) string {
	host, port := request.SplitAddress(addr)
	return host + " " + port
}
