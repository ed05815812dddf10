package redis

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements CONFIG GET, CONFIG SET and CONFIG REWRITE. Each node has its own settings,
// and the commands behave according to where the client is connected:
//
//   - On a node's Redis Cluster port, they apply to that node only, as in Redis Cluster.
//   - On a node's ordinary client port, the cluster looks like one server, so changes go to all
//     nodes.
//   - A router, which forwards requests but has no node of its own, fetches the nodes' settings
//     from them and sends changes to them.

// handleConfigGet executes CONFIG GET. A node replies with its own settings. A router also queries
// the nodes if the patterns match any of their settings (see config_cluster.go).
func handleConfigGet(s *frontEnd, cmd call) {
	if !s.shared.HasNode() && len(s.service.nodeParameters(cmd.args)) > 0 {
		handleBroadcast(s, cmd)
		return
	}
	match := matchSettings(cmd.args)
	pairs := s.service.parameters(match)
	// Backup jobs join these two settings to find the file that BGSAVE writes.
	if file := s.shared.DumpFile; file.InUse() {
		if i := slices.IndexFunc(pairs, func(p config.Pair) bool { return p.Name == "dir" }); i >= 0 {
			pairs[i].Value = filepath.Dir(file.Path)
		}
		if match("dbfilename") {
			pairs = append(pairs, config.Pair{Name: "dbfilename", Value: filepath.Base(file.Path)})
		}
	}
	for i, p := range pairs {
		switch { // some clients use these settings to detect a cluster
		case !s.conn.RedisCluster:
		case p.Name == "databases":
			pairs[i].Value = "1"
		case p.Name == "cluster-enabled":
			pairs[i].Value = "yes"
		}
	}
	writeSettings(s.out, pairs)
}

// handleConfigSet executes CONFIG SET. It first applies the changes on this node, or validates them
// on a router. If the client sees the whole cluster as one server, it then sends them to all nodes
// in the background (see config_sender.go).
func handleConfigSet(s *frontEnd, cmd call) {
	pairs, err := parseSettings(cmd.args)
	switch {
	case err != nil:
	case s.shared.HasNode() && slices.ContainsFunc(pairs, isRequirePass):
		setRequirePass(s, cmd.spec, pairs)
		return
	default:
		// TimesEach reports whether commands are timed individually, which a low slow log threshold
		// requires. This command may be the one that lowers the threshold, so time it here.
		wasTimed := s.conn.Meter.TimesEach()
		began := time.Now()
		err = s.service.acceptSettings(pairs)
		s.setParserLimits()                        // for the rest of the pipeline
		if !wasTimed && s.conn.Meter.TimesEach() { // apply the new slow log threshold to this command too
			logIfSlow(s, cmd.spec, cmd.args, time.Since(began))
		}
	}
	if err != nil || !s.conn.UsesProxy() {
		writeOKOr(s.out, err)
		return
	}
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		writeOKOr(w, s.service.sender.Send(ctx, pairs))
		return nil
	}, nil)
}

// changeSettings applies the changes atomically, so that either all of them take effect or none.
// Its error is formatted for CONFIG SET.
func (s *Service) changeSettings(pairs []config.Pair) *resp.Error {
	return settingError(s.process.Live.Set(pairs, func(old, updated *config.Server) error {
		// The number in effect can differ from the old setting, so even an unchanged value is a request.
		if count := requestedDatabases(pairs); count > 0 {
			if err := s.process.Local.State.RequestDatabases(count); err != nil {
				return err
			}
		}
		return s.applySettings(old, updated)
	}))
}

// rewriteHere executes CONFIG REWRITE on this node.
func rewriteHere(s *Service, w *resp.Writer, _ [][]byte) {
	if s.process.RewriteSettings == nil {
		w.Errf("The server is running without a config file that it can rewrite: start it with --config")
		return
	}
	if err := s.process.Live.WhileUnchanged(s.process.RewriteSettings); err != nil {
		w.Errf("Rewriting config file: %s", err)
		return
	}
	s.process.UserManager.Rewritten(s.process.Ctx)
	w.OK()
}

// applySettings propagates changed settings to the components that need to be notified. All other
// settings are read each time they are used.
func (s *Service) applySettings(old, updated *config.Server) error {
	s.process.Local.Memory.SetMemoryLimit(updated.MemoryLimit)
	s.process.Local.Memory.SetEviction(updated.Eviction)
	s.messaging.Hub.SetKeyspaceEvents(updated.KeyspaceEvents)
	s.process.UserManager.Configure(updated)
	s.Hooks.timeEach(updated.MeasuresEach())
	if updated.MaxConnections != old.MaxConnections {
		s.connections.CheckConnections(updated)
	}
	if s.process.SettingsChanged != nil {
		return s.process.SettingsChanged(old, updated)
	}
	return nil
}
