package session

import (
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// These errors refuse a request until the node has its data, in RESP and in the native protocol. Never change them.
var (
	ErrLoading       = resp.NewError("LOADING", "VegaDB is loading the dataset in memory")
	ErrNativeLoading = wire.NewError(wire.Loading, "the node is loading its data")
)

// loadingBackend is the backend of every session until recovery has published the tables. It admits no request. So
// also a command that may run during recovery, such as WATCH or EXEC, cannot reach the engine.
type loadingBackend struct {
	request.Backend // nil; its other methods need an admitted request
	shared          *Shared
}

func (loadingBackend) Admit(*request.Request) error { return ErrLoading }
func (loadingBackend) WantsPrefetch() bool          { return false }
func (loadingBackend) Full() bool                   { return false }
func (b loadingBackend) Slots() *ring.Table         { return b.shared.Slots.Load() }
