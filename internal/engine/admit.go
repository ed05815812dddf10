package engine

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/optimistic"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file has the refusals that need the request itself: its user, its arguments, its options and its keys. A
// limit of the node or of a partition belongs to admit in package partition, which every write passes. The checks
// of leader and memory here only anticipate that function, so that a hopeless request is not encoded. They also
// apply Redis's rule that a full memory refuses some commands but not others.

// The errors of this file are shared, so never change them.
var (
	errMemoryLimit = wire.NewError(wire.MemoryLimit,
		"the memory limit is reached; delete entries or raise memory-limit")
	// A proxy passes this text to its RESP client, which may look for the words of Redis.
	errCommandMemoryLimit = wire.NewError(wire.MemoryLimit, request.ErrOutOfMemory.Text)

	errNotDurable = wire.NewError(wire.Unsupported,
		"an in-memory node cannot provide the requested durability")
	errClusterDurability = wire.NewError(wire.Unsupported,
		"in a cluster, a write cannot request more durability than the fsync setting provides")
	errSequence = wire.NewError(wire.InvalidArgument,
		"the sequence numbers of a session start at 1 and must be above the acknowledged ones")
	errPredecessor = wire.NewError(wire.InvalidArgument,
		"only a COMMAND with keys and a session can have a predecessor, which must be an earlier write")
	errPredecessorMissing = wire.NewError(wire.Busy, command.PredecessorMissing)
	errSessionAhead       = wire.NewError(wire.SessionExpired,
		"the session's start time is in the future: use the time in the server's hello")
)

// Admit implements request.Backend.
func (c *Conn) Admit(r *request.Request) error {
	c.plan = plan{}
	c.plan.Slot, c.plan.Slots = request.NoSlot, c.engine.Slots.Load()
	if r.Form != request.Single && r.Form != request.Queued || r.Native || r.AtLeader || c.pending > 0 {
		return c.admit(r)
	}
	// SHORTCUT: the rest is admit for the most frequent case, a RESP command with one key. In a cluster, it must
	// be a read. It skips the search for the partitions and the choice of a strategy, and gets the same plan as
	// admit.
	cmd, e := &r.Commands[0], c.engine
	spec := cmd.Spec
	switch {
	case !spec.OneKey(), r.Clustered && (spec.Kind != command.KindRead || r.Form == request.Queued):
		return c.admit(r)
	case spec.Kind == command.KindRead:
		c.plan.strategy = strategyRead
		if r.Clustered {
			c.plan.Partition = e.Partitions[c.plan.Slots.Of(cmd.Args[1])]
		}
	case spec.Kind != command.KindWrite, spec.Flags&command.FlagDenyOOM != 0 && e.Limiter.Refuses():
		return c.admit(r)
	default:
		c.plan.strategy = strategyDirect
	}
	c.plan.oneKey = true
	return r.Check(spec, cmd.Args, e.MaxValueBytes())
}

func (c *Conn) admit(r *request.Request) error {
	e := c.engine
	if r.Native {
		if err := c.admitOptions(r); err != nil {
			return err
		}
	}
	maxValue := e.MaxValueBytes()
	grows := false
	for i := range r.Commands {
		cmd := &r.Commands[i]
		if err := r.Check(cmd.Spec, cmd.Args, maxValue); err != nil {
			return err
		}
		grows = grows || cmd.Spec.Flags&command.FlagDenyOOM != 0
	}
	if r.Clustered && len(r.Ops) == 0 {
		if err := c.locateAnywhere(r); err != nil {
			return dataset.ClientError(err, c.plan.Slot)
		}
	}
	// Only the leader's memory counts, so the check comes after a follower has redirected the request.
	if grows {
		if err := c.checkMemory(r); err != nil {
			return err
		}
	}
	if r.Form == request.Queued {
		return nil
	}
	c.plan.strategy = c.choose(r)
	if c.pending > 0 && r.Ordered() && !c.mayFollow(r) {
		return request.ErrNotYet
	}
	return nil
}

// admitDirect checks a write of the direct strategy against the present state of its keys. Execute calls it, because
// a front end repeats a request after request.Busy only if that comes from Execute.
func (c *Conn) admitDirect(r *request.Request) error {
	switch {
	case c.engine.Reserves(r):
		return request.ErrKeyReserved
	case r.Bundled && r.Native && c.readsLargeValues(r):
		return errLargeBundle
	}
	return nil
}

// checkMemory refuses a request that adds data while the memory is full.
func (c *Conn) checkMemory(r *request.Request) error {
	writer := c.engine.Set.Writer
	whole := r.Clustered && (r.Form == request.Transaction || r.Form == request.AllOrNothing)
	switch {
	case !whole && !c.engine.Limiter.Refuses():
		return nil // the node checks the memory of the followers when it gets the entry
	case whole && !writer.OverMemoryLimitIn(c.plan.Partition):
		return nil
	case !r.Native || r.Form == request.AllOrNothing:
		return request.ErrOutOfMemory
	case r.Form == request.Transaction:
		return request.Aborted(request.ErrOutOfMemory)
	}
	return errCommandMemoryLimit
}

// admitOptions checks the request.Options of a native request.
func (c *Conn) admitOptions(r *request.Request) error {
	e := c.engine
	if e.wantsSync(&r.Options) {
		switch {
		case !e.Set.Log.Persistent():
			return errNotDurable
		case r.Clustered:
			return errClusterDurability
		}
	}
	switch key := &r.Session; {
	case !r.Repeatable:
	case key.Seq == 0 || key.Acked >= key.Seq:
		return errSequence
	case key.CreatedAt() > r.Now+command.SessionLifetime.Milliseconds():
		return errSessionAhead // the partition would have to remember the session until then
	}
	if r.NamesPredecessor {
		return c.admitToStream(r)
	}
	return nil
}

