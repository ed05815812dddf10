package members

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
)

// RaiseVersion returns the command that raises the cluster version, or nil if the version cannot be
// raised now. The caller proposes it to the meta group. The cluster version determines which
// formats and features the nodes may use, and can be raised only once every member supports the new
// one.
//
// When several nodes create a cluster together, some of them may run an older release and would be
// unable to join once the version is raised. For the first minute after startup (joinTimeout), the
// version is therefore left unchanged if the cluster has fewer members than --join lists addresses
// (m.Seeds).
func (m *Member) RaiseVersion() meta.Op {
	if !m.Meta.Current() {
		// This node has not caught up with the meta group since it started. An entry that is not
		// applied yet may admit a member with an older version.
		return nil
	}
	view := m.Meta.View()
	justStarted := m.Peers.NowMs()-m.startedMs < joinTimeout.Milliseconds()
	if justStarted && len(view.Members) < len(m.Seeds) {
		return nil
	}
	return m.Network.RaiseVersion(view)
}

// RaiseVersionIfAlone raises the cluster version if this node is the only member. The node calls it
// before it becomes ready, so that even the first request runs at the new version. If it fails, the
// Controller, which periodically calls RaiseVersion on the meta group's leader, raises the version
// later.
func (m *Member) RaiseVersionIfAlone(ctx context.Context) error {
	view := m.Meta.View()
	if len(view.Members) > 1 || m.Network.RaiseVersion(view) == nil {
		return nil
	}
	// If the disk is full, the proposal would just time out.
	if err := m.checkLogSpace(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if !m.Meta.Sync(ctx, handshakeTimeout) {
		return errors.New("timed out waiting for the meta group to elect a leader")
	}
	op := m.RaiseVersion()
	if op == nil {
		return nil
	}
	_, err := m.Meta.Propose(ctx, op)
	return err
}
