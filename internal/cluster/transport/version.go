package transport

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Versions of the peer protocol that this build supports. If you change what nodes send to each other,
// raise NewestVersion. The package comment has the rules and the list under "Versions".
const (
	OldestVersion = 1
	NewestVersion = 1
)

// newest returns the highest version that this node offers.
func (t *Transport) newest() uint8 { return cmp.Or(t.options.NewestVersion, NewestVersion) }

// oldest returns the lowest version that this node accepts. A node that does not support the agreed version
// could not read the entries in the groups' logs.
func (t *Transport) oldest() uint8 {
	if t.options.AgreedVersion != nil {
		return max(t.options.AgreedVersion(), OldestVersion)
	}
	return OldestVersion
}

// Version returns the highest version that this node and a peer both support, according to their last
// handshake; 0: no handshake since the start of this process.
func (t *Transport) Version(node ring.NodeID) uint8 {
	t.mu.RLock()
	p := t.peers[node]
	t.mu.RUnlock()
	if p == nil {
		return 0
	}
	return uint8(p.version.Load())
}
