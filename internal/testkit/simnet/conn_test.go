package simnet

import (
	"context"
	"net"
	"testing"

	"golang.org/x/net/nettest"
)

// The addresses of the two machines used in the tests.
const (
	serverIP = "10.0.0.1"
	clientIP = "10.0.0.2"
)

// connect starts a simulated process on each of the two machines, dials from the client to the
// server, and returns both ends of the connection.
func connect(t testing.TB, n *Network) (server, caller net.Conn) {
	t.Helper()
	l, err := n.Start(serverIP).Listen(serverIP+":0", net.KeepAliveConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if caller, err = n.Start(clientIP).Dial(context.Background(), l.Addr().String(),
		net.KeepAliveConfig{}); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return server, caller
}

// Simulated connections must be interchangeable with real ones. nettest.TestConn checks the
// net.Conn contract, including deadlines, Close and concurrent use, on a new pair of connections
// for each of its subtests.
func TestConnections_SatisfyTheNetConnContract(t *testing.T) {
	nettest.TestConn(t, func() (server, caller net.Conn, stop func(), err error) {
		// Create a simulated network with the random seed 1.
		n := New(1)
		server, caller = connect(t, n)
		return server, caller, func() { server.Close(); caller.Close(); n.Close() }, nil
	})
}
