package wal

import (
	"errors"
	"fmt"
	"os"
)

// Errors returned by the log. They may be wrapped, so test for them with [errors.Is].
var (
	// ErrBusy signals backpressure. Nothing was appended, and the caller may retry shortly. The
	// returned error is a [BusyError] that describes the cause.
	ErrBusy = errors.New("the log is busy; try again in a moment")
	// ErrNoSpace means that there is not enough disk space for another segment. Nothing was
	// appended. The log keeps trying to create the segment and accepts appends again once it
	// succeeds.
	ErrNoSpace = errors.New("no space left for the log: free some disk space or take a snapshot so that " +
		"the log can be truncated")
	// ErrTooLarge means that a record, or the records of one Append together, exceed the log's limits.
	ErrTooLarge = errors.New("record too large for the log")
	// ErrClosed means that the log has been closed.
	ErrClosed = errors.New("log is closed")
	// ErrCorrupt means that data which was once durable is corrupt. Open returns it as a
	// [*CorruptError].
	ErrCorrupt = errors.New("log is corrupt")
	// ErrVersion means that a segment uses a format version that this binary does not support.
	ErrVersion = errors.New("unknown log format version")
)

// A BusyError explains why the log is busy, and matches [ErrBusy]. Its text is sent to clients, so
// it names the limit that was reached and suggests a remedy. It is a string type so that returning
// a constant does not allocate.
type BusyError string

func (e BusyError) Error() string { return string(e) }
func (e BusyError) Unwrap() error { return ErrBusy }

// A CorruptError describes where and how the log is corrupt. It matches [ErrCorrupt].
type CorruptError struct {
	File   string // path of the segment
	Offset int64  // start of the corrupt batch; no later byte can be trusted
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s: corruption at offset %d: %s. Acknowledged writes are missing; do not delete "+
		"anything. Restore the file, or run `vega-server check` and then `vega-server repair` to move the "+
		"corrupt part aside",
		e.File, e.Offset, e.Reason)
}

// Is reports whether target is [ErrCorrupt].
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

func isNotExist(err error) bool { return errors.Is(err, os.ErrNotExist) }
