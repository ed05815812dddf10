package transport

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file determines the range of peer protocol versions that a node offers in a handshake. Two
// nodes use the highest version that is in both of their ranges, which lets different releases
// communicate during a rolling upgrade.
//
// A build supports the versions from clusterversion.Oldest to clusterversion.Newest. Once every
// member supports a version, the cluster records it as the agreed version and may use it in its
// Raft logs. For example, a node that supports versions 3 and 4 talks to an older peer in version
// 3, but rejects that peer after the cluster has agreed on version 4.

// newest returns the highest protocol version that this node offers. Tests override it with
// Options.NewestVersion to simulate another release.
func (t *Transport) newest() uint8 { return cmp.Or(t.options.NewestVersion, clusterversion.Newest) }

// oldest returns the lowest protocol version that this node accepts. It is never below the
// cluster's agreed version, because a node that does not support that version could not read the
// entries in the Raft logs.
func (t *Transport) oldest() uint8 {
	if t.options.AgreedVersion != nil {
		return max(t.options.AgreedVersion(), clusterversion.Oldest)
	}
	return clusterversion.Oldest
}

// Version returns the highest protocol version that both this node and the given peer support,
// according to their most recent handshake. It returns 0 if there has been no handshake since this
// process started.
func (t *Transport) Version(node ring.NodeID) uint8 {
	p := t.knownPeer(node)
	if p == nil {
		return 0
	}
	return uint8(p.version.Load())
}
