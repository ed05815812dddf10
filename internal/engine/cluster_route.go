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

// locateAnywhere finds the partitions of a request in a cluster, and sets its scope. A request with keys in
// several partitions runs here if it only reads, or if this node is the coordinator.
func (c *clusterConn) locateAnywhere(r *request.Request) error {
	e := c.engine
	forCoordinator := r.ForCoordinator && isJob(r)
	if !forCoordinator {
		err := c.locate(r)
		switch {
		case err != request.ErrOnePartition:
			return err
		case isJob(r):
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
	if r.OnlyReads() {
		c.plan.Scope = optimistic.TwoStep // the job becomes Coordinated if it needs a reservation
	}
	return e.Leadership.Leader(e.Partitions[0])
}

// isJob reports whether a workspace can execute a request.
func isJob(r *request.Request) bool {
	if r.Form != request.Single {
		return r.Form == request.Transaction || r.Form == request.AllOrNothing || r.Form == request.Queued
	}
	spec := r.Commands[0].Spec
	usesKeys := spec.Role == command.RoleOnData && spec.Keyed()
	usesData := usesKeys || spec.Has(command.UsesDefinitions) || spec.Tag == command.TagMigrate || r.IsReplay()
	return usesData && !r.Awaits && !r.IsWatch()
}

// locate finds the one partition of a request in a cluster, and checks that this node leads it. It does not check
// that for a plain read, because a follower may answer at a weak level. The read barrier decides that later.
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
	if c.plan.Partition == nil && r.AsksForJob { // a job without keys has joined a stream of partition 0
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
		return request.ErrOnePartition // a follower runs a read with patterns as a TwoStep job
	}
	if err := leadership.Leader(p); err != partition.ErrTransferring {
		return err
	}
	// During a leader transfer, the write waits for the next leader. It is not refused, because clients of Redis
	// Cluster do not repeat every refused write.
	return nil
}

func (c *clusterConn) locateCommand(r *request.Request, cmd *request.Command) error {
	spec := cmd.Spec
	slots := c.plan.Slots
	keys := cmd.KeyList()
	switch {
	case keys.Len() > 0:
	case cmd.DeletesDocuments():
		return request.ErrOnePartition
	case spec.Has(command.UsesDefinitions):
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

// addKey records the partition of a key in the plan. It returns false if the plan has another partition already.
func (c *clusterConn) addKey(key []byte) bool {
	p := c.engine.Partitions[c.plan.Slots.Of(key)]
	if c.plan.Partition == nil {
		c.plan.Partition = p
		c.plan.Slot = ring.Slot(key)
	}
	return p == c.plan.Partition
}
