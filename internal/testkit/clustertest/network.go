//go:build unix

package clustertest

import (
	"errors"
)

// NetworkKind is the kind of connections between the nodes of a cluster.
type NetworkKind int

const (
	Direct     NetworkKind = iota // direct connections
	Proxied                       // a proxy in front of each node's peer port
	Namespaces                    // a network namespace for each node
)

// Network is the network between the nodes. from and to are node numbers. A fault lasts until it is ended
// explicitly. The methods are safe for concurrent use. A Proxied network has more faults: see Cluster.Link.
type Network interface {
	// Block stops all data from one node to another. The receiver gets no error: connections stay open.
	Block(from, to int) error
	// Unblock ends Block.
	Unblock(from, to int) error

	prepare(n int) error               // called before a node's first start
	host(n int) string                 // IP address of the node
	enter(n *Node) []string            // command prefix that runs a command in the node's network
	advertise(n *Node) (string, error) // address at which the peers reach the node
	close()
}

// errNoFaults means that the nodes connect directly, so that the network has no faults.
var errNoFaults = errors.New("this kind of network has no such fault")

// newNetwork creates the network. The cluster closes it.
func newNetwork(kind NetworkKind) (Network, error) {
	switch kind {
	case Proxied:
		return newMesh(), nil
	case Namespaces:
		return newNamespaces()
	}
	return direct{}, nil
}

// direct is a Network without faults.
type direct struct{}

func (direct) Block(int, int) error              { return errNoFaults }
func (direct) Unblock(int, int) error            { return nil }
func (direct) prepare(int) error                 { return nil }
func (direct) host(int) string                   { return "127.0.0.1" }
func (direct) enter(*Node) []string              { return nil }
func (direct) advertise(n *Node) (string, error) { return n.Peer, nil }
func (direct) close()                            {}
