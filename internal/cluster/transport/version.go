package transport

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// newest returns the highest version that this node offers.
func (t *Transport) newest() uint8 { return cmp.Or(t.options.NewestVersion, clusterversion.Newest) }

// oldest returns the lowest version that this node accepts. A node that does not support the agreed version
// could not read the entries in the groups' logs.
func (t *Transport) oldest() uint8 {
	if t.options.AgreedVersion != nil {
		return max(t.options.AgreedVersion(), clusterversion.Oldest)
	}
	return clusterversion.Oldest
}

// Version returns the highest version that this node and a peer both support, according to their last
// handshake; 0: no handshake since the start of this process.
func (t *Transport) Version(node ring.NodeID) uint8 {
	p := t.knownPeer(node)
	if p == nil {
		return 0
	}
	return uint8(p.version.Load())
}
