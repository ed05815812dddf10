package nodeapi

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file lists the errors that a node returns to the protocol servers in its process. Those
// created with wire.NewError carry the status code that the client receives. A backup is open from
// Backups.BeginAll, which returns the token that identifies it, until its download ends or it is
// left idle.

// ErrNotClustered is returned by a standalone node for requests that require a cluster.
var ErrNotClustered = errors.New("this node has no peer address, so it is not part of a cluster")

// ErrNotPersistent is returned when a snapshot is requested from a node that does not store data on
// disk.
var ErrNotPersistent = errors.New("an in-memory node cannot write snapshots")

// ErrBackupBusy is returned when too many backups are already open. It is shared and must not be
// modified.
var ErrBackupBusy = wire.NewError(wire.Busy,
	"too many concurrent backups: try again when one of them has finished")

// ErrBackupGone is returned for a token that does not identify an open backup. It is shared and
// must not be modified.
var ErrBackupGone = wire.NewError(wire.NotFound,
	"this backup is not open: it has finished, or was closed after being idle")

// ErrClosed is returned for requests that were still in progress when the node was closed.
var ErrClosed = errors.New("the node is closed")
