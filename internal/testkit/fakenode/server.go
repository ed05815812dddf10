package fakenode

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Server passes the requests of its connections to Handle. Its methods are safe for concurrent use.
type Server struct {
	// Hello returns the reply to a client's hello. If it is nil, every client is accepted.
	Hello func(wire.ClientHello) wire.ServerHello
	// Handle executes a request, and appends any reply to c.Out. r is valid only during the call.
	Handle func(c *Conn, r *wire.Request)

	// These count the connections, the requests, and the malformed requests among them.
	Accepted, Requests, Malformed atomic.Int64

	mu       sync.Mutex
	listener net.Listener   // guarded by mu
	conns    map[*Conn]bool // guarded by mu
	stopped  bool           // guarded by mu
	wg       sync.WaitGroup
}

// Serve accepts connections from l in the background. It may be called again after Stop.
func (s *Server) Serve(l net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listener = l
	s.stopped = false
	s.wg.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			_ = s.adopt(nc) // Stop has also closed the listener
		}
	})
}

// DialPipe connects through an in-memory pipe, which works inside a synctest bubble. It has the
// signature of net.Dialer.DialContext, and needs no call to Serve.
func (s *Server) DialPipe(context.Context, string, string) (net.Conn, error) {
	clientEnd, serverEnd := net.Pipe()
	if err := s.adopt(serverEnd); err != nil {
		return nil, err
	}
	return clientEnd, nil
}

// adopt starts serving nc, or closes it if the server is stopped.
func (s *Server) adopt(nc net.Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		nc.Close()
		return errors.New("fake server is stopped")
	}
	if s.conns == nil {
		s.conns = map[*Conn]bool{}
	}
	c := &Conn{Conn: nc, server: s}
	s.conns[c] = true
	s.Accepted.Add(1)
	s.wg.Go(func() {
		c.serve()
		c.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	})
	return nil
}

// Conns returns the connections that are being served.
func (s *Server) Conns() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// Push sends a frame in the background, on every connection that has completed the handshake.
func (s *Server) Push(frame []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		s.wg.Go(func() { c.Push(frame) })
	}
}

// DropConnections closes all connections, but keeps accepting new ones.
func (s *Server) DropConnections() {
	for _, c := range s.Conns() {
		c.Close()
	}
}

// Stop closes the listener and all connections, and waits for their goroutines to exit.
func (s *Server) Stop() {
	s.mu.Lock()
	if s.listener != nil {
		s.listener.Close()
	}
	s.stopped = true
	s.mu.Unlock()
	s.DropConnections()
	s.wg.Wait()
}
