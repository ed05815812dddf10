package engine

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/engine/optimistic"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file routes a request in a cluster: it finds the partitions that hold the request's keys,
// and decides whether this node may execute it. A partition is a range of hash slots with its own
// Raft group. A request that spans partitions must run as a job, which executes on copies of the
// keys and then verifies that they have not changed. For example, if a and b are in different
// partitions:
//
//	SET a 1      runs on the leader of a's partition
//	GET a        may run on any replica, if its consistency level allows
//	MGET a b     runs on any node, as a job that copies the keys and then confirms them
//	RENAME a b   runs on the coordinator, as a job that ends with two-phase commit

// route determines which partitions a request uses, and records in c.plan how it must be executed.
// It returns an error if the request belongs on another node.
//
// If a request that spans partitions only reads, it can run on any node (optimistic.TwoStep).
// Otherwise, it must run on the coordinator, which is the leader of partition 0
// (optimistic.Coordinated).
func (c *clusterConn) route(r *request.Request) error {
	e := c.engine
	forCoordinator := r.ForCoordinator && canRunAsJob(r)
	if !forCoordinator {
		err := c.locate(r)
		switch {
		case err != request.ErrOnePartition:
			return err
		// The request does not fit in one partition. If it can run as a job, it is routed below.
		case canRunAsJob(r):
		case !r.Native:
			return request.ErrCrossSlot
		default:
			return err
		}
	}
	// The request spans partitions or was sent to the coordinator, so discard any partition that
	// locate found.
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
	if r.OnlyReads() {
		// The job switches to Coordinated if it later has to reserve its keys to avoid conflicts.
		c.plan.Scope = optimistic.TwoStep
	}
	return e.Leadership.Leader(e.Partitions[0])
}

// canRunAsJob reports whether r can be executed as a job. Transactions always can. A single command
// can if it uses data, and is not a request to wait for a key, to peek at it or to watch it.
func canRunAsJob(r *request.Request) bool {
	if r.Form != request.Single {
		return r.Form == request.Transaction || r.Form == request.AllOrNothing || r.Form == request.Queued
	}
	spec := r.Commands[0].Spec
	usesKeys := spec.Role == command.RoleOnData && spec.Keyed()
	usesData := usesKeys || spec.Has(command.UsesDefinitions) || spec.Tag == command.TagMigrate || r.IsReplay()
	return usesData && !r.Awaits && !r.Peeks() && !r.IsWatch()
}

// locate finds the single partition that a request uses, including the watched keys in r.Checks,
// and checks that this node is its leader. It returns request.ErrOnePartition if the request cannot
// be executed within one partition.
//
// Ordinary reads skip the leadership check, because a follower may serve them at a weak consistency
// level. That decision is made later by the read barrier, which checks that the local replica is
// recent enough.
func (c *clusterConn) locate(r *request.Request) error {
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
	// A proxy may ask for a request to run as a job, to keep it in order with earlier scripts. If
	// such a request has no keys, it runs in partition 0.
	if c.plan.Partition == nil && r.AsksForJob {
		c.plan.Partition = c.engine.Partitions[0]
		c.plan.Slot = 0
	}
	if c.plan.Partition == nil {
		return nil
	}
	isRead := (r.Form == request.Single && r.Commands[0].Spec.Kind == command.KindRead) || r.DeclaresReads
	if isRead && !r.AtLeader && !slices.ContainsFunc(r.Commands, request.Command.HasPatterns) {
		return nil
	}
	p := c.plan.Partition
	leadership := c.engine.Leadership
	if isRead && leadership.HasReplica(p) && !leadership.Leads(p) && !r.AtLeader {
		// A follower runs a read with patterns (SORT BY) as a TwoStep job.
		return request.ErrOnePartition
	}
	if err := leadership.Leader(p); err != partition.ErrTransferring {
		return err
	}
	// During a leadership transfer, let the write wait for the new leader rather than rejecting it,
	// because Redis Cluster clients do not always retry a rejected write.
	return nil
}

// locateCommand adds the keys of one command to the plan. It returns request.ErrOnePartition if the
// command needs a second partition.
func (c *clusterConn) locateCommand(r *request.Request, cmd *request.Command) error {
	spec := cmd.Spec
	slots := c.plan.Slots
	keys := cmd.KeyList()
	switch {
	case keys.Len() > 0:
	// The remaining cases are commands without keys. An index's documents may be in any partition.
	case cmd.DeletesDocuments():
		return request.ErrOnePartition
	case spec.Has(command.UsesDefinitions):
		// A database's index definitions are stored under one internal key, which determines the
		// partition.
		c.addKey(database.IndexKey(r.Database))
		return nil
	default:
		if r.Form == request.Single || !spec.Has(command.AboutAllKeys) {
			return nil
		}
		_, err := request.ListedSlot(slots, spec, cmd.Args)
		return err
	}
	for key := range keys.All {
		if !c.addKey(key) {
			return request.ErrOnePartition
		}
	}
	return dataset.CheckPatterns(slots, cmd)
}

// addKey records the partition of key in the plan. It returns false if the plan already uses a
// different partition.
func (c *clusterConn) addKey(key []byte) bool {
	p := c.engine.Partitions[c.plan.Slots.Of(key)]
	if c.plan.Partition == nil {
		c.plan.Partition = p
		c.plan.Slot = ring.Slot(key)
	}
	return p == c.plan.Partition
}
