package session

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Shards decides whether the client at a data port sees the shards of the cluster.
//
// Some cluster clients accept keys of any slots only while they see one shard. With more, ioredis refuses
// such pipelines, and phpredis divides MULTI without notice. So a cluster that they have used in this
// way goes on showing them one shard, and forwards their requests. See docs/decisions/0070.
type Shards struct{ s *Session }

// ShardsOf returns the Shards of a session.
func ShardsOf(s *Session) Shards { return Shards{s} }

// library is what the names of a client tell about it.
type library uint8

const (
	unnamedLibrary library = iota // such as phpredis
	ioredisLibrary
	otherLibrary // it works with any number of shards
)

// NoteNames follows a change of the client's names. Old versions of ioredis name only some connections.
func (sh Shards) NoteNames(libName, name string) {
	switch s := sh.s; {
	case strings.HasPrefix(libName, "ioredis"), strings.HasPrefix(libName, "iovalkey"),
		strings.HasPrefix(name, "ioredis-cluster"):
		s.library = ioredisLibrary
	case libName != "":
		s.library = otherLibrary
		sh.reveal()
	default:
		s.library = unnamedLibrary
	}
}

// reveal ends the forwarding at once, for a client that has turned out not to need it.
func (sh Shards) reveal() {
	if sh.Hidden() {
		sh.s.Refresh()
	}
}

// NoteSlotsRead is called for CLUSTER SLOTS. The pipelines of ioredis look like those of any other client,
// so its presence counts.
func (sh Shards) NoteSlotsRead() {
	if s := sh.s; s.library == ioredisLibrary && s.Shared.HasNode() {
		s.Shared.Local.State.NoteOneShardClient()
	}
}

// NoteTransaction is called for each EXEC of a client that is shown a cluster.
func (sh Shards) NoteTransaction(r *request.Request) {
	state := sh.s.Shared.Local.State
	if sh.s.library != unnamedLibrary || state == nil || !state.MayNeedOneShard() {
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

// Hidden reports whether the connection is shown one shard, and forwarded as at the proxy port.
func (sh Shards) Hidden() bool { return sh.s.oneShard != nil && sh.s.Backend == sh.s.oneShard }

// Topology returns what the commands of Redis Cluster show. If the shards are hidden, the nodes of the
// first partition stand for all.
func (sh Shards) Topology() *wire.Topology {
	t, _ := sh.s.Topology()
	if !sh.Hidden() {
		return t
	}
	shown := *t
	shown.Partitions, shown.Firsts = t.Partitions[:1], nil
	return &shown
}

// backend returns the proxy if the shards must be hidden, and otherwise nil.
func (sh Shards) backend() request.Backend {
	s := sh.s
	if s.library == otherLibrary || !s.Shared.Local.State.ShowsOneShard() {
		return nil
	}
	if s.oneShard == nil {
		s.oneShard = s.Shared.proxies.Connect(backendClient{s}, FormatAddr(s.RemoteAddr), s.Shared.Engine, s.Engine)
		s.Shared.Options.Cluster.Connect()
	}
	return s.oneShard
}
