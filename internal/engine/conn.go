package engine

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// strategy is the way in which a request is executed. The package comment explains them.
type strategy uint8

const (
	strategyRead       strategy = iota + 1 // read.go
	strategyDirect                         // direct.go
	strategyOptimistic                     // optimistic.go
	// strategyScript is strategyOptimistic for one script. Several of them may be pending in one lane.
	strategyScript
	// strategyOther is for requests about the node as a whole, and for those that only wait: other.go.
	strategyOther
)

// Conn executes the requests of one connection. It implements request.Backend.
type Conn struct {
	engine *Engine
	client request.Client

	// plan is what Admit has found out about the present request.
	plan plan

	// pending counts the requests without a reply. If they are ordered, all have this strategy.
	pending         int
	pendingStrategy strategy

	reader    reader
	lastRead  *pendingRead // the newest read that waits; nil: none
	readBytes int          // of the copies of waiting reads
	// seen has, for each partition, the highest log index that this connection has seen or written.
	// It is nil until the first read at the level SessionReads.
	seen []uint64

	// immediate is the write of one key on a single node, which ends before Execute returns.
	immediate write
	shortcut  shortcut

	lastJob *job           // the newest script that is pending; nil: none
	scripts request.Window // of pending scripts
	hadJobs bool
	gone    atomic.Bool // the client has hung up, and a script was ended for that

	awaits awaitSet
}

// plan says where and how a request is executed.
type plan struct {
	strategy strategy
	// oneKey allows the shortcuts: it is a RESP command with one key, on a single node.
	oneKey bool
	// In a cluster, home is the partition of all keys; nil: there are no keys, or it is a Batch.
	home *node.Partition
	slot uint16 // of the first key, in a cluster; otherwise request.NoSlot
	// slots is the table by which the partitions were chosen.
	slots *ring.Table
}

// Connect returns the Backend of a new connection.
func (e *Engine) Connect(client request.Client) request.Backend {
	c := &Conn{engine: e, client: client}
	c.reader.engine = e
	c.reader.account = client
	return c
}

// Execute implements request.Backend.
func (c *Conn) Execute(r *request.Request, out *request.Reply) (pending bool) {
	if r.Tracker != nil {
		r.TrackReads() // scripts report their own
	}
	switch strategy := c.plan.strategy; {
	case c.plan.oneKey && strategy == strategyRead:
		c.readOneKey(r, out)
	case c.plan.oneKey && r.Tracker == nil:
		c.writeOneKey(r, out)
	case strategy == strategyRead:
		pending = c.read(r, out)
	case strategy == strategyDirect:
		pending = c.write(r, out)
	case strategy == strategyOptimistic, strategy == strategyScript:
		pending = c.startJob(r, out)
	default:
		pending = c.executeOther(r, out)
	}
	if pending {
		c.pending++
		c.pendingStrategy = c.plan.strategy
	} else if out.Err != nil {
		out.Err = ClientError(out.Err, c.plan.slot)
	}
	return pending
}

// choose returns the strategy for a request whose keys are located.
func (c *Conn) choose(r *request.Request) strategy {
	switch r.Form {
	case request.Single:
		return c.chooseForCommand(r, &r.Commands[0])
	case request.Transaction:
		return c.chooseForTransaction(r)
	case request.AllOrNothing:
		return strategyOptimistic // only a workspace can undo commands
	}
	switch r.Frame.Op {
	case wire.OpGet, wire.OpGetBatch, wire.OpScan:
		return strategyRead
	case wire.OpCount, wire.OpFlush, wire.OpWatch:
		return strategyOther
	}
	return strategyDirect
}

func (c *Conn) chooseForCommand(r *request.Request, cmd *request.Command) strategy {
	spec := cmd.Spec
	switch {
	case r.Frame != nil && r.Frame.OpFlags&wire.CommandAwait != 0:
		return strategyOther
	case spec.Kind == command.KindRead, spec.Kind == command.KindWrite:
		if !spec.OneKey() && c.spansPartitions(r, cmd) {
			return strategyOptimistic
		}
		if spec.Kind == command.KindRead {
			return strategyRead
		}
		return strategyDirect
	case request.IsScript(spec):
		return strategyScript
	}
	return strategyOther
}

