package redis

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// The commands of this file are for package settings, and for the processes that use it.

var (
	errRouterSettings = resp.Errf(
		"the settings of a router can only be changed at its start: see vega-router --help")
	errRequirePassForwarded = resp.Err("requirepass can only be set by a Redis client of a node")
)

// acceptSettings changes the settings of this node. A router only checks that nodes could change them.
func (s *Service) acceptSettings(pairs []config.Pair) *resp.Error {
	if s.HasNode() {
		return s.changeSettings(pairs)
	}
	if slices.ContainsFunc(pairs, func(p config.Pair) bool { return s.isOfRouter(p.Name) }) {
		return errRouterSettings
	}
	return checkSettings(pairs)
}

// isOfRouter reports whether a name is that of a router's own setting, which hides the one of the nodes.
func (s *Service) isOfRouter(name string) bool {
	return name == "requirepass" || len(s.Parameters(func(own string) bool { return own == name })) > 0
}

// setHere executes CONFIG SET for another process.
func setHere(s *Service, w *resp.Writer, args [][]byte) {
	pairs, err := parseSettings(args)
	if err == nil {
		s.eventsMu.Lock()
		defer s.eventsMu.Unlock()
		err = s.changeSettings(pairs)
		if err == nil && slices.ContainsFunc(pairs, isEventsSetting) {
			s.clusterEvents = s.Local.State.KeyspaceEvents() // it may be an earlier value, which must not follow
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

// getHere executes CONFIG GET for another process.
func getHere(s *Service, w *resp.Writer, args [][]byte) {
	writeSettings(w, s.Parameters(matchSettings(args)))
}

// nodeParameters returns the names that a router's CONFIG GET has to ask a node for: those that match, and
// that CONFIG SET changes on the nodes.
func (s *Service) nodeParameters(args [][]byte) (names [][]byte) {
	for _, p := range config.Parameters(new(config.Default()), matchSettings(args)) {
		if config.CanChange(p.Name) && !s.isOfRouter(p.Name) {
			names = append(names, []byte(p.Name))
		}
	}
	return names
}

// getWithNodes executes CONFIG GET at the client port or the router. A router adds the settings of one
// node to its own. If no node answers, that is an error unless the router has a setting that matches.
func getWithNodes(ctx context.Context, s *Service, w *resp.Writer, args [][]byte) {
	pairs := s.Parameters(matchSettings(args))
	if names := s.nodeParameters(args); !s.HasNode() && len(names) > 0 {
		ofNode, err := s.sender.Get(ctx, slices.Concat(args[:2], names))
		if err != nil && len(pairs) == 0 {
			w.Error(err)
			return
		}
		pairs = append(pairs, ofNode...)
	}
	writeSettings(w, pairs)
}

// FollowEventsSetting applies the setting of the cluster if it has changed. The pusher calls it.
func (s *Service) FollowEventsSetting() {
	s.eventsMu.Lock()
	defer s.eventsMu.Unlock()
	letters := s.Local.State.KeyspaceEvents()
	if letters == s.clusterEvents {
		return
	}
	s.clusterEvents = letters
	if err := s.changeSettings([]config.Pair{{Name: eventsSetting, Value: letters}}); err != nil {
		s.Logger.Warn("the cluster's setting keyspace-events is not applied", "err", err)
	}
}
