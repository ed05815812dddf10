package members

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
)

// RaiseVersion returns the command that raises the cluster version, or nil if it must stay.
//
// Some of the nodes that found a cluster together may run an older release. They could not join
// after a raise, so the version stays for a while if the cluster has fewer members than --join lists.
func (m *Member) RaiseVersion() meta.Op {
	if !m.Meta.Current() {
		return nil // the log may admit an older member that the view does not have yet
	}
	view := m.Meta.View()
	justStarted := m.Peers.NowMs()-m.startedMs < joinTimeout.Milliseconds()
	if justStarted && len(view.Members) < len(m.Seeds) {
		return nil
	}
	return m.Network.RaiseVersion(view)
}

// RaiseVersionIfAlone raises the cluster version if this node is the only member. A node calls it
// before it is ready, so that its first request already runs at the new version. After an error,
// the controller raises the version later.
func (m *Member) RaiseVersionIfAlone(ctx context.Context) error {
	view := m.Meta.View()
	if len(view.Members) > 1 || m.Network.RaiseVersion(view) == nil {
		return nil
	}
	if err := m.checkAppended(); err != nil { // the proposal would only time out
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if !m.Meta.Sync(ctx, helloTimeout) {
		return errors.New("the meta group has not elected its leader in time")
	}
	op := m.RaiseVersion()
	if op == nil {
		return nil
	}
	_, err := m.Meta.Propose(ctx, op)
	return err
}
