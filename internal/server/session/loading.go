package session

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// These errors are returned, in RESP and in the native protocol respectively, until the node has
// loaded its data. They must not be modified.
var (
	ErrLoading       = resp.NewError("LOADING", "VegaDB is loading the dataset in memory")
	ErrNativeLoading = wire.NewError(wire.Loading, "the node is loading its data")
)

// loadingBackend is every session's backend until recovery has published the tables. It rejects all
// requests, so that even commands that are allowed during recovery, such as WATCH and EXEC, cannot
// reach the engine.
type loadingBackend struct {
	request.Backend // nil; the other methods are called only for admitted requests
	shared          *Shared
}

func (loadingBackend) Admit(*request.Request) error { return ErrLoading }
func (loadingBackend) WantsPrefetch() bool          { return false }
func (loadingBackend) Full() bool                   { return false }
func (b loadingBackend) Slots() *ring.Table         { return b.shared.Slots.Load() }
