package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (l *link) handshakeTLS(ctx context.Context, nc net.Conn) (net.Conn, error) {
	config := l.node.client.opts.TLS
	if config.ServerName == "" && !config.InsecureSkipVerify {
		host, _, _ := net.SplitHostPort(l.node.address)
		config = config.Clone()
		config.ServerName = host
	}
	tc := tls.Client(nc, config)
	if err := tc.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, l.dialError(wire.Unavailable, fmt.Errorf("TLS handshake: %w", err))
	}
	return tc, nil
}

// closeBelowTLS closes the TCP connection below a TLS connection, without the TLS message that ends it.
func closeBelowTLS(nc net.Conn) {
	if tc, ok := nc.(*tls.Conn); ok {
		tc.NetConn().Close()
	}
}
