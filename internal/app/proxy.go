package app

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// Clients can send any request to any node, even if another node leads the partition (shard) that
// owns the key. This file sets up both sides of the resulting forwarding: the proxy through which a
// node sends such requests, and the handler that executes them on the other node.

// maxProxyRequests is the maximum number of forwarded client requests that can be waiting for other
// nodes.
const maxProxyRequests = 1 << 16

// newProxy creates the proxy through which this node forwards requests to other nodes. The proxy
// connects lazily, when the first request needs to be forwarded. version reports the highest
// cluster version that all nodes support, so that new features stay disabled during a rolling
// upgrade.
func (n *Node) newProxy(version *clusterversion.Gate) *proxy.Cluster {
	return proxy.New(proxy.Options{
		CurrentTimeout: func() time.Duration { return n.Settings().ProxyTimeout },
		MaxRequests:    maxProxyRequests, Logger: n.logger, Removal: n.removal,
		Version: version,
		Open: func(ctx context.Context) (proxy.Client, error) {
			// The proxy connects like any client. It starts from this node's own address and
			// discovers the other nodes from there.
			return proxy.Dial(ctx, nodeclient.Options{
				Addresses: []string{n.advertised()}, Name: "proxy", Connections: 1, Timeout: n.cfg.ProxyTimeout,
				MaxInFlight: 1 << 16, MaxInFlightBytes: 64 << 20, Dial: n.dialNode,
			})
		},
	})
}

// dialNode connects to the node whose client address is addr. Connections to other nodes go through
// the peer port, where the nodes have already authenticated each other, so no login is required. A
// connection to this node itself is an in-process pipe.
func (n *Node) dialNode(ctx context.Context, _, addr string) (net.Conn, error) {
	if addr != n.advertised() {
		if !n.users.Known() {
			// The other node trusts this one to check permissions, which it cannot do until the
			// users are loaded.
			return nil, auth.ErrLoading
		}
		return n.node.Network().DialMember(ctx, addr)
	}
	clientEnd, serverEnd := net.Pipe()
	n.server.ServeNode(serverEnd)
	return clientEnd, nil
}

// serveNode executes the requests that another node forwards over conn.
func (n *Node) serveNode(conn net.Conn) {
	// The peer port opens before the server is ready to execute requests.
	if !n.servesPeers.Load() {
		conn.Close()
		return
	}
	n.server.ServeNode(conn)
}

// startUnixSocket starts listening on the Unix socket, if one is configured.
func (n *Node) startUnixSocket() error {
	if n.cfg.UnixSocket == "" {
		return nil
	}
	if err := n.server.StartUnix(n.cfg.UnixSocket, n.cfg.UnixSocketMode); err != nil {
		return fmt.Errorf("cannot serve clients on --unix-socket: %w", err)
	}
	return nil
}
