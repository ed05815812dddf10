package network

import (
	"context"
	"net"
)

// Network opens TCP ports and connections. Its methods are safe for concurrent use.
type Network interface {
	// Listen opens the port host:port. Without a host, it accepts connections at every address of
	// the machine. Port 0 stands for any free port. keepAlive configures how accepted connections
	// notice a vanished peer; its zero value stands for Go's defaults.
	Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error)
	// Dial connects to host:port, until ctx ends. Addresses of the connection are of type *net.TCPAddr.
	Dial(ctx context.Context, address string, keepAlive net.KeepAliveConfig) (net.Conn, error)
}

// OS returns the network of the operating system. Its connections are of type *net.TCPConn.
func OS() Network { return system{} }

type system struct{}

func (system) Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error) {
	config := net.ListenConfig{KeepAliveConfig: keepAlive}
	return config.Listen(context.Background(), "tcp", address)
}

func (system) Dial(ctx context.Context, address string, keepAlive net.KeepAliveConfig) (net.Conn, error) {
	dialer := net.Dialer{KeepAliveConfig: keepAlive}
	return dialer.DialContext(ctx, "tcp", address)
}
