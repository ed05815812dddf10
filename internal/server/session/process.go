package session

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// Process describes the process that a server runs in: its options, its node, its cluster and its
// lifetime. The same session code runs in a database server, which has a node that stores data, and
// in vega-router, which has none and forwards every request. The methods handle both cases, and are
// safe for concurrent use.
type Process struct {
	Options
	Limits     wire.Limits
	Databases  *database.Limit // the number of databases that clients may use
	Durability wire.Durability // the durability that writes are given

	// The server sets these fields before it accepts connections.
	Engine request.Engine                 // nil if there is no node
	Slots  *atomic.Pointer[ring.Table]    // the node's slot table; nil if there is no node
	Addr   atomic.Pointer[netip.AddrPort] // client port address; zero until bound

	Scripts *script.Engine // compiles and caches scripts
	// RouterFlushes is the highest SCRIPT FLUSH count that any node has reported to this router.
	RouterFlushes atomic.Uint64

	// Buffers charges the memory of all connections and scripts against buffer-limit. Memory that
	// belongs to a single connection is charged through Session.Account.
	Buffers *budget.Budget

	Background sync.WaitGroup
	Ctx        context.Context // context for background work
	Cancel     context.CancelFunc
}

// init sets the fields that follow from the options.
func (p *Process) init(o Options) {
	o.setDefaults()
	p.Options = o
	p.Limits = nativeLimits(o.Live.Current())
	p.Durability = durabilityOf(o.Local.DurabilityName())
	if p.HasNode() {
		p.Databases = o.Local.State.DatabaseLimit()
	} else if o.Cluster != nil {
		p.Databases = o.Cluster.Databases()
	}
	p.Addr.Store(new(netip.AddrPort))
	p.Ctx, p.Cancel = context.WithCancel(context.Background())
}

// Identity returns the node ID and the cluster ID. A router returns its random ID and an empty
// cluster ID.
func (p *Process) Identity() (nodeID, clusterID string) {
	if !p.HasNode() {
		return p.RouterID, ""
	}
	return p.Local.State.Identity()
}

// NowMs returns the node's current time in Unix milliseconds. It is used for expiration, timestamps
// and timeouts.
func (p *Process) NowMs() int64 {
	if !p.HasNode() {
		return p.Clock().UnixMilli()
	}
	return p.Local.State.Now()
}

// PartitionCount returns the number of partitions that the node currently knows about, or 0 if
// there is no node.
func (p *Process) PartitionCount() int {
	if !p.HasNode() {
		return 0
	}
	return p.Slots.Load().Len()
}

// HasNode reports whether this process runs a node with its own partitions. It is false in
// vega-router.
func (p *Process) HasNode() bool { return p.Local.Exists() }

// HasProxy reports whether other processes may hold data or subscribers. This is the case for a
// router and for a node with a peer address.
func (p *Process) HasProxy() bool { return p.Cluster != nil }

// ErrIsolated is the error for a request that is rejected because the server is isolated. It must
// not be modified.
var ErrIsolated = wire.NewError(wire.Unavailable, "this server is isolated from its cluster: see /readyz")

// Isolated reports whether this server has been unable to reach any working leader for several
// seconds.
func (p *Process) Isolated() bool {
	return p.HasProxy() && p.SinceLastProbe() > nodeapi.IsolatedAfter
}

// IsStandby reports whether the cluster is a standby, which rejects client writes. On a router, the
// result may be up to a second out of date.
func (p *Process) IsStandby() bool {
	if p.HasNode() {
		return p.Local.State.IsStandby()
	}
	view := p.Cluster.View()
	return view != nil && view.Standby
}

// Starting reports whether this process is a node that has not yet caught up with the current state
// of its cluster.
func (p *Process) Starting() bool { return p.HasNode() && (!p.Local.Ready() || !p.Users.Known()) }

// ClusterVersion returns the cluster version that all nodes support, to the best of this node's
// knowledge.
func (p *Process) ClusterVersion() clusterversion.Version { return p.versionGate().Current() }

// versionGate returns the cluster's gate, or nil on a single node.
func (p *Process) versionGate() *clusterversion.Gate {
	if !p.HasProxy() {
		return nil
	}
	return p.Cluster.Version()
}

// AwaitSafe blocks until the log is safe up to position, so that replies that depend on that
// position may be sent.
func (p *Process) AwaitSafe(ctx context.Context, position uint64) error {
	for !p.Local.Safe(position) {
		if err := p.Local.Log.FlushLog(position); err != nil {
			return err
		}
		if !timeutil.Sleep(ctx, RetryDelay) {
			return ctx.Err()
		}
	}
	return nil
}

// ScriptFlushes returns the number of times that the cluster has executed SCRIPT FLUSH, to the best
// of this process's knowledge.
func (p *Process) ScriptFlushes() uint64 {
	if p.HasNode() {
		return p.Local.Scripts.Flushes()
	}
	return p.RouterFlushes.Load()
}

// UnlessRemoved returns err unchanged, except that it replaces auth.ErrLoading with the removal
// error if this node has been removed from its cluster. A removed node will never receive the
// users, so waiting would not help. Both protocols call UnlessRemoved before they send
// auth.ErrLoading.
func (p *Process) UnlessRemoved(err error) error {
	if removal := p.Removal; err == auth.ErrLoading && removal != nil {
		return cmp.Or(removal(), err)
	}
	return err
}

// nativeLimits returns the limits that the native handshake announces. MaxFrame keeps its value from
// startup, because a client closes its connection if a reply exceeds the size that it was told.
func nativeLimits(c *config.Server) wire.Limits {
	l := wire.DefaultLimits()
	l.MaxValue = uint32(c.MaxValueBytes)
	l.MaxFrame = max(l.MaxFrame, l.MaxValue+1<<20) // leave space for the key
	return l
}

// durabilityOf converts the name of an fsync policy to the durability that is reported in write
// receipts.
func durabilityOf(name string) wire.Durability {
	switch name {
	case "always":
		return wire.DurabilityAlways
	case "everysec":
		return wire.DurabilityEverySec
	}
	return wire.DurabilityNever
}

// RandomHex returns n hexadecimal digits from a cryptographically secure source.
func RandomHex(n int) string {
	random := make([]byte, (n+1)/2)
	rand.Read(random) // documented never to fail
	return hex.EncodeToString(random)[:n]
}