func (c *Conn) chooseForTransaction(r *request.Request) strategy {
	var reads, writes, publishes bool
	for i := range r.Commands {
		cmd := &r.Commands[i]
		switch kind := cmd.Spec.Kind; {
		case kind == command.KindServer && isPublish(cmd.Spec):
			publishes = true
		case kind != command.KindRead && kind != command.KindWrite:
			return strategyOptimistic
		case !cmd.Spec.OneKey() && c.spansPartitions(r, cmd):
			return strategyOptimistic
		case kind == command.KindRead:
			reads = true
		default:
			writes = true
		}
	}
	repeatable := r.Frame != nil && r.Frame.Flags&wire.FlagSession != 0
	n := c.engine.node
	switch {
	case publishes && (r.Clustered || repeatable || !writes):
		return strategyOptimistic // it sends its messages once, however often it is repeated
	case !writes:
		return strategyRead
	case repeatable && !c.inOnePartition(r):
		return strategyOptimistic // it stores the whole reply in one partition
	case repeatable && !n.KeepsReplies(), reads && !n.MayLogReads():
		return strategyOptimistic // until all nodes are upgraded
	}
	return strategyDirect
}

// spansPartitions reports whether no single partition can execute a command, or a part of it. That
// happens only on a single node, because Admit refuses such commands in a cluster.
func (c *Conn) spansPartitions(r *request.Request, cmd *request.Command) bool {
	spec, slots := cmd.Spec, c.plan.slots
	switch {
	case r.Clustered || slots.Len() == 1:
		return false
	case len(spec.PatternsOf(cmd.Args)) > 0:
		return true
	case spec.Kind == command.KindRead && r.Form == request.Single:
		return false // it locks its keys in all partitions
	case spec.Kind == command.KindWrite && spec.Merge != command.MergeNone && r.Frame == nil:
		return false // each key has an op of its own
	}
	keys := spec.KeysOf(cmd.Args)
	for i := 1; i < keys.Len(); i++ {
		if slots.Of(keys.At(i)) != slots.Of(keys.At(0)) {
			return true
		}
	}
	return false
}

// inOnePartition reports whether all declared keys of a request are in the same partition.
func (c *Conn) inOnePartition(r *request.Request) bool {
	if r.Clustered {
		return true
	}
	first := -1
	for key := range r.Keys() {
		p := c.plan.slots.Of(key)
		if first >= 0 && p != first {
			return false
		}
		first = p
	}
	return true
}

func isPublish(spec *command.Spec) bool {
	return spec.Kind == command.KindServer && (spec.Name == "publish" || spec.Name == "spublish")
}

// Limits of the pending requests of one connection.
const (
	maxReadBytes = 1 << 20 // of the copies of waiting reads
	// A connection may have maxScripts, and fewer if their arguments or their recent replies would
	// exceed maxScriptBytes.
	maxScripts     = 256
	maxScriptBytes = 4 << 20
)

// mayFollow reports whether the planned request may start while earlier ordered ones are pending.
// Writes may follow writes, reads may follow reads, and scripts may follow scripts in the same lane.
// So each request sees the effects of all earlier requests, and of no later one.
func (c *Conn) mayFollow(r *request.Request) bool {
	if c.plan.strategy != c.pendingStrategy {
		return false
	}
	switch c.plan.strategy {
	case strategyDirect:
		return true
	case strategyRead:
		return !c.Full()
	case strategyScript:
		sameLane := !r.Clustered || c.plan.home != nil && c.lastJob != nil && c.plan.home == c.lastJob.home
		return sameLane && c.pending < c.scripts.Size(maxScripts, maxScriptBytes)
	}
	return false
}

// Full implements request.Backend.
func (c *Conn) Full() bool { return c.readBytes >= maxReadBytes }

// Slots implements request.Backend.
func (c *Conn) Slots() *ring.Table { return c.engine.slots.Load() }

// Trim implements request.Backend.
func (c *Conn) Trim() {
	c.reader.call = nil
	c.immediate = write{}
}

// Interrupt implements request.Backend.
func (c *Conn) Interrupt() { c.awaits.interrupt() }

// Close implements request.Backend.
func (c *Conn) Close() {
	c.awaits.leaveAll()
	if c.hadJobs {
		c.engine.lanes.dropJobs(c)
	}
}
