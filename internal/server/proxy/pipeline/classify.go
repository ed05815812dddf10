package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file classifies a request before it joins a queue. The decisions are based on the properties
// in a command's Spec, never on its name.

// Arrival is a request from a RESP client.
type Arrival struct {
	*request.Request
	// Reply is the deferred reply that will be delivered. The Pipeline only passes it on.
	Reply *request.Reply
	// Proto is the client's RESP version.
	Proto int
	// AtRisk holds the keys from which the request could remove an element that the connection has
	// just pushed (see request.RecentPushes).
	AtRisk [][]byte
	// BlocksUntil is when the client's blocking command times out, if the request is an attempt of
	// one. Otherwise it is the zero Time.
	BlocksUntil time.Time

	route
	shape  shape
	writes bool
	// streams is set if the request's reply is stored, so that it can take part in a stream. That is
	// true of all writes, and of the reads that streamsRead selects.
	streams bool
}

// route describes where a request is sent and which queue it belongs to.
type route struct {
	partition       int  // partition of the first key, or AnyPartition
	spansPartitions bool // the request also names keys in other partitions
	scope           scope
	serial          bool // see contents
	onePartition    bool // see contents
}

// classify fills in the unexported fields, except for those that depend on earlier requests.
func (in *Arrival) classify(slots *ring.Table) {
	in.route = routeOf(in.Request, slots)
	in.onePartition = in.scope >= 0
	in.shape = shapeOf(in.Request)
	in.writes = in.MayWrite()
}

func (in *Arrival) isShortWrite() bool { return in.writes && in.shape < longRead }

func (in *Arrival) blocks() bool { return !in.BlocksUntil.IsZero() }

// ReadsWholeCluster reports whether a command is a read-only command that covers keys it does not
// name, such as DBSIZE, SCAN or a search.
func ReadsWholeCluster(spec *command.Spec) bool {
	switch spec.Tag {
	case command.TagDBSize, command.TagScan, command.TagKeys, command.TagRandomKey:
		return true
	}
	// FT.CURSOR is excluded, because it modifies its cursor.
	return spec.Has(command.QueriesIndex) && spec.Tag != command.TagFTCursor
}

func routeOf(r *request.Request, slots *ring.Table) (to route) {
	to.scope = exclusive
	if r.Form != request.Single {
		to.partition, to.spansPartitions = r.Locate(slots)
		to.scope = allPartitions
		return to
	}
	spec := r.FirstSpec()
	args := r.Commands[0].Args
	accessesKeys := spec.Kind == command.KindRead || spec.Kind == command.KindWrite
	if accessesKeys && spec.OneKey() {
		// This is the common case, in which the only key directly follows the command name.
		to.partition = slots.Of(args[1])
		to.scope = scope(to.partition)
		return to
	}
	to.partition, to.spansPartitions = r.Locate(slots)
	switch {
	case accessesKeys && !to.spansPartitions && to.partition != AnyPartition && len(spec.PatternsOf(args)) == 0:
		to.scope = scope(to.partition)
	case accessesKeys, spec.IsScript(), spec.Has(command.Publishes):
		to.scope = allPartitions
	case ReadsWholeCluster(spec):
		to.scope = unordered
	}
	return to
}

// shape classifies commands by how they can be pipelined. Any number of consecutive commands with
// the same shape can be in flight together without the connection being serial. The shape of a
// short write is its command.PushKind. The order of the values matters, because all short commands
// come before longRead.
type shape uint8

const (
	plain     = shape(command.NoPush) // a short read, or a short write that is not a push
	longRead  = shape(command.PushKinds) + iota
	longWrite // a write with a potentially large reply or cost, such as LPOP with a count
	message   // PUBLISH
	program   // a script or a transaction, and any command that does not access keys itself
)

func shapeOf(r *request.Request) shape {
	if r.Form != request.Single {
		return program
	}
	switch cmd := &r.Commands[0]; {
	case cmd.Spec.Kind == command.KindRead && readCost(cmd) <= request.MaxReadsInEntry:
		return plain
	case cmd.Spec.Kind == command.KindRead:
		return longRead
	case cmd.Spec.Has(command.Publishes):
		return message
	case cmd.Spec.Kind != command.KindWrite:
		return program
	case cmd.Spec.NeedsLimits(cmd.Args), cmd.ReturnsData():
		return longWrite
	default:
		return shape(cmd.Spec.Pushes)
	}
}

// readCost returns the number of keys that a read command would access within a log entry. For a
// command that is too expensive to run there, it returns more than request.MaxReadsInEntry.
func readCost(cmd *request.Command) int {
	switch {
	case cmd.Spec.IsLongRead():
		return request.MaxReadsInEntry + 1
	case cmd.Spec.OneKey():
		return 1
	}
	keys := cmd.KeyList()
	return keys.Len()
}

func isScript(cmd request.Command) bool { return cmd.Spec.IsScript() }
