package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
)

// AnyPartition is the partition of a script or transaction that declares no keys.
const AnyPartition = -1

// Call is a forward.Call together with its place in a Pipeline.
type Call struct {
	forward.Call
	// Members lists the client's requests in the call. Only a bundle has more than one.
	Members []Member
	// Client describes the client at the time of the first request.
	Client request.Caller
	// Partition is the partition of the call's first key, which stores its reply for retries.
	// SpansPartitions is set if the call also names keys in other partitions.
	Partition       int
	SpansPartitions bool
	// Delegated is set if the call is not for a single node, as with DBSIZE, or does not consist of
	// Redis commands. The driver then executes it, and makes any retries itself.
	Delegated bool
	// Blocks is set for an attempt of a blocking command, such as BLPOP.
	Blocks bool
	// ProbeKeys holds the keys whose blocked clients must be served before the call is executed.
	ProbeKeys [][]byte

	// Deadline is the time after which the call is no longer retried.
	Deadline time.Time
	// Need and WaitUntil are the arguments of the action AwaitMemory.
	Need      int
	WaitUntil time.Time
	// Retry describes the current attempt if it follows a failure and a pause.
	Retry Retry
	// Result is the result of the latest attempt, or the final result for Deliver.
	Result forward.Result
	// Owner is for the driver's own use.
	Owner any

	phase    phase
	scope    scope
	contents contents
	// skipped is set if an earlier call has failed, so that this one must make no more attempts.
	skipped bool

	// Each of these fields is explained in the file of the same name, unless another is given.
	link        link // order.go
	stream      streamState
	bundle      bundleState
	attempts    attempts
	coordinator coordinatorState
	handover    handover
	allowance   allowance // backpressure.go
	memory      memoryState
}

// Member is one of the client's requests in a Call.
type Member struct {
	Reply *request.Reply
	// Commands is the number of the call's commands that belong to the request. It is 1 unless the
	// request is a transaction, whose reply is an array of its commands' replies.
	Commands      int
	IsTransaction bool

	mayRemovePushed bool // see handover.go
}

// phase is the state of a Call. A call that is not at the head of its queue is unsent, sent or replied.
//
//	unsent ──▶ sent ──▶ replied ──▶ finished
//	            ▲          │
//	            ├──────────┤
//	            │          ▼
//	  preparing, awaitingTurn, awaitingMemory, pausing
type phase uint8

const (
	unsent  phase = iota
	sent          // an attempt is in progress
	replied       // the attempt has ended, but the call is not at the head of its queue yet
	preparing
	awaitingTurn
	awaitingMemory
	pausing // Tick will start the next attempt
	finished
)

// contents summarizes the commands of a Call.
type contents struct {
	kind   callKind
	writes kindSet          // kinds of writes in the call; 0 if it only reads
	level  wire.Consistency // level for the client's reads; see levelOf
	bytes  int              // size as counted in load.bytes
	// serial is set if the call belongs to a serial connection.
	serial bool
	// onePartition is set if the call can access only keys in its own partition, even if it is in
	// the shared queue.
	onePartition bool
	// plain is set if the call has only short reads and short writes other than pushes.
	plain bool
	// onlyShortWrites is set if all replies are known to be short.
	onlyShortWrites bool
	// hasScript is set if any of the commands runs a script or function.
	hasScript bool
}

// callKind distinguishes the calls that are attempted in different ways.
type callKind uint8

const (
	commandCall callKind = iota // a command with keys, a search, or a bundle
	programCall                 // a script or a transaction
	messageCall                 // a PUBLISH, wrapped in a transaction so that it can run as a job
	keylessCall                 // any other command without keys, such as FUNCTION LOAD
)

// isProgram reports whether the node runs the call like a script.
func (c *Call) isProgram() bool {
	return c.contents.kind == programCall || c.contents.kind == messageCall
}

// Reset empties the call for reuse, keeping its Owner and some of its memory.
func (c *Call) Reset() {
	const keepMembers = 16
	c.Call.Reset()
	members := c.Members
	clear(members)
	if cap(members) > max(4*len(members), keepMembers) {
		members = nil
	}
	*c = Call{Call: c.Call, Members: members[:0], Owner: c.Owner}
}
