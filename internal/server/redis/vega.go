package redis

import (
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// This file implements three subcommands of VEGA, the command that holds VegaDB's extensions to
// Redis. They concern only the connection: CONSISTENCY chooses how fresh its reads must be, INFO
// describes the server, and TRACE attaches its commands to a distributed trace.
//
// The consistency levels range from "linearizable", where a read sees every write that was
// acknowledged before it began, to "local", where it sees whatever the replica currently holds. In
// between, "lease" relies on the leader's lease instead of contacting a majority, "session"
// includes the connection's own writes, and "bounded" accepts data up to a given age.

// handleVegaConsistency executes VEGA CONSISTENCY, which sets the consistency level of the
// connection's reads. Without an argument, it returns the current level.
func handleVegaConsistency(s *frontEnd, cmd call) {
	if len(cmd.args) == 2 {
		s.out.BulkString(s.readLevel().String())
		return
	}
	level, err := parseReadLevel(cmd.args)
	if err != nil {
		s.out.Error(err)
		return
	}
	s.reads = level
	s.out.OK()
}

// readLevel returns the consistency level in effect for the connection's reads. If the client has
// not chosen one, a connection that is served locally uses the server's default. A connection
// whose requests are forwarded to other nodes reports "default".
func (s *frontEnd) readLevel() readLevel {
	level := s.reads
	if level.Level == wire.ConsistencyDefault && !s.conn.UsesProxy() {
		level.Level, level.MaxAgeMs = request.DefaultLevel(s.settings())
	}
	return level
}

// handleVegaInfo executes VEGA INFO, which describes this server, its cluster and the connection's
// read settings in the format of INFO.
func handleVegaInfo(s *frontEnd, _ call) {
	shared := s.shared
	t, _ := shared.Local.Topology()
	st := shared.Local.Stats().Node
	nodeID, clusterID := shared.Identity()
	var b infoText
	b.Add(
		"vegadb_version", shared.Version,
		"vegadb_program", s.service.role(),
		"node_id", nodeID,
		"cluster_id", clusterID,
		"clustered", shared.Local.Clustered(),
		"epoch", t.Epoch,
		"nodes", len(t.Nodes),
		"partitions", shared.PartitionCount(),
		"partitions_led", st.Led,
		"partitions_held", st.Replicated,
		"durability", shared.Local.DurabilityName(),
		"consistency", s.readLevel(),
		"reads_from_replicas", s.fromReplicas,
	)
	if s.conn.UsesProxy() {
		infoForwarding(infoView{Service: s.service}, &b)
	}
	s.out.Verbatim("txt", b.String())
}

// readLevel is the consistency level of a connection's reads.
type readLevel struct {
	Level    wire.Consistency
	MaxAgeMs uint64 // used only with wire.Bounded
}

// String returns the level in the form that VEGA CONSISTENCY accepts.
func (r readLevel) String() string {
	if r.Level == wire.Bounded {
		return r.Level.Name() + " " + strconv.FormatUint(r.MaxAgeMs, 10)
	}
	return r.Level.Name()
}

// maxReadAgeMs is the largest staleness that the "bounded" level accepts. It is one hour, the same
// as for the read-max-age setting.
const maxReadAgeMs = 3_600_000

// parseReadLevel parses the arguments of VEGA CONSISTENCY. There must be at least one.
func parseReadLevel(args [][]byte) (r readLevel, err *resp.Error) {
	level, ok := wire.LevelOf(strings.ToLower(string(args[2])))
	if !ok {
		return r, resp.Errf(
			"unknown level '%.50s': use linearizable, lease, session, bounded <ms>, local or default", args[2])
	}
	r.Level = level
	if len(args) != 3+boolToInt(level == wire.Bounded) { // only "bounded" takes an argument
		return r, request.ErrSyntax
	}
	if level == wire.Bounded {
		ms, ok := resp.ParseInt(args[3])
		if !ok || ms < 0 || ms > maxReadAgeMs {
			return r, resp.Errf("the age must be between 0 and %d milliseconds", maxReadAgeMs)
		}
		r.MaxAgeMs = uint64(ms)
	}
	return r, nil
}

// handleVegaTrace executes VEGA TRACE, which sets the distributed trace that the connection's
// subsequent commands belong to. Without an argument, it clears the trace.
func handleVegaTrace(s *frontEnd, cmd call) {
	var parent *metrics.Parent
	if len(cmd.args) == 3 {
		var err error
		if parent, err = metrics.ParseParent(string(cmd.args[2])); err != nil {
			s.out.Errf("%v", err)
			return
		}
	}
	s.conn.Meter.EndBatch() // earlier commands belong to the old trace
	s.conn.Meter.SetParent(parent)
	s.conn.Meter.BeginBatch()
	s.out.OK()
}
