package wal

import (
	"errors"
	"fmt"
	"os"
)

var (
	// ErrBusy is backpressure: nothing was appended, and the caller may retry after a short time. The error
	// is a [BusyError], which names the cause.
	ErrBusy = errors.New("the write has to wait; try again in a moment")
	// ErrNoSpace means that the disk has no space for another segment. Nothing was appended. The log keeps
	// trying to prepare a segment, and accepts appends again when there is space.
	ErrNoSpace = errors.New("no space left for the log: free disk space or let a snapshot truncate it")
	// ErrTooLarge means that a record, or the records of one Append together, exceed the log's limits.
	ErrTooLarge = errors.New("record too large for the log")
	// ErrClosed means that the log has been closed.
	ErrClosed = errors.New("log is closed")
	// ErrCorrupt means that durable data is damaged. The error is a [*CorruptError].
	ErrCorrupt = errors.New("log is corrupt")
	// ErrVersion means that a segment has a format that this version of the program does not know.
	ErrVersion = errors.New("unknown log format version")
)

// BusyError is the cause of an [ErrBusy], which it matches. Clients get this text, so it names the limit and
// what to do. Returning a constant does not allocate.
type BusyError string

func (e BusyError) Error() string { return string(e) }
func (e BusyError) Unwrap() error { return ErrBusy }

// CorruptError contains the position of the damage. It matches [ErrCorrupt].
type CorruptError struct {
	File   string // path of the segment
	Offset int64  // first byte that cannot be trusted: the start of the damaged batch
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s: damage at offset %d: %s. What was acknowledged is missing there; do not delete anything: "+
		"restore the file, or run `vega-server check` and then `vega-server repair` to set the damaged part aside",
		e.File, e.Offset, e.Reason)
}

// Is makes errors.Is(err, ErrCorrupt) hold.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

func isNotExist(err error) bool { return errors.Is(err, os.ErrNotExist) }
