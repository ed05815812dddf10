package members

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// This file keeps a member's addresses up to date in the meta state, the cluster configuration that
// the meta group replicates. Whenever a node's description differs from the stored one, for example
// after a restart, the node announces itself until the cluster has recorded the change. The
// description includes Boot, a number that identifies one run of the node's process.

// verdict is the outcome of a meta group command that was proposed on behalf of another node.
type verdict struct {
	OK       bool   `json:"ok"`
	Gone     bool   `json:"gone"`     // the node is no longer a member
	Conflict bool   `json:"conflict"` // a member with the same address is still up
	Text     string `json:"text"`
}

func verdictOf(r meta.Result) verdict {
	return verdict{
		OK:       r.Code == meta.OK,
		Gone:     r.Code == meta.RemovedNode || r.Code == meta.UnknownNode,
		Conflict: r.Code == meta.Conflict,
		Text:     r.Text,
	}
}

// handleAnnounce stores a member's current addresses in the meta state. If the member has restarted
// and this node is already connected to the new process, handleAnnounce first marks the previous
// process as down.
func (m *Member) handleAnnounce(ctx context.Context, d *meta.NodeInfo) (any, error) {
	stored := m.Meta.View().Member(d.ID)
	if stored != nil && stored.Up() && stored.Boot != d.Boot && m.Peers.Alive(d.ID, d.Boot) {
		if _, err := m.Meta.Propose(ctx, &meta.MarkDown{Node: stored.ID, Boot: stored.Boot}); err != nil {
			return nil, err
		}
	}
	result, err := m.Meta.Propose(ctx, &meta.UpdateMember{Node: *d})
	return verdictOf(result), err
}

// removedRetryRounds is the number of iterations of Run (one minute in total) that a removed node
// waits before it announces itself again.
const removedRetryRounds = 300

// conflictGraceMs is the period after startup during which a node expects to conflict with its own
// previous process, which the cluster may still consider up.
const conflictGraceMs = 5 * peers.SilentMs

// announce sends this node's current description d to the cluster. After an address change, the
// node may not know who the leader is, so successive attempts, numbered by round, alternate between
// proposing locally and calling each of the other members in turn. It returns true if there is no
// point in retrying soon, for example because this node is no longer a member.
func (m *Member) announce(ctx context.Context, d meta.NodeInfo, round int) (pause bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	view := m.Meta.View()
	others := slices.DeleteFunc(slices.Clone(view.Members), func(member meta.Member) bool { return member.ID == d.ID })
	var v verdict
	var err error
	// A halted meta group replica cannot accept proposals. Its state also never reflects a
	// successful announcement, so the caller has to pause after one.
	// Group 0 is the meta group.
	halted := m.Dir.IsHalted(0)
	if len(others) == 0 || (round%2 == 0 && !halted) {
		var result meta.Result
		result, err = m.Meta.Propose(ctx, &meta.UpdateMember{Node: d})
		v = verdictOf(result)
	} else {
		// Normally only every second round gets here, so round/2 advances by one member per call.
		err = m.Network.CallJSON(ctx, others[round/2%len(others)].ID, peers.CallAnnounce, d, &v)
	}
	switch {
	case err != nil:
		m.Logger.Debug("cannot announce this node yet", "err", err)
	case v.Gone:
		m.removed.Store(true)
		m.Logger.Error("this node is no longer a member of its cluster: stop it; it can come back with a "+
			"new data directory and --join", "said", v.Text)
	case !v.OK && m.Peers.NowMs()-m.startedMs < conflictGraceMs:
		m.Logger.Debug("the cluster has not accepted this node's addresses yet", "said", v.Text)
	case !v.OK && m.announceErrors.Allow(time.Minute):
		m.Logger.Error("the cluster rejected this node's announcement of its addresses", "said", v.Text)
	}
	rejected, isRejection := errors.AsType[*transport.RejectedError](err)
	removed := v.Gone || (isRejection && rejected.Code == transport.NotAdmitted)
	return removed || (v.OK && halted)
}
