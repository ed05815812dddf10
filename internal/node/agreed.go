package node

import (
	"cmp"
	"context"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
)

// settingAgreed is the highest protocol version that all members support, as stored in the meta group. Only
// its leader changes it, and it only increases.
const settingAgreed = "peer-protocol"

// agreedVersion returns the highest protocol version that all members support. Features of newer versions
// must not be sent to peers or proposed to a group.
func (m *metaReplica) agreedVersion() uint8 { return agreedVersion(m.view.Load()) }

func agreedVersion(view *meta.State) uint8 {
	if view == nil {
		return transport.OldestVersion
	}
	v, _ := strconv.ParseUint(view.Setting(settingAgreed), 10, 8) // error: not set yet
	return max(uint8(v), transport.OldestVersion)
}

// raiseVersion returns the command that stores a higher version, if all members support one; otherwise nil.
// The version of a member that this node has not heard from since its start is unknown.
func (c *cluster) raiseVersion(view *meta.State) meta.Op {
	all := c.newestVersion()
	for i := range view.Members {
		if m := &view.Members[i]; m.ID != c.self && m.State != meta.Removed && !mutant.On(mutant.EarlyVersion) {
			all = min(all, c.transport.Version(m.ID))
		}
	}
	if all <= agreedVersion(view) {
		return nil
	}
	return &meta.SetSetting{Key: settingAgreed, Value: strconv.Itoa(int(all))}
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
	_, err := c.meta.propose(ctx, op)
	return err
}

// newestVersion returns the highest protocol version of this node.
func (c *cluster) newestVersion() uint8 { return cmp.Or(c.o.NewestVersion, transport.NewestVersion) }
