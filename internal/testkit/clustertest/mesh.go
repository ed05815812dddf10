//go:build unix

package clustertest

import (
	"context"
	"encoding/hex"
	"io"
	"net"
	"sync"
	"time"
)

// mesh implements the Proxied network. It puts a proxy in front of each node's peer port, and the
// node advertises the proxy's address instead of its own. The proxy identifies the calling node
// from the first bytes of each connection, and forwards the connection over the Link that holds the
// faults for that pair of nodes.
type mesh struct {
	direct // the nodes themselves listen on loopback

	mu    sync.Mutex
	nodes map[int]*Node    // guarded by mu
	links map[[2]int]*Link // keyed by caller and destination; guarded by mu

	ctx     context.Context // canceling it closes all sockets
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newMesh() *mesh {
	m := &mesh{nodes: map[int]*Node{}, links: map[[2]int]*Link{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// advertise starts the proxy for a node and returns the proxy's address.
func (m *mesh) advertise(n *Node) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nodes[n.Number] = n
	context.AfterFunc(m.ctx, func() { l.Close() })
	m.running.Go(func() { m.accept(l, n) })
	return l.Addr().String(), nil
}

// accept serves the connections to the proxy of node to until l is closed.
func (m *mesh) accept(l net.Listener, to *Node) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return // the listener was closed
		}
		m.running.Go(func() { m.serve(conn, to) })
	}
}

// The first message on a peer connection is the hello. It starts with "VNODE" and three more bytes,
// followed by the IDs of the cluster, the caller and the destination, which are 16 bytes each. See
// package transport.
const (
	helloMagic        = "VNODE"
	helloCallerOffset = 24 // offset of the caller's ID
	helloPeek         = 40 // offset just past the caller's ID
)

// helloTimeout limits how long the proxy waits for the hello.
const helloTimeout = 10 * time.Second

// serve identifies the caller from its hello and then forwards the connection to the destination
// node.
func (m *mesh) serve(caller net.Conn, to *Node) {
	defer caller.Close()
	defer context.AfterFunc(m.ctx, func() { caller.Close() })()
	hello := make([]byte, helloPeek)
	caller.SetReadDeadline(time.Now().Add(helloTimeout))
	if _, err := io.ReadFull(caller, hello); err != nil {
		return
	}
	caller.SetReadDeadline(time.Time{})
	// An unidentified caller uses the link from node 0. No node has that number, so faults between
	// nodes do not affect it.
	m.link(m.callerOf(hello), to.Number).connect(m.ctx, caller, to.Peer, hello)
}

// callerOf returns the number of the node that sent the hello, or 0 if the node is unknown or the
// connection uses TLS.
func (m *mesh) callerOf(hello []byte) int {
	if string(hello[:len(helloMagic)]) != helloMagic {
		return 0
	}
	id := hex.EncodeToString(hello[helloCallerOffset:helloPeek])
	m.mu.Lock()
	defer m.mu.Unlock()
	for number, node := range m.nodes {
		if nodeID, err := node.ID(); err == nil && nodeID == id {
			return number
		}
	}
	return 0
}

// link returns the link between two node numbers, creating it on first use.
func (m *mesh) link(from, to int) *Link {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.links[[2]int{from, to}]
	if l == nil {
		l = new(Link)
		m.links[[2]int{from, to}] = l
	}
	return l
}

// Link returns the link from one node to another. It panics unless the network is Proxied.
func (c *Cluster) Link(from, to *Node) *Link { return c.Network.(*mesh).link(from.Number, to.Number) }

func (m *mesh) Block(from, to int) error {
	m.link(from, to).blocked.Store(true)
	return nil
}

func (m *mesh) Unblock(from, to int) error {
	m.link(from, to).blocked.Store(false)
	return nil
}

func (m *mesh) close() {
	m.cancel()
	m.running.Wait()
}
