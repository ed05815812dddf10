package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// RaiseVersion returns the command that stores a higher version of the peer protocol, if all members
// support one; otherwise nil. The version of a member that this node has not heard from since its start
// is unknown. The result is at least clusterversion.Oldest, because this node already uses that version.
func (n *Network) RaiseVersion(view *meta.State) meta.Op {
	all := n.NewestVersion
	for i := range view.Members {
		if m := &view.Members[i]; m.ID != n.self.ID && m.State != meta.Removed {
			all = min(all, max(n.Version(m.ID), clusterversion.Oldest))
		}
	}
	if all <= metagroup.AgreedVersion(view) {
		return nil
	}
	return &meta.SetSetting{Key: metagroup.SettingAgreedVersion, Value: strconv.Itoa(int(all))}
}

// Supports reports whether a member is known to support a cluster version. If not, the member cannot
// take part in a mechanism of that version, and the caller must conclude nothing from its silence.
func (n *Network) Supports(node ring.NodeID, v clusterversion.Version) bool {
	if node == n.self.ID {
		return v <= n.NewestVersion
	}
	return v <= n.meta.Version.Current() || v <= n.Version(node)
}

// nodesBehind implements clusterversion.Gate.Behind.
func (n *Network) nodesBehind(needed clusterversion.Version) (names []string) {
	view := n.meta.View()
	if view == nil {
		return nil
	}
	for _, m := range view.Members {
		// In a large cluster, most nodes never connect to each other.
		sameBuild := n.Version(m.ID) == 0 && m.Version == n.self.Version && m.Up()
		if m.State != meta.Removed && !n.Supports(m.ID, needed) && !sameBuild {
			names = append(names, view.NameOf(&m))
		}
	}
	slices.Sort(names)
	return names
}

// ErrUnsupported means that a call was not sent, because the peer may be too old for it.
var ErrUnsupported = errors.New("the node is not known to support this call")

// CallJSON is CallNode for a call whose request and reply are JSON.
func (n *Network) CallJSON(ctx context.Context, to ring.NodeID, kind uint8, request, reply any) error {
	body, err := json.Marshal(request)
	if err == nil {
		body, err = n.CallNode(ctx, to, kind, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, reply)
}

// CallNode is transport.Transport.CallNode, but returns ErrUnsupported for a call that is too new. A call to this
// node goes directly to its handler.
func (n *Network) CallNode(ctx context.Context, to ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	if to == n.self.ID {
		return n.calls[kind](ctx, body)
	}
	if !n.Supports(to, newerCalls[kind]) {
		return nil, fmt.Errorf("call %d to node %s: %w", kind, n.meta.NameOf(to), ErrUnsupported)
	}
	return n.Transport.CallNode(ctx, to, kind, body)
}

// Send is transport.Transport.Send, but returns false for a frame that is too new for the peer.
func (n *Network) Send(to ring.NodeID, frame []byte) bool {
	return n.Supports(to, newerFrames[frame[0]]) && n.Transport.Send(to, frame)
}

// SendUrgent is Send for transport.Transport.SendUrgent.
func (n *Network) SendUrgent(to ring.NodeID, frame []byte) bool {
	return n.Supports(to, newerFrames[frame[0]]) && n.Transport.SendUrgent(to, frame)
}
