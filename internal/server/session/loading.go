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

// loadingBackend takes the place of the engine, which executes a connection's data commands, while
// the node is loading its data from disk at startup. Clients can already connect during that time.
// Every request must pass the backend's Admit method before it is executed, and this one rejects
// them all with LOADING. Even commands that are allowed during loading, such as WATCH and EXEC,
// therefore cannot reach the incomplete data.
type loadingBackend struct {
	request.Backend // nil; the other methods are called only for admitted requests
	shared          *Shared
}

func (loadingBackend) Admit(*request.Request) error { return ErrLoading }
func (loadingBackend) WantsPrefetch() bool          { return false }
func (loadingBackend) Full() bool                   { return false }
func (b loadingBackend) Slots() *ring.Table         { return b.shared.Slots.Load() }
