// Package server is step 3: it offers a Store on a TCP port.
//
// Each connection gets a goroutine, which reads a request, executes it, and writes the reply. A goroutine
// that waits costs a few kilobytes and no processor time, so a slow client delays nobody else.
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

// A client must not be able to use up the server. These limits and protocol.MaxFrameBytes bound the memory
// that connections can occupy.
const (
	maxConnections = 200
	idleTimeout    = 5 * time.Minute // for the next request and its reply
)

// ListenAndServe serves store at an address such as "127.0.0.1:7101", and prints each request with its reply.
// It returns only after an error.
func ListenAndServe(address string, store protocol.Store) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	log.Println("listening on", listener.Addr())
	return Serve(listener, printingStore{store})
}

// printingStore is the smallest example of a Store around a Store.
type printingStore struct{ inner protocol.Store }

func (s printingStore) Do(request protocol.Request) protocol.Reply {
	reply := s.inner.Do(request)
	log.Printf("%v -> %v", request, reply)
	return reply
}

// Serve answers requests from store until the listener fails or is closed.
func Serve(listener net.Listener, store protocol.Store) error {
	return Accept(listener, store, serveConn)
}

// Accept calls serveConn for each connection, until the listener fails or is closed. It then closes all
// connections, and waits for their goroutines. Step 10 passes a function that speaks another protocol.
func Accept(listener net.Listener, store protocol.Store, serveConn func(net.Conn, protocol.Store) error) error {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	serving, stop := context.WithCancel(context.Background())
	defer stop() // Deferred calls run in reverse order: first stop, then Wait.

	slots := make(chan struct{}, maxConnections) // a semaphore: one element for each open connection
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
			// Closing a connection wakes the goroutine that waits for it in Read or Write.
			unregister := context.AfterFunc(serving, func() { conn.Close() })
			defer unregister()
			if err := serveConn(conn, store); err != nil && serving.Err() == nil {
				log.Printf("client %v: %v", conn.RemoteAddr(), err)
			}
		})
	}
}

// serveConn answers the requests of one connection, in their order. It returns nil when the client has closed
// the connection between two requests. The caller closes conn.
func serveConn(conn net.Conn, store protocol.Store) error {
	// With a buffer, one system call fetches header and payload. The buffer may also hold the start of the
	// next request, so it must live as long as the connection.
	reader := bufio.NewReader(conn)
	for {
		// A client that hangs neither sends anything nor closes its connection. Only a deadline ends the wait.
		if err := conn.SetDeadline(time.Now().Add(idleTimeout)); err != nil {
			return err
		}
		payload, err := protocol.ReadFrame(reader)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err // We no longer know where the next frame begins, so the connection is useless.
		}

		var reply protocol.Reply
		if request, err := protocol.DecodeRequest(payload); err != nil {
			reply = protocol.Failure(protocol.Invalid, err) // The frame was intact, so we can go on.
		} else {
			reply = store.Do(request)
		}
		if err := protocol.WriteFrame(conn, reply.Encode()); err != nil {
			return err
		}
	}
}
