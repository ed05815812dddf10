package redis

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// handleShutdown executes SHUTDOWN, which stops the process in the same way as SIGTERM.
//
// Acknowledged writes are already safe, so SAVE only writes a snapshot to speed up the next
// startup, and NOSAVE skips it. A server in Redis's place also writes the dump file (see
// package dumpfile). As in Redis, the server keeps running if a save fails, unless FORCE is given.
// An in-memory node would otherwise lose the data that it was asked to save. FAILOVER needs no
// special handling, because a node always transfers leadership of its partitions before it stops.
func handleShutdown(s *frontEnd, cmd call) {
	options := map[string]bool{}
	for _, arg := range cmd.args[1:] {
		name := strings.ToLower(string(arg))
		if !slices.Contains([]string{"save", "nosave", "now", "force", "safe", "failover", "abort"}, name) {
			s.out.Error(request.ErrSyntax)
			return
		}
		options[name] = true
	}
	if err := s.service.checkShutdown(options); err != nil {
		s.out.Error(err)
		return
	}
	stops := false // after an error, the connection stays open
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) error {
		file := s.shared.DumpFile
		if options["save"] {
			err := s.shared.Local.Snapshots.Checkpoint(ctx)
			hasOnlyFile := errors.Is(err, nodeapi.ErrNotPersistent) && file.InUse()
			if err != nil && !hasOnlyFile && !options["force"] {
				return err
			}
		}
		if file.SaveForShutdown(ctx, slices.Collect(maps.Keys(options)), 1) != nil {
			return resp.Err("Errors trying to SHUTDOWN. Check logs.")
		}
		stops = true
		s.shared.Shutdown()
		return nil
	}, func() {
		if stops {
			s.conn.Fail(metrics.ClosedShutdown, nil)
		}
	})
}

// checkShutdown returns an error if a SHUTDOWN with the given options must not stop the process.
func (s *Service) checkShutdown(options map[string]bool) *resp.Error {
	switch {
	case options["abort"] && len(options) > 1, options["save"] && options["nosave"]:
		return request.ErrSyntax
	case options["abort"]:
		return resp.Err("No shutdown in progress.")
	case options["failover"] && !s.process.HasProxy():
		return resp.Err("SHUTDOWN FAILOVER is only supported in cluster mode.")
	case s.process.Shutdown == nil:
		return resp.Err("this server is embedded in another program, and only that program can stop it")
	case options["safe"] && !options["force"]:
		t, _ := s.process.Local.Topology()
		self, _ := s.process.Identity()
		if n := partitionsNeeding(t, self); n > 0 && len(t.Nodes) > 1 {
			return resp.Errf(
				"Errors trying to SHUTDOWN: %d partitions would have no majority without this node", n)
		}
	}
	return nil
}

// partitionsNeeding returns the number of partitions that would have no majority of live voters
// without the given node.
func partitionsNeeding(t *wire.Topology, nodeID string) (n int) {
	for _, p := range t.Partitions {
		voters := p.Voters()
		isVoter := false
		liveOthers := 0
		for _, replica := range voters {
			switch node := &t.Nodes[replica]; {
			case node.ID == nodeID:
				isVoter = true
			case node.State != wire.StateDown:
				liveOthers++
			}
		}
		if isVoter && liveOthers <= len(voters)/2 {
			n++
		}
	}
	return n
}
