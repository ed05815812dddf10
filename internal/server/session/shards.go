package session

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file decides whether the client at a data port sees the shards of the cluster.
//
// Some cluster clients accept keys of any slots only while they see one shard. With more, ioredis refuses
// such pipelines, and phpredis divides MULTI without notice. So a cluster that they have used in this
// way goes on showing them one shard, and forwards their requests. See docs/decisions/0070.

// library is what the names of a client tell about it.
type library uint8

const (
	unnamedLibrary library = iota // such as phpredis
	ioredisLibrary
	otherLibrary // it works with any number of shards
)

// NoteNames follows a change of the client's names. Old versions of ioredis name only some connections.
func (s *Session) NoteNames(libName, name string) {
	switch {
	case strings.HasPrefix(libName, "ioredis"), strings.HasPrefix(libName, "iovalkey"),
		strings.HasPrefix(name, "ioredis-cluster"):
		s.library = ioredisLibrary
	case libName != "":
		s.library = otherLibrary
		s.revealShards()
	default:
		s.library = unnamedLibrary
	}
}

// revealShards ends the forwarding at once, for a client that has turned out not to need it.
func (s *Session) revealShards() {
	if s.shardsHidden() {
		s.Refresh()
	}
}

// NoteSlotsRead is called for CLUSTER SLOTS. The pipelines of ioredis look like those of any other client,
// so its presence counts.
func (s *Session) NoteSlotsRead() {
	if s.library == ioredisLibrary && s.Shared.HasNode() {
		s.Shared.Local.State.NoteOneShardClient()
	}
}

// NoteTransaction is called for each EXEC of a client that is shown a cluster.
func (s *Session) NoteTransaction(r *request.Request) {
	state := s.Shared.Local.State
	if s.library != unnamedLibrary || state == nil || !state.MayNeedOneShard() {
		return
	}
	first := -1
	for key := range r.Keys() {
		slot := int(ring.Slot(key))
		if first >= 0 && slot != first {
			state.NoteOneShardClient()
			return
		}
		first = slot
	}
}

// shardsHidden reports whether the connection is shown one shard, and forwarded as at the proxy port.
func (s *Session) shardsHidden() bool { return s.oneShard != nil && s.Backend == s.oneShard }

// ShownTopology returns what the commands of Redis Cluster show. If the shards are hidden, the nodes of the
// first partition stand for all.
func (s *Session) ShownTopology() *wire.Topology {
	t, _ := s.Topology()
	if !s.shardsHidden() {
		return t
	}
	shown := *t
	shown.Partitions, shown.Firsts = t.Partitions[:1], nil
	return &shown
}

// oneShardBackend returns the proxy if the shards must be hidden, and otherwise nil.
func (s *Session) oneShardBackend() request.Backend {
	if s.library == otherLibrary || !s.Shared.Local.State.ShowsOneShard() {
		return nil
	}
	if s.oneShard == nil {
		s.oneShard = s.Shared.proxies.Connect(backendClient{s}, FormatAddr(s.RemoteAddr), s.Shared.Engine, s.Engine)
		s.Shared.Options.Cluster.Connect()
	}
	return s.oneShard
}
