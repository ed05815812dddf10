package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/remote"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// source provides the keys for the commands of a workspace, and keeps their writes. The workspace runs the
// same code on all four sources:
//
//	standaloneSource  source_standalone.go  copies from any partition of a single node
//	partitionSource   source_partition.go   copies from one partition of a cluster, which this node leads
//	clusterSource     source_cluster.go     copies from any partition of a cluster, also from other nodes
//	inPlaceSource     source_in_place.go    the tables of a single node themselves (a shortcut)
//
// For each command, the workspace calls admit, then use for each declared key, and then read or apply.
type source interface {
	// admit returns an error if the source cannot execute a command at all.
	admit(cmd request.Command) error
	// overMemoryLimit reports whether the partition of the first key refuses more data. keys may be empty.
	overMemoryLimit(keys command.KeyList) bool

	// use makes a key available to the job: the source copies it or locks it.
	use(key []byte, write bool) error
	// Data finds a key for the running command. If the source fails to get the key, it sets finder.err.
	command.Data
	// unchanged reports whether a watched key still has the version that its client has seen.
	unchanged(check request.Check) (bool, error)

	// idleSeconds returns the idle time of a key that the job has used.
	idleSeconds(key []byte) (int64, error)

	// read executes a command that only reads. The workspace has prepared its command.Call.
	read(w *resp.Writer, cmd request.Command) error
	// apply executes the log entry of a write, and passes the result to workspace.results. applied is false if
	// the write has failed, or has exceeded its limits. The source keeps the entry for the commit, unless the
	// write spans partitions. In that case the workspace calls Log for each changed key.
	apply(op writeOp) (applied bool, err error)
	// Log keeps an entry with one op for the commit of the key's partition.
	Log(key, entry []byte)
	// valueEntry returns an entry that stores the current value of a key, or deletes the key. It returns nil if
	// the last write has not changed the key.
	valueEntry(key []byte) ([]byte, error)

	// executeUndeclared executes a command that uses keys which are not among its arguments: KEYS, SCAN, DBSIZE,
	// RANDOMKEY, a flush, or a write with patterns such as SORT ids BY price_* STORE sorted.
	executeUndeclared(w *resp.Writer, cmd request.Command) error
}

// copySource is a source that works on copies (copySet). All but inPlaceSource do.
type copySource interface {
	source
	keyScanner
	// fetch is called at the first use of a key. It puts the value into the copySet, and sets k.version.
	fetch(k *usedKey, key []byte) error
	// accessKeys reads or resets the idle times of the originals.
	accessKeys(accesses []remote.KeyAccess) error
	// newValueEntry is valueEntry for a key whose copy has the new value e.
	newValueEntry(key []byte, e *store.Entry) ([]byte, error)
}

// writeOp is one write of a command. MSET and DEL have one for each key.
type writeOp struct {
	cmd    request.Command
	key    []byte // the first one
	entry  []byte // a log entry with this one op
	spans  bool   // its keys are in several partitions
	probes bool   // it is a blocking command across partitions that is not logged if it finds nothing
	limits command.Limits
}

// supervisor decides how long the request in a workspace may run, and ends it early. A batch lets a slow job
// go on outside its lane. An inPlaceAttempt holds locks, so it gives up after about a millisecond.
type supervisor interface {
	// Checkpoint is called during long commands. If it returns false, the request ends without a write.
	command.Checkpoint
	// endCommand is called with the reply of each command.
	endCommand(reply []byte)
	// whyStop returns the reason to end a transaction before its next command, or nil.
	whyStop() error
	// beforeSideEffect is called before a step that no rollback undoes, such as a line in the audit log or the
	// compilation of a script. After an error, the workspace must not take that step.
	beforeSideEffect() error
	// runLua runs a script. call is the command that has started it.
	runLua(w *resp.Writer, s *script.Script, in script.Input, call request.Command) error
	// abort ends the request without a write, even if a script catches the error with pcall. It returns the
	// error to pass up.
	abort(err error) error
}
