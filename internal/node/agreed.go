package node

import (
	"context"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Versions of the peer protocol with messages that older nodes cannot read. A node sends these
// messages only after [metaReplica.agreedVersion] has reached their version.
const (
	versionLimits  = 10 // package command, AppendLimits
	versionReplies = 10 // package command, KeepReplies
	versionOrigin  = 10 // package server, VEGA AS ADMIN
	versionReads   = 11 // package engine: reads of strings, such as GET, as calls in an entry
	versionAfter   = 12 // package command, Session.After
	versionRules   = 13 // package auth: users with ACL rules, and VEGA AS RULES
	versionAcross  = 13 // package engine: requests across partitions
	versionGrowth  = 14 // up to ring.MaxPartitions partitions, and splits that copy first
	versionFlushed = 15 // package command, AppendFlushed
	versionStandby = 15 // meta.SettingStandby
)

// settingAgreed is the highest protocol version that all members support, as stored in the meta group. Only
// its leader changes it, and it only increases.
const settingAgreed = meta.SettingProtocol

// agreedVersion returns the highest protocol version that all members support. Features of newer versions
// must not be sent to peers or proposed to a group.
func (m *metaReplica) agreedVersion() uint8 { return agreedVersion(m.view.Load()) }

// MayLimit reports whether entries may contain limits (command.AppendLimits), because all nodes know them.
func (n *Node) MayLimit() bool { return !n.clustered.Load() || n.meta.agreedVersion() >= versionLimits }

// KeepsReplies reports whether sessions store replies of any size (command.KeepReplies), because all nodes can.
func (n *Node) KeepsReplies() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionReplies
}

// MayLogReads reports whether all nodes can execute every read as a call in an entry (command.AppendCall).
func (n *Node) MayLogReads() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionReads
}

// MayNamePredecessors reports whether all nodes check command.Session.After.
func (n *Node) MayNamePredecessors() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionAfter
}

// MayCoordinate reports whether all nodes can take part in a request across partitions.
func (n *Node) MayCoordinate() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionAcross
}

// MayMarkFlushes reports whether all nodes know command.AppendFlushed.
func (n *Node) MayMarkFlushes() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionFlushed
}

// MayNameClients reports whether all nodes accept the name and address of an administrator in VEGA AS.
func (n *Node) MayNameClients() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionOrigin
}

// KnowsRules reports whether all nodes understand users with the rules of Redis's ACL.
func (n *Node) KnowsRules() bool {
	return !n.clustered.Load() || n.meta.agreedVersion() >= versionRules
}

// errOldNodes refuses a write with a command or a type that some nodes do not know.
var errOldNodes = &wire.Error{
	Status: wire.Unsupported,
	Text:   "this command has to wait until all nodes of the cluster are upgraded",
}

// peersKnow returns an error unless all nodes can apply an entry. The caller has called lockWrites.
func (r *raftRequests) peersKnow(p *Partition, entry []byte) error {
	view := r.meta.view.Load()
	if view != nil && view == p.upgradedView {
		return nil // nearly always
	}
	agreed := agreedVersion(view)
	if agreed >= transport.NewestVersion {
		p.upgradedView = view
		return nil
	}
	needed, err := p.commands.PeerVersion(entry)
	if err == nil && needed > int(agreed) {
		return errOldNodes
	}
	return err
}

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
	op := c.raiseVersion(view)
	if op == nil {
		return nil
	}
	if err := c.checkAppended(); err != nil { // the proposal would only time out
		return err
	}
	_, err := c.meta.propose(ctx, op)
	return err
}

// newestVersion returns the highest protocol version of this node.
func (c *cluster) newestVersion() uint8 {
	if c.o.NewestVersion != 0 {
		return c.o.NewestVersion
	}
	return transport.NewestVersion
}
