package nodeclient

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
)

// tlsConfig returns the TLS configuration for a new connection, or nil if it does not use TLS.
func (o *Options) tlsConfig() *tls.Config {
	if o.CurrentTLS != nil {
		return o.CurrentTLS()
	}
	return o.TLS
}

// handshakeTLS performs a TLS client handshake on nc, which is connected to address. It closes nc
// if the handshake fails.
func handshakeTLS(ctx context.Context, nc net.Conn, config *tls.Config, address string) (net.Conn, error) {
	if config.ServerName == "" && !config.InsecureSkipVerify {
		host, _, _ := net.SplitHostPort(address)
		config = config.Clone()
		config.ServerName = host
	}
	tc := tls.Client(nc, config)
	if err := tc.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	return tc, nil
}

// CloseBelowTLS closes the TCP connection underlying nc without sending a TLS close_notify alert.
// It does nothing if nc is not a TLS connection.
func CloseBelowTLS(nc net.Conn) {
	if tc, ok := nc.(*tls.Conn); ok {
		tc.NetConn().Close()
	}
}
