package server

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Node is the part of *node.Node that executes requests; package node documents the methods. Everything else
// is in nodeapi.Local. Tests use their own implementations.
type Node interface {
	Partitions() []*node.Partition
	OverMemoryLimit() bool
	OverMemoryLimitIn(p *node.Partition) bool
	ClaimMemory(c *node.MemoryClaim, bytes int64) bool
	Submit(p *node.Partition, now int64, entry []byte, sink node.Waiter) (pos uint64, err error)
	SubmitAlone(ctx context.Context, parts []node.Part, loads []*node.Sideload) (pos uint64, err error)
	NewSideload(to *node.Partition, e *store.Entry) *node.Sideload
	SubmitAll(now int64, parts []node.Part) (pos uint64, err error)
	HoldWrites(ctx context.Context, partitions []*node.Partition) (*node.Hold, error)
	Flush(ctx context.Context, db int) error
	SwapDatabases(ctx context.Context, a, b int, by *command.Session) error
	MayLimit() bool
	GrowthLimit() int64
	KeepsReplies() bool
	HasRoom(p *node.Partition, id command.Session, bytes int) bool
	Outcome(p *node.Partition, id command.Session) (r command.Result, isNew bool)
	Libraries(ctx context.Context) (*node.Libraries, error)
	LibrariesSetBy(ctx context.Context, by *command.Session) bool
	SetLibraries(ctx context.Context, by *command.Session, seen *node.Libraries, all []node.Library) error
	Changes(p *node.Partition, key string, prefix bool, from wire.Place, most int) (c node.Changes, ok bool)
	Leads(p *node.Partition) bool
	Holds(p *node.Partition) bool
	Leader(p *node.Partition) error
	BeginRead(p *node.Partition, level wire.Consistency, arg uint64, w node.ReadWaiter) (node.ReadGrant, error)
	EndRead(p *node.Partition, g node.ReadGrant) error
	Applied(p *node.Partition) uint64
	Term(p *node.Partition) uint64
	Memory() *store.Memory
}
