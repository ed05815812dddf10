package app

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// proxyRequests is the maximum number of client requests that wait for other nodes.
const proxyRequests = 1 << 16

// newProxy returns the connection to the other nodes for the requests that this node forwards. It connects
// when a client first needs it.
func (n *Node) newProxy(version *clusterversion.Gate) *proxy.Cluster {
	return proxy.New(proxy.Options{
		CurrentTimeout: func() time.Duration { return n.Settings().ProxyTimeout },
		MaxRequests:    proxyRequests, Logger: n.logger, Removal: n.removal,
		Version: version,
		Open: func(ctx context.Context) (proxy.Client, error) {
			return proxy.Dial(ctx, client.Options{
				Addresses: []string{n.advertised()}, Name: "proxy", Connections: 1, Timeout: n.cfg.ProxyTimeout,
				MaxInFlight: 1 << 16, MaxInFlightBytes: 64 << 20, Dial: n.dialNode,
			})
		},
	})
}

// dialNode connects to the node that has this address for clients. The requests use the peer port, where
// the nodes have authenticated each other, so no user is necessary.
func (n *Node) dialNode(ctx context.Context, _, addr string) (net.Conn, error) {
	if addr != n.advertised() {
		if !n.users.Known() {
			return nil, auth.ErrLoading // the other node would trust the rights of a guest
		}
		return n.node.Network().DialMember(ctx, addr)
	}
	here, there := net.Pipe()
	n.server.ServeNode(there)
	return here, nil
}

// serveNode executes the requests that another node forwards.
func (n *Node) serveNode(conn net.Conn) {
	if !n.servesPeers.Load() { // the peer port opens before the server
		conn.Close()
		return
	}
	n.server.ServeNode(conn)
}

// startUnixSocket opens the Unix socket, if the settings have one.
func (n *Node) startUnixSocket() error {
	if n.cfg.UnixSocket == "" {
		return nil
	}
	if err := n.server.StartUnix(n.cfg.UnixSocket, n.cfg.UnixSocketMode); err != nil {
		return fmt.Errorf("cannot serve clients on --unix-socket: %w", err)
	}
	return nil
}
