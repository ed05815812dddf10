package main

import (
	"errors"
	"io"
	"net"
	"time"
)

// balancer gives programs one address for several servers, as a load balancer or a service of Kubernetes does.
type balancer struct {
	listener net.Listener
	target   func() string // address of a server that is good now; "": none
}

func newBalancer(target func() string) (*balancer, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	b := &balancer{listener: l, target: target}
	go func() {
		for {
			client, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				go b.serve(client)
			}
		}
	}()
	return b, nil
}

func (b *balancer) addr() string { return b.listener.Addr().String() }

// serve connects a client with a server until one of them closes. Without a server, the client's
// connection is closed at once.
func (b *balancer) serve(client net.Conn) {
	defer client.Close()
	server, err := net.DialTimeout("tcp", b.target(), time.Second)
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
