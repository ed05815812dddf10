package members

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
)

// RaiseVersion returns the command that raises the cluster version, or nil if it must stay.
//
// Some of the nodes that found a cluster together may run an older release. They could not join
// after a raise, so the version stays for a while if the cluster has fewer members than --join lists.
func (m *Member) RaiseVersion(view *meta.State) meta.Op {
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
	op := m.RaiseVersion(view)
	if op == nil || len(view.Members) > 1 {
		return nil
	}
	if err := m.checkAppended(); err != nil { // the proposal would only time out
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	_, err := m.Meta.Propose(ctx, op)
	return err
}
