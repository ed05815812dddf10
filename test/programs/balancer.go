package main

import (
	"errors"
	"io"
	"net"
	"time"
)

// balance makes several servers available at one address, like a load balancer or a Kubernetes
// Service. For each new connection it calls pickServer, which returns the address of a working
// server or "" if there is none. balance returns when the listener is closed.
func balance(l net.Listener, pickServer func() string) {
	for {
		client, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			go forward(client, pickServer)
		}
	}
}

// forward copies data between a client and a server until either closes its connection. If no
// server is reachable, it closes the client's connection immediately.
func forward(client net.Conn, pickServer func() string) {
	defer client.Close()
	server, err := net.DialTimeout("tcp", pickServer(), time.Second)
	if err != nil {
		return
	}
	defer server.Close()
	// When either copy finishes, it closes a connection that the other copy uses, so both stop.
	go func() {
		io.Copy(server, client)
		server.Close()
	}()
	io.Copy(client, server)
}
