package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Node is the part of *node.Node that a Server uses; package node documents the methods. Tests use their
// own implementations.
type Node interface {
	dataNode
	clusterNode
	ownerNode
	backupNode
}

// dataNode reads and writes data.
type dataNode interface {
	Partitions() []*node.Partition
	Slots() *atomic.Pointer[ring.Table]
	Now() int64
	Ready() bool
	Persistent() bool
	DurabilityName() string
	OverMemoryLimit() bool
	ClaimMemory(c *node.MemoryClaim, bytes int64) bool
	SetEviction(policy string)
	Submit(p *node.Partition, now int64, entry []byte, sink node.Waiter) (pos uint64, err error)
	SubmitAlone(ctx context.Context, parts []node.Part, loads []*node.Sideload) (pos uint64, err error)
	NewSideload(to *node.Partition, e *store.Entry) *node.Sideload
	SubmitAll(now int64, parts []node.Part) (pos uint64, err error)
	HoldWrites(ctx context.Context, partitions []*node.Partition) (*node.Hold, error)
	Settle(pos uint64) error
	Safe(pos uint64) bool
	SyncHere() bool
	SyncTime() time.Duration
	NotifyDurable(pos uint64, f func())
	Flush(ctx context.Context, db int) error
	SwapDatabases(ctx context.Context, a, b int, by *command.Session) error
	MayNameClients() bool
	MayLimit() bool
	GrowthLimit() int64
	KeepsReplies() bool
	ChargeTo(b *budget.Budget)
	FreeReplies() bool
	HasRoom(p *node.Partition, id command.Session, bytes int) bool
	Outcome(p *node.Partition, id command.Session) (r command.Result, isNew bool)
	Observation() *store.Observation
	Libraries(ctx context.Context) (*node.Libraries, error)
	LibrariesSetBy(ctx context.Context, by *command.Session) bool
	SetLibraries(ctx context.Context, by *command.Session, seen *node.Libraries, all []node.Library) error
	Changes(p *node.Partition, key string, prefix bool, from wire.Place, most int) (c node.Changes, ok bool)
}

// clusterNode knows the leaders, and when a read may be executed here.
type clusterNode interface {
	Clustered() bool
	Leads(p *node.Partition) bool
	Holds(p *node.Partition) bool
	Leader(p *node.Partition) error
	BeginRead(p *node.Partition, level wire.Consistency, arg uint64, w node.ReadWaiter) (node.ReadGrant, error)
	EndRead(p *node.Partition, g node.ReadGrant) error
	Applied(p *node.Partition) uint64
	Term(p *node.Partition) uint64
	Topology() (*wire.Topology, uint64)
	OnTopology(f func())
	Admin(ctx context.Context, request []byte) ([]byte, error)
}

// ownerNode is for commands of administrators.
type ownerNode interface {
	Identity() (nodeID, clusterID string)
	Memory() *store.Memory
	Stats() node.Stats
	StartSnapshot() (<-chan error, error)
	Snapshot(ctx context.Context) error
	SnapshotStatus() node.SnapshotStatus
}
