package engine

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A Redis Cluster client lists all keys by sending KEYS, SCAN or DBSIZE to each master that it knows.
// These commands name no slot, so nothing redirects a client whose list of masters is out of date. This
// file keeps such a client from silently missing a partition whose leader has moved.

// staleClientTime is how long a node that has lost its last leadership assumes that even a new
// connection comes from a client that still expects its keys. The assumption must end, because the
// node may be a master without slots, which some clients query too.
const staleClientTime = time.Minute

// coversNode reports whether r asks a Redis Cluster node about all of its keys.
func coversNode(r *request.Request) bool {
	switch r.Commands[0].Spec.Tag {
	case command.TagKeys, command.TagScan, command.TagDBSize, command.TagRandomKey:
		return r.RedisCluster
	}
	return false
}

func (e *Engine) leadsAny() bool { return slices.ContainsFunc(e.Present(), e.Leadership.Leads) }

// isRedisReplica reports whether CLUSTER NODES shows this node as a replica. Such a node leads nothing,
// and has replicas of all the partitions that some other node leads.
func (e *Engine) isRedisReplica() bool {
	if e.leadsAny() {
		return false
	}
	missing := map[string]bool{} // by leader: whether this node lacks any of its partitions
	for _, p := range e.Present() {
		if other, ok := errors.AsType[*partition.NotLeaderError](e.Leadership.Leader(p)); ok {
			missing[other.Addr] = missing[other.Addr] || !e.Leadership.HasReplica(p)
		}
	}
	return slices.Contains(slices.Collect(maps.Values(missing)), false)
}

// knownSince returns the dataset.Listing.KnownSince for a command. A client may fetch the slots from any
// node, so this node cannot see whether it has. It assumes that the client did so when it connected, and
// after an error. Each command gets its own error, because a pool lends the connection to unrelated
// callers.
func (c *conn) knownSince(tag command.Tag) time.Time {
	known, wasTold := c.toldOfMove[tag]
	if !wasTold {
		known = c.connected
	}
	if recently := time.Now().Add(-staleClientTime); recently.Before(known) && !c.engine.leadsAny() {
		return recently
	}
	return known
}

// noteMove records the result of a command for knownSince.
func (c *conn) noteMove(tag command.Tag, err error) {
	if err != dataset.ErrLeaderMoved {
		return
	}
	if c.toldOfMove == nil {
		c.toldOfMove = map[command.Tag]time.Time{}
	}
	c.toldOfMove[tag] = time.Now()
}
