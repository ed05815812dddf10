package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file defines the interfaces between a workspace and its environment. A workspace executes
// the commands of a job, such as a script or a transaction, whose writes take effect only when the
// job commits. It obtains keys from a source, and a supervisor decides how long it may run.

// A source provides a workspace with the keys that its commands use, and collects their writes. The
// workspace runs the same code on all four implementations:
//
//	standaloneSource  source_standalone.go  copies keys from any partition of a standalone node
//	partitionSource   source_partition.go   copies keys from one partition that this node leads
//	clusterSource     source_cluster.go     copies keys from any partition, including remote ones
//	inPlaceSource     source_in_place.go    uses a standalone node's tables directly (a fast path)
//
// For each command, the workspace first calls admit, then calls use for each declared key, and
// finally calls read or apply.
type source interface {
	// admit returns an error if the source cannot execute cmd at all.
	admit(cmd *request.Command) error
	// overMemoryLimit reports whether the partition of the first key is too full to accept more
	// data. The list of keys may be empty.
	overMemoryLimit(keys command.KeyList) bool

	// use makes key available to the job, by either copying or locking it.
	use(key []byte, write bool) error
	// Data looks up keys for the running command. If the source cannot obtain a key, it sets
	// finder.err.
	command.Data
	// unchanged reports whether a watched key still has the version that the client saw.
	unchanged(check request.Check) (bool, error)

	// idleSeconds returns the idle time of a key that the job has already used.
	idleSeconds(key []byte) (int64, error)

	// read executes a read-only command. The workspace has already prepared its command.Call, except
	// for the limits.
	read(w *resp.Writer, cmd *request.Command) error
	// apply executes the log entry of a write and passes the result to workspace.results. It
	// returns applied = false if the write failed or exceeded its limits. The source saves the
	// entry for the commit, unless the write spans partitions, in which case the workspace calls
	// Log for each modified key.
	apply(op writeOp) (applied bool, err error)
	// Log saves a log entry that contains one op (an encoded write), to be committed to key's
	// partition.
	Log(key, entry []byte)
	// valueEntry returns a log entry that recreates the current state of key, by either storing its
	// value or deleting it. It returns nil if the last write did not modify the key.
	valueEntry(key []byte) ([]byte, error)

	// executeUndeclared executes a command that accesses keys other than its arguments: KEYS, SCAN,
	// DBSIZE, RANDOMKEY, a flush, or a write with key patterns such as "SORT ids BY price_* STORE
	// sorted".
	executeUndeclared(w *resp.Writer, cmd request.Command) error
}

// A copySource is a source that works on private copies of the keys (see copySet). Every source
// except inPlaceSource is a copySource.
type copySource interface {
	source
	keyScanner
	// fetch is called when a key is first used. It stores the key's value in the copySet and sets
	// k.version.
	fetch(k *usedKey, key []byte) error
	// accessKeys reads or resets the idle times of the original keys.
	accessKeys(accesses []remote.KeyAccess) error
	// newValueEntry is like valueEntry, for a key whose copy is known to have the new value e.
	newValueEntry(key []byte, e *store.Entry) ([]byte, error)
}

// A writeOp is a single write of a command. Commands such as MSET and DEL have one writeOp per key.
type writeOp struct {
	cmd    *request.Command
	key    []byte // the first key
	entry  []byte // a log entry that contains only this op
	spans  bool   // the keys span several partitions
	probes bool   // a cross-partition blocking command; logged only if it finds an element
}

// A supervisor decides how long the request in a workspace may run, and aborts it when necessary.
// There are two implementations. A jobBatch lets a slow job continue on its own goroutine. An
// inPlaceAttempt holds locks, so it gives up after about a millisecond.
type supervisor interface {
	// Checkpoint is consulted periodically during long commands. If it returns false, the request
	// is aborted without writing anything.
	command.Checkpoint
	// endCommand is called after each command, with the command's reply.
	endCommand(reply []byte)
	// checkStop returns an error if a transaction must be aborted before its next command.
	checkStop() error
	// beforeSideEffect is called before an action that a rollback cannot undo, such as writing to
	// the audit log or compiling a long script. If it returns an error, the workspace must not
	// perform the action.
	beforeSideEffect() error
	// runLua runs a script with workspace.scriptInput. The call argument is the command that invoked it.
	runLua(w *resp.Writer, s *script.Script, call *request.Command) error
	// abort aborts the request and discards its writes, even if a script catches the error with
	// pcall. It returns the error that the caller should propagate.
	abort(err error) error
}
