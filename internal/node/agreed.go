package node

import (
	"cmp"
	"context"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// raiseVersion returns the command that stores a higher version, if all members support one; otherwise nil.
// The version of a member that this node has not heard from since its start is unknown.
func (c *cluster) raiseVersion(view *meta.State) meta.Op {
	all := c.newestVersion()
	for i := range view.Members {
		if m := &view.Members[i]; m.ID != c.self && m.State != meta.Removed && !mutant.On(mutant.EarlyVersion) {
			all = min(all, c.network.Version(m.ID))
		}
	}
	if all <= metagroup.AgreedVersion(view) {
		return nil
	}
	return &meta.SetSetting{Key: metagroup.SettingAgreedVersion, Value: strconv.Itoa(int(all))}
}

// recordOwnVersion stores this node's version as the agreed one, if the node is the only member. It
// runs before another node is admitted. The controller alone would be too late for a node that has
// just started: until it has heard from the new member, the cluster would refuse commands that the
// single node has executed a moment ago.
func (c *cluster) recordOwnVersion(ctx context.Context, view *meta.State) error {
	if len(view.Members) > 1 {
		return nil
	}
	if err := c.checkAppended(); err != nil { // this proposal, or that of the join, would only time out
		return err
	}
	op := c.raiseVersion(view)
	if op == nil {
		return nil
	}
	_, err := c.meta.Propose(ctx, op)
	return err
}

// newestVersion returns the highest protocol version of this node.
func (c *cluster) newestVersion() uint8 { return cmp.Or(c.o.NewestVersion, transport.NewestVersion) }
