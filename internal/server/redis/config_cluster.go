package redis

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements CONFIG SET and CONFIG GET as broadcast commands, which are sent to all nodes
// because each node has its own settings (see broadcast.go). setEverywhere and getWithNodes run in
// the process that the client is connected to, and setHere and getHere run in each node that
// receives the broadcast. The former can be a router, a proxy process without a node (HasNode is
// false), whose own settings are fixed at startup.
//
// notify-keyspace-events is special. It is also stored in the cluster's shared state, so that it
// reaches nodes that restart or join later. Each node records the stored value that it saw last in
// Service.clusterEvents, and applies the stored value only when it differs from that.

var (
	errRouterSettings = resp.Errf(
		"a router's settings can only be changed at startup: see vega-router --help")
	errRequirePassForwarded = resp.Err("requirepass can only be set by a Redis client that is connected " +
		"directly to a node")
)

// acceptSettings applies the changes on a node. On a router, it only checks that the nodes would
// accept them.
func (s *Service) acceptSettings(pairs []config.Pair) *resp.Error {
	if s.process.HasNode() {
		return s.changeSettings(pairs)
	}
	if slices.ContainsFunc(pairs, func(p config.Pair) bool { return s.isRouterSetting(p.Name) }) {
		return errRouterSettings
	}
	return checkSettings(pairs)
}

// isRouterSetting reports whether name is one of the router's own settings, which shadow the node
// settings of the same name.
func (s *Service) isRouterSetting(name string) bool {
	return name == "requirepass" || len(s.process.Parameters(func(setting string) bool { return setting == name })) > 0
}

// setHere executes a CONFIG SET that was broadcast by another process.
func setHere(s *Service, w *resp.Writer, args [][]byte) {
	pairs, err := parseSettings(args)
	if err == nil {
		s.eventsMu.Lock()
		defer s.eventsMu.Unlock()
		err = s.changeSettings(pairs)
		if err == nil && slices.ContainsFunc(pairs, isEventsSetting) {
			// The cluster's stored value may be older than the one just set. Mark it as seen, so
			// that FollowEventsSetting does not apply it.
			s.clusterEvents = s.process.Local.State.KeyspaceEvents()
		}
	}
	writeOKOr(w, err)
}

// setEverywhere executes CONFIG SET for a native client that sees the whole cluster.
func setEverywhere(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	pairs, err := parseSettings(args)
	if err == nil {
		err = s.acceptSettings(pairs)
	}
	if err == nil {
		err = s.sender.Send(ctx, pairs)
	}
	writeOKOr(w, err)
}

// getHere executes a CONFIG GET that was broadcast by another process.
func getHere(s *Service, w *resp.Writer, args [][]byte) {
	writeSettings(w, s.parameters(matchSettings(args)))
}

// nodeParameters returns the names that a router must fetch from a node in order to serve a CONFIG
// GET. These are the matching settings that CONFIG SET would change on the nodes.
func (s *Service) nodeParameters(args [][]byte) (names [][]byte) {
	for _, p := range config.Parameters(new(config.Default()), matchSettings(args)) {
		if config.CanChange(p.Name) && !s.isRouterSetting(p.Name) {
			names = append(names, []byte(p.Name))
		}
	}
	return names
}

// getWithNodes executes CONFIG GET on the client port or on a router. A router replies with its own
// settings plus the settings of one node. If no node replies, the command fails, unless some of the
// router's own settings matched.
func getWithNodes(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	pairs := s.parameters(matchSettings(args))
	if names := s.nodeParameters(args); !s.process.HasNode() && len(names) > 0 {
		// args[:2] is "CONFIG GET". The patterns are replaced with the exact names.
		nodePairs, err := s.sender.Get(ctx, slices.Concat(args[:2], names))
		if err != nil && len(pairs) == 0 {
			w.Error(err)
			return
		}
		pairs = append(pairs, nodePairs...)
	}
	writeSettings(w, pairs)
}

// FollowEventsSetting applies the cluster-wide notify-keyspace-events setting to this node, if it
// has changed. native.Service.RunPusher calls it whenever the topology may have changed.
func (s *Service) FollowEventsSetting() {
	s.eventsMu.Lock()
	defer s.eventsMu.Unlock()
	letters := s.process.Local.State.KeyspaceEvents()
	if letters == s.clusterEvents {
		return
	}
	s.clusterEvents = letters
	if err := s.changeSettings([]config.Pair{{Name: eventsSetting, Value: letters}}); err != nil {
		s.process.Logger.Warn("failed to apply the cluster's keyspace-events setting", "err", err)
	}
}
