package workload

import "context"

// Op is one request with its result.
type Op struct {
	Kind   Kind
	Record int64  // number of the record
	Key    []byte // empty for Scan
	Value  []byte // value to write
	Limit  int    // number of entries for a Scan

	// Set by Conn.Do:

	Err     error
	Found   bool   // the read found a record
	Got     []byte // value that was read; valid until the next Do, which reuses its memory
	Version uint64 // version of the record; 0 if the protocol has no versions
	Scanned int    // number of entries scanned

	least uint64 // with verification: minimum version for a read
}

// Conn is the connection of one caller. It belongs to one goroutine.
type Conn interface {
	// Do executes ops and sets the result of each. None of them is a ReadModifyWrite. If batch is true, all
	// ops have the same kind (Read or a write) and are sent as one request. Otherwise each op is a separate
	// request, and all are sent before Do waits for the first reply.
	Do(ctx context.Context, ops []Op, batch bool)
	Close() error
}

// Target is the server under test. Run calls its methods from one goroutine.
type Target interface {
	// Conn returns a connection for one more caller.
	Conn(ctx context.Context) (Conn, error)
	Close() error
}
