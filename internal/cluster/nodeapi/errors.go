package nodeapi

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// ErrNotClustered refuses requests that need a cluster.
var ErrNotClustered = errors.New("this node has no peer address, so it is not part of a cluster")

// ErrNotPersistent refuses a snapshot because the node stores nothing on disk.
var ErrNotPersistent = errors.New("an in-memory node cannot write snapshots")

// ErrBackupBusy refuses a backup while too many others are open. Never change it.
var ErrBackupBusy = wire.NewError(wire.Busy,
	"too many backups at the same time: try again when one of them has ended")

// ErrBackupGone is the error for a token that is not open. Never change it.
var ErrBackupGone = wire.NewError(wire.NotFound,
	"this backup is not open: it has ended, or was closed after a time without reads")

// ErrClosed is the error of requests that were not complete when the node closed.
var ErrClosed = errors.New("the node is closed")
