package cluster

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/learn/07-ring/placement"
)

const (
	// Each partition has its own leader, which lets the nodes share the work. A partition number
	// must fit in one byte; see Node.receive.
	partitions = 4
	// Two of three replicas form a majority. The group therefore tolerates one failure, and any two
	// majorities have a replica in common.
	replicas = 3
)

// Layout is the configuration that all nodes and clients of a cluster must agree on. It is derived
// entirely from the list of nodes.
type Layout struct {
	Placement *placement.Map

	name          string // the sorted addresses
	peerAddresses map[ring.NodeID]string
}

// NewLayout returns the layout for three or more nodes. Each node is identified by its client
// address, such as "127.0.0.1:7101". It listens for other nodes on the next port, which would be 7102.
func NewLayout(nodes []string) (*Layout, error) {
	m, err := placement.New(nodes, partitions, replicas)
	if err != nil {
		return nil, err
	}
	l := &Layout{
		Placement:     m,
		name:          strings.Join(slices.Sorted(slices.Values(nodes)), ","),
		peerAddresses: map[ring.NodeID]string{},
	}
	for _, node := range nodes {
		address, err := netip.ParseAddrPort(node)
		if err != nil {
			return nil, fmt.Errorf("node %q needs an IP address and a port: %w", node, err)
		}
		next := netip.AddrPortFrom(address.Addr(), address.Port()+1).String()
		if slices.Contains(nodes, next) {
			return nil, fmt.Errorf("node %s also needs the next port, so %s cannot be a node", node, next)
		}
		l.peerAddresses[idOf(node)] = next
	}
	return l, nil
}

// peerAddress returns the address at which a node listens for the other nodes.
func (l *Layout) peerAddress(id ring.NodeID) (address string, ok bool) {
	address, ok = l.peerAddresses[id]
	return address, ok
}

// idOf converts a name to the 16-byte ID that VegaDB's packages use to identify nodes and clusters.
func idOf(name string) ring.NodeID {
	sum := sha256.Sum256([]byte(name))
	return ring.NodeID(sum[:16])
}
