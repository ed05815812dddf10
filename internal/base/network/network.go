package network

import (
	"context"
	"net"
)

// Network creates TCP listeners and connections. Its methods are safe for concurrent use.
type Network interface {
	// Listen listens on a host:port address. An empty host means all local addresses, and port 0
	// selects any free port. keepAlive configures TCP keepalive for accepted connections, and its
	// zero value selects Go's defaults.
	Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error)
	// Dial connects to a host:port address, giving up when ctx is done. The connection's local and
	// remote addresses are of type *net.TCPAddr.
	Dial(ctx context.Context, address string, keepAlive net.KeepAliveConfig) (net.Conn, error)
}

// OS returns the operating system's network. Its connections are of type *net.TCPConn.
func OS() Network { return osNetwork{} }

// osNetwork implements Network with package net.
type osNetwork struct{}

func (osNetwork) Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error) {
	config := net.ListenConfig{KeepAliveConfig: keepAlive}
	return config.Listen(context.Background(), "tcp", address)
}

func (osNetwork) Dial(ctx context.Context, address string, keepAlive net.KeepAliveConfig) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: keepAlive}
	return dialer.DialContext(ctx, "tcp", address)
}

// TryWriter is implemented by connections that can write without blocking; see WithRawCalls.
type TryWriter interface {
	// TryWrite writes as much of p as the socket accepts immediately, and returns the number of
	// bytes. It ignores deadlines, and leaves errors to be reported by the next Read or Write. It
	// must not be called concurrently with Write.
	TryWrite(p []byte) (n int)
}