// admitToStream checks that the predecessor of a native write was executed. In a cluster it checks only the form,
// because the predecessor is usually not committed yet. There the partition checks when it applies the write.
func (c *Conn) admitToStream(r *request.Request) error {
	e, key := c.engine, r.Session
	own, _ := r.Locate(c.plan.Slots)
	partition := int(r.PredecessorPartition)
	switch {
	case !r.Repeatable, own < 0, len(r.Ops) > 0, !r.DeclaresWrite:
		return errPredecessor
	case key.After >= key.Seq, key.Seq-key.Acked > command.MaxUnacked:
		return errPredecessor
	case partition >= c.plan.Slots.Len(): // the client knows a split that this node does not know yet
		return errPredecessorMissing
	case r.Clustered || key.After == 0:
		return nil
	}
	if result, isNew := e.Set.Writer.Outcome(e.Partitions[partition], key); !isNew && result.Status == wire.Busy {
		return errPredecessorMissing
	}
	return nil
}

// admitOp checks a native write. In a WRITEBATCH, its error fails only this op.
func (c *Conn) admitOp(r *request.Request, op *request.Op, p *partition.Partition) error {
	if !r.MayExecute(op) {
		return r.Deny(op)
	}
	if r.Clustered {
		if err := c.engine.Leadership.Leader(p); err != nil {
			return err
		}
	}
	grows := op.Code == wire.OpPut || op.Code == wire.OpIncrement
	if grows && c.engine.Limiter.Refuses() {
		return errMemoryLimit
	}
	return nil
}

// locateAnywhere finds the partitions of a request in a cluster, and sets its scope. A request with keys in
// several partitions runs here if it only reads, or if this node is the coordinator.
func (c *Conn) locateAnywhere(r *request.Request) error {
	e := c.engine
	forCoordinator := r.ForCoordinator && isJob(r, e.specs.migrate)
	if !forCoordinator {
		err := c.locate(r)
		switch {
		case err != request.ErrOnePartition:
			return err
		case isJob(r, e.specs.migrate):
		case !r.Native:
			return request.ErrCrossSlot
		default:
			return err
		}
	}
	c.plan.Partition = nil
	c.plan.Slot = request.NoSlot
	switch {
	case !forCoordinator && r.OnlyReads():
		c.plan.Scope = optimistic.TwoStep
		return nil
	case !forCoordinator && (!r.Native || !e.Leadership.Leads(e.Partitions[0])):
		return request.ErrNeedsCoordinator
	}
	c.plan.Scope = optimistic.Coordinated
	return e.Leadership.Leader(e.Partitions[0])
}

// isJob reports whether a workspace can execute a request.
func isJob(r *request.Request, migrate *command.Spec) bool {
	if r.Form != request.Single {
		return r.Form == request.Transaction || r.Form == request.AllOrNothing || r.Form == request.Queued
	}
	spec := r.Commands[0].Spec
	hasKeys := request.RoleInTransaction(spec) == request.OnData && spec.Keyed()
	return !r.Awaits && !isWatch(r) && (hasKeys || spec == migrate || r.IsReplay())
}

// locate finds the one partition of a request in a cluster, and checks that this node leads it. It does not check
// that for a plain read, because a follower may answer at a weak level. The read barrier decides that later.
func (c *Conn) locate(r *request.Request) error {
	for i := range r.Checks {
		if !c.addKey(r.Checks[i].Key) {
			return request.ErrOnePartition
		}
	}
	for i := range r.Commands {
		if err := c.locateCommand(r, &r.Commands[i]); err != nil {
			return err
		}
	}
	if c.plan.Partition == nil {
		return nil
	}
	isRead := r.Form == request.Single && r.Commands[0].Spec.Kind == command.KindRead || r.DeclaresReads
	if isRead && !r.AtLeader && !slices.ContainsFunc(r.Commands, request.Command.HasPatterns) {
		return nil
	}
	p, leadership := c.plan.Partition, c.engine.Leadership
	if isRead && leadership.HasReplica(p) && !leadership.Leads(p) && !r.AtLeader {
		return request.ErrOnePartition // a follower runs a read with patterns as a TwoStep job
	}
	if err := leadership.Leader(p); err != partition.ErrTransferring {
		return err
	}
	// During a leader transfer, the write waits for the next leader. It is not refused, because clients of Redis
	// Cluster do not repeat every refused write.
	return nil
}

func (c *Conn) locateCommand(r *request.Request, cmd *request.Command) error {
	spec, slots := cmd.Spec, c.plan.Slots
	keys := cmd.KeyList()
	if keys.Len() == 0 {
		if r.Form == request.Single || !request.AboutAllKeys(spec) {
			return nil
		}
		_, err := request.ListedSlot(slots, spec, cmd.Args)
		return err
	}
	for i := range keys.Len() {
		if !c.addKey(keys.At(i)) {
			return request.ErrOnePartition
		}
	}
	return dataset.CheckPatterns(slots, cmd)
}

// addKey records the partition of a key in the plan. It returns false if the plan has another partition already.
func (c *Conn) addKey(key []byte) bool {
	p := c.engine.Partitions[c.plan.Slots.Of(key)]
	if c.plan.Partition == nil {
		c.plan.Partition = p
		c.plan.Slot = ring.Slot(key)
	}
	return p == c.plan.Partition
}

// unknownPartition returns the error for a partition that this node does not know. In a cluster, a recent split
// may have created one of the next two partitions, so the client is told to try again. Higher numbers are
// invalid.
func (e *Engine) unknownPartition(number int, invalid error) error {
	if e.Node.Clustered() && number < min(len(e.Present())+2, len(e.Partitions)) {
		return partition.ErrNotHere
	}
	return invalid
}
