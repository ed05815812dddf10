// Package server is step 3 of the course. It serves a Store over TCP.
//
// Each connection is handled by its own goroutine, which reads a request, executes it and writes
// the reply. A blocked goroutine uses only a few kilobytes of memory and no CPU time, so a slow
// client does not delay the others.
package server

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
)

// Clients must not be able to exhaust the server's resources. Together with protocol.MaxFrameBytes,
// these limits bound the memory that connections can use.
const (
	maxConnections = 200
	idleTimeout    = 5 * time.Minute // time allowed for the next request and its reply
)

// ListenAndServe serves store on an address such as "127.0.0.1:7101", and logs each request and its
// reply. It returns only if an error occurs.
func ListenAndServe(address string, store protocol.Store) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	log.Println("listening on", listener.Addr())
	return Serve(listener, printingStore{store})
}

// printingStore logs every request. It is the simplest example of a Store that wraps another Store.
type printingStore struct{ inner protocol.Store }

func (s printingStore) Do(request protocol.Request) protocol.Reply {
	reply := s.inner.Do(request)
	log.Printf("%v -> %v", request, reply)
	return reply
}

// Serve executes clients' requests on store until the listener fails or is closed.
func Serve(listener net.Listener, store protocol.Store) error {
	return Accept(listener, store, serveConn)
}

// Accept calls serveConn for each new connection until the listener fails or is closed. It then
// closes all connections and waits for their goroutines to exit. Step 10 reuses Accept with a
// function that speaks a different protocol.
func Accept(listener net.Listener, store protocol.Store, serveConn func(net.Conn, protocol.Store) error) error {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	serving, stop := context.WithCancel(context.Background())
	defer stop() // Deferred calls run in reverse order, so stop runs before Wait.

	slots := make(chan struct{}, maxConnections) // a semaphore, with one element per open connection
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case slots <- struct{}{}:
		default:
			log.Printf("client %v: too many connections", conn.RemoteAddr())
			conn.Close()
			continue
		}
		goroutines.Go(func() {
			defer func() { <-slots }()
			defer conn.Close()
			// Closing the connection unblocks any Read or Write that is waiting on it.
			unregister := context.AfterFunc(serving, func() { conn.Close() })
			defer unregister()
			if err := serveConn(conn, store); err != nil && serving.Err() == nil {
				log.Printf("client %v: %v", conn.RemoteAddr(), err)
			}
		})
	}
}

// serveConn handles the requests on one connection, in order. It returns nil if the client closes
// the connection between requests. The caller closes conn.
func serveConn(conn net.Conn, store protocol.Store) error {
	// Buffering lets one system call read both the header and the payload. The buffer may also
	// contain the start of the next request, so it must last as long as the connection.
	reader := bufio.NewReader(conn)
	for {
		// A hung client neither sends anything nor closes its connection. Without a deadline, we
		// would wait for it forever.
		if err := conn.SetDeadline(time.Now().Add(idleTimeout)); err != nil {
			return err
		}
		payload, err := protocol.ReadFrame(reader)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err // We no longer know where the next frame starts, so the connection is unusable.
		}

		var reply protocol.Reply
		if request, err := protocol.DecodeRequest(payload); err != nil {
			reply = protocol.Failure(protocol.Invalid, err) // The frame was intact, so we can continue.
		} else {
			reply = store.Do(request)
		}
		if err := protocol.WriteFrame(conn, reply.Encode()); err != nil {
			return err
		}
	}
}
