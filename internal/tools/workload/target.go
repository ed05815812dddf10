package workload

import "context"

// Op holds a single request and its result.
type Op struct {
	Kind   Kind
	Record int64  // record number
	Key    []byte // for Scan, the prefix of the keys
	Value  []byte // value to write
	Limit  int    // number of entries to scan

	// The following fields are set by Conn.Do.

	Err     error
	Found   bool   // whether a read found the record
	Got     []byte // the value read; valid until the next Do, which reuses the buffer
	Version uint64 // the record's version, or 0 if the protocol has no versions
	Scanned int    // number of entries scanned

	minVersion uint64 // lowest version that a verified read may return
}

// Conn is the connection of one caller, which is a goroutine that sends requests to the Target. It
// is not safe for concurrent use.
type Conn interface {
	// Do executes ops and fills in their results. The ops never include a ReadModifyWrite, which
	// the caller splits into a read and a write.
	//
	// If batch is true, all ops are of the same kind (a read or a write) and are sent as a single
	// request. Otherwise each op is a separate request, and all of them are sent before Do waits
	// for the first reply.
	Do(ctx context.Context, ops []Op, batch bool)
	Close() error
}

// Target is the server under test. Run calls its methods from a single goroutine.
type Target interface {
	// Conn returns a connection for a new caller.
	Conn(ctx context.Context) (Conn, error)
	Close() error
}
