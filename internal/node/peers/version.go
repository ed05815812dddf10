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

// This file lets nodes of different releases work together during a rolling upgrade. The cluster
// version, which is the version of the peer protocol that all members have agreed on, is raised
// only when every member supports the new one. Until then, the methods here keep newer kinds of
// messages from being sent to older nodes.

// RaiseVersion returns a command for the meta group, the Raft group that stores the member list and
// the cluster version. The command raises the cluster version to the highest version that all
// members in view support. RaiseVersion returns nil if the version cannot be raised. For example,
// with members that support versions 4, 4 and 3, the cluster stays at 3 until the last member is
// upgraded.
//
// A member that this node has not heard from since startup has an unknown version. It is assumed to
// support clusterversion.Oldest, because this node already uses that version with it.
func (n *Network) RaiseVersion(view *meta.State) meta.Op {
	common := n.NewestVersion
	for i := range view.Members {
		if m := &view.Members[i]; m.ID != n.self.ID && m.State != meta.Removed {
			common = min(common, max(n.Version(m.ID), clusterversion.Oldest))
		}
	}
	if common <= metagroup.AgreedVersion(view) {
		return nil
	}
	return &meta.SetSetting{Key: metagroup.SettingAgreedVersion, Value: strconv.Itoa(int(common))}
}

// Supports reports whether a member is known to support cluster version v. If it is not, the member
// cannot take part in features of that version, and the caller must not draw conclusions from its
// silence.
func (n *Network) Supports(node ring.NodeID, v clusterversion.Version) bool {
	if node == n.self.ID {
		return v <= n.NewestVersion
	}
	return v <= n.meta.Version.Current() || v <= n.Version(node)
}

// nodesBehind returns the sorted names of the members that are not known to support the needed
// version. It implements clusterversion.Gate.Behind.
func (n *Network) nodesBehind(needed clusterversion.Version) (names []string) {
	view := n.meta.View()
	if view == nil {
		return nil
	}
	for _, m := range view.Members {
		// In a large cluster, most nodes never connect to each other and so never learn each
		// other's protocol version. Assume that a live member running the same build supports the
		// same versions.
		sameBuild := n.Version(m.ID) == 0 && m.Version == n.self.Version && m.Up()
		if m.State != meta.Removed && !n.Supports(m.ID, needed) && !sameBuild {
			names = append(names, view.NameOf(&m))
		}
	}
	slices.Sort(names)
	return names
}

// ErrUnsupported indicates that a call was not sent because the peer may be too old to support it.
var ErrUnsupported = errors.New("the node is not known to support this call")

// CallJSON is like CallNode, but encodes the request and decodes the reply as JSON.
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

// CallNode is like transport.Transport.CallNode, but returns ErrUnsupported if the call is too new
// for the peer. A call to this node invokes the handler directly.
func (n *Network) CallNode(ctx context.Context, to ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	if to == n.self.ID {
		return n.calls[kind](ctx, body)
	}
	// For a kind that is not listed in newerCalls, the version is 0, which every peer supports.
	if !n.Supports(to, newerCalls[kind]) {
		return nil, fmt.Errorf("call %d to node %s: %w", kind, n.meta.NameOf(to), ErrUnsupported)
	}
	return n.Transport.CallNode(ctx, to, kind, body)
}

// Send sends a frame, a one-way message whose first byte is its kind. It is like
// transport.Transport.Send, but returns false if that kind is too new for the peer.
func (n *Network) Send(to ring.NodeID, frame []byte) bool {
	return n.Supports(to, newerFrames[frame[0]]) && n.Transport.Send(to, frame)
}

// SendUrgent is like Send, but uses transport.Transport.SendUrgent.
func (n *Network) SendUrgent(to ring.NodeID, frame []byte) bool {
	return n.Supports(to, newerFrames[frame[0]]) && n.Transport.SendUrgent(to, frame)
}
