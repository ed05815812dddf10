package pipeline

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// Environment answers a Pipeline's questions about its client, its server and the cluster. The
// methods must not block or call back into the Pipeline.
type Environment interface {
	// NewCall returns an empty Call. The driver gets it back with the action Deliver or Discard.
	NewCall() *Call
	// Unanswered returns the number of the connection's requests whose replies are not in its output
	// yet. Unlike Pipeline.Pending, it includes finished replies that wait for an earlier one.
	Unanswered() int
	// ReplyBudget returns the number of bytes that the connection's pending replies may occupy.
	ReplyBudget() int64
	// SpareBytes returns the size of a reply that every request in progress could receive without
	// having reserved memory. It is 0 while the server is short of memory.
	SpareBytes() int
	// IsOverdrawn reports whether replies that had to be kept have taken the server beyond its limit.
	IsOverdrawn() bool
	// MayRetry reports whether the call may make another attempt. It may not once the server is shutting
	// down, or if it is a blocking command for which the user has lost the permission.
	MayRetry(c *Call) bool

	// Slots returns the current assignment of slots to partitions.
	Slots() *ring.Table
	// IsMember reports whether this server is a working node of the cluster, as opposed to a router.
	// Leads and Follows report whether it leads a partition, or can serve its reads as a follower.
	IsMember() bool
	Leads(partition int) bool
	Follows(partition int) bool
	// IsBeingWritten reports whether this node's replica of a partition is busy applying writes.
	IsBeingWritten(partition int) bool
	// ClockAhead returns how far the cluster's clock is ahead of the times passed to the Pipeline.
	ClockAhead() time.Duration
	// Timeout returns the time limit for a call and its retries. This package calls it request-timeout,
	// after a router's setting. On a node, the setting is proxy-timeout.
	Timeout() time.Duration
	// BulkWait returns the extra time that a call may take because a bulk job is running, or 0 if
	// none is. keyReserved is set if the call has been rejected on behalf of some job.
	BulkWait(keyReserved bool) time.Duration

	// WithSource returns the EVAL that is equivalent to an EVALSHA, if this server has the script and
	// a node might be missing it.
	WithSource(evalsha *request.Command) (eval request.Command, ok bool)
	// IsSlowToCompile reports whether cmd contains a script that needs the action Prepare.
	IsSlowToCompile(cmd *request.Command) bool
}

// Shared holds the state that all Pipelines of a server have in common. It is safe for concurrent
// use.
type Shared struct {
	// Random returns a uniformly distributed number. It is required, and must be safe for
	// concurrent use.
	Random func() uint64

	sessions              sessions
	crossPartitionScripts retry.CrossPartitionScripts
}

// Pipeline forwards the requests of one connection. It is not safe for concurrent use.
type Pipeline struct {
	env    Environment
	shared *Shared
	client *request.ClientState
	now    time.Time // time of the current event

	actions []Action
	taken   int // number of actions that Next has returned

	order  order
	serial serialState
	reads  readRun
	// unsent holds the calls from the current input that later requests may still join or follow.
	unsent []*Call
	// heads holds the calls that have just reached the head of their queues, until startHeads
	// starts them.
	heads []*Call
	// paused holds the calls that are waiting for Tick.
	paused []*Call
	// blocked is the pending attempt of a blocking command, or nil.
	blocked *Call

	load    load
	streams streamLimits
	indexes sessionIndexes
}

// New returns the Pipeline for a new connection. window is the number of requests that may be
// pending before the size of their replies is known.
func New(env Environment, shared *Shared, client *request.ClientState, window int) *Pipeline {
	p := &Pipeline{env: env, shared: shared, client: client}
	p.load.window.Allowed = window
	p.streams.maxDepth = initialMaxDepth
	return p
}

// An Action is something that the driver must do with a call. Until the driver reports back, the
// Pipeline leaves the call's exported fields alone, except for Deadline. The driver may modify only
// Result, unless the call is a native client's.
type Action struct {
	Kind ActionKind
	Call *Call
}

// ActionKind says what the driver must do, and how it reports back.
type ActionKind uint8

const (
	// Send makes one attempt at the node that serves Call.Partition, or at the coordinator. Execute
	// makes it on this node's own engine. Run lets the driver carry out a delegated call. In all
	// three cases, the driver sets Call.Result and calls Receive.
	Send ActionKind = iota
	Execute
	Run
	// Prepare does the slow work that precedes an attempt. It compiles the call's scripts, and waits
	// for the clients that are blocked on Call.ProbeKeys. AwaitTurn waits for the call's turn.
	// AwaitMemory reserves Call.Need bytes for the next attempt, waiting at most until Call.WaitUntil,
	// and sets Call.Result to the zero value or to the failure. In all three cases, the driver then
	// calls Resume.
	Prepare
	AwaitTurn
	AwaitMemory
	// Deliver passes Call.Result to the requests in Call.Members. The driver must report the size of
	// each reply to RecordReply. Discard drops a bundle that has been replaced by its members. After
	// either action, the driver may reuse the call.
	Deliver
	Discard
)

// Next returns the next action, or false if there is none. The driver must take all actions after
// each event.
func (p *Pipeline) Next() (action Action, ok bool) {
	if p.taken == len(p.actions) {
		p.actions = p.actions[:0]
		p.taken = 0
		return Action{}, false
	}
	action = p.actions[p.taken]
	p.actions[p.taken] = Action{}
	p.taken++
	return action, true
}

// emit appends an action for c, which is in the given phase until the driver reports back.
func (p *Pipeline) emit(kind ActionKind, c *Call, next phase) {
	c.phase = next
	p.actions = append(p.actions, Action{kind, c})
}

// EndInput reports that all available input has arrived. It starts the calls that were held back in
// case more requests could join them.
func (p *Pipeline) EndInput(now time.Time) {
	p.now = now
	for _, c := range p.unsent {
		p.sendIfAllowed(c)
	}
	clear(p.unsent)
	p.unsent = p.unsent[:0]
	p.reads.endInput()
	p.startHeads()
}

// Resume reports that the action Prepare, AwaitTurn or AwaitMemory has finished.
func (p *Pipeline) Resume(now time.Time, c *Call) {
	p.now = now
	switch c.phase {
	case awaitingTurn:
		p.takeTurn(c)
	case awaitingMemory:
		p.endWait(c)
	default:
		p.begin(c)
	}
	p.startHeads()
}

// startHeads starts the calls that have reached the heads of their queues. Such a call may have a
// result already and finish immediately, so this is a loop rather than a recursion.
func (p *Pipeline) startHeads() {
	for i := 0; i < len(p.heads); i++ {
		p.start(p.heads[i])
	}
	clear(p.heads)
	p.heads = p.heads[:0]
}

// Trim frees the memory of an idle connection. No request may be pending.
func (p *Pipeline) Trim() {
	p.actions = nil
	p.unsent = nil
	p.heads = nil
	p.paused = nil
	p.order.queues = nil
}
