package node

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Errors that front ends use, too. Package nodeapi documents them.
var (
	ErrNotClustered  = nodeapi.ErrNotClustered
	ErrNotPersistent = nodeapi.ErrNotPersistent
	ErrBackupBusy    = nodeapi.ErrBackupBusy
	ErrBackupGone    = nodeapi.ErrBackupGone
)

// StatusOf returns the status and the text with which a client gets an error of a node or its log. ok is false
// for other errors, and for those that are a *wire.Error already.
func StatusOf(err error) (status wire.Status, text string, ok bool) {
	var elsewhere *NotLeaderError
	switch {
	case errors.Is(err, wal.ErrBusy):
		return wire.Busy, "the log's queue is full, or memory is being freed; try again in a moment", true
	case errors.Is(err, wal.ErrNoSpace):
		return wire.NoSpace, "no disk space for the log; reads work, and writes work again when there is space", true
	case errors.Is(err, wal.ErrTooLarge):
		return wire.TooLarge, "the write exceeds the maximum size of a log record; split it", true
	case errors.Is(err, wal.ErrClosed):
		return wire.ShuttingDown, "the server is shutting down", true
	case errors.Is(err, memory.ErrLimit):
		status = wire.MemoryLimit
	case errors.Is(err, ErrNoLeader), errors.Is(err, ErrNotHere), errors.Is(err, ErrAddressClaimed),
		errors.Is(err, ErrLocked), errors.Is(err, ErrClockBehind):
		status = wire.Unavailable
	case errors.Is(err, ErrUnknownOutcome):
		status = wire.UnknownOutcome
	case errors.As(err, &elsewhere):
		status = wire.NotLeader
	case errors.Is(err, ErrNotClustered), errors.Is(err, ErrNotPersistent):
		status = wire.Unsupported
	default:
		return 0, "", false
	}
	return status, err.Error(), true
}
