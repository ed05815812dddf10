package main

import (
	"errors"
	"io"
	"net"
	"time"
)

// balance gives programs one address for several servers, as a load balancer or a service of Kubernetes does.
// target returns the address of a server that works now, or "". balance returns when the listener is closed.
func balance(l net.Listener, target func() string) {
	for {
		client, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			go forward(client, target)
		}
	}
}

// forward connects a client with a server until one of them closes. Without a server, it closes the client's
// connection immediately.
func forward(client net.Conn, target func() string) {
	defer client.Close()
	server, err := net.DialTimeout("tcp", target(), time.Second)
	if err != nil {
		return
	}
	defer server.Close()
	// When one side ends, both connections are closed, which ends the other copy too.
	go func() {
		io.Copy(server, client)
		server.Close()
	}()
	io.Copy(client, server)
}
