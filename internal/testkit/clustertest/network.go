//go:build unix

package clustertest

import (
	"errors"
)

// A NetworkKind selects how the nodes of a cluster are connected.
type NetworkKind int

const (
	Direct     NetworkKind = iota // direct connections
	Proxied                       // a proxy in front of each node's peer port
	Namespaces                    // a network namespace for each node
)

// A Network connects the nodes of a cluster and injects faults between them. The from and to
// arguments are node numbers, and a fault lasts until it is explicitly undone. The methods are safe
// for concurrent use. For the additional faults of a Proxied network, see Cluster.Link.
type Network interface {
	// Block stops all traffic from one node to another. Connections stay open, and the receiver
	// does not see an error.
	Block(from, to int) error
	// Unblock undoes Block.
	Unblock(from, to int) error

	prepare(n int) error               // called before the node is first started
	host(n int) string                 // IP address of the node
	enter(n *Node) []string            // command prefix that runs a command in the node's network
	advertise(n *Node) (string, error) // address at which the peers reach the node
	close()
}

// errNoFaults is returned for an attempt to inject a fault into a Direct network.
var errNoFaults = errors.New("a Direct network does not support faults")

// newNetwork creates a network of the given kind. The cluster is responsible for closing it.
func newNetwork(kind NetworkKind) (Network, error) {
	switch kind {
	case Proxied:
		return newMesh(), nil
	case Namespaces:
		return newNamespaces()
	}
	return direct{}, nil
}

// direct implements the Direct network, in which the nodes connect to each other over loopback and
// faults cannot be injected. The other networks embed it for its default methods.
type direct struct{}

func (direct) Block(int, int) error              { return errNoFaults }
func (direct) Unblock(int, int) error            { return nil }
func (direct) prepare(int) error                 { return nil }
func (direct) host(int) string                   { return "127.0.0.1" }
func (direct) enter(*Node) []string              { return nil }
func (direct) advertise(n *Node) (string, error) { return n.Peer, nil }
func (direct) close()                            {}
