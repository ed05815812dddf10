package client

import (
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/03-server/server"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade Client.Do, the exercise of step 4, so their failure messages include advice for
// the student.
//
// Do sends one request to a server over a reused TCP connection, and must report failures
// accurately. It returns Invalid for a malformed request, Refused if it could not connect and so
// sent nothing, and Unknown if the server may have executed the request.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

// echo is a server that replies with the request's key. For the key "slow", it first waits until
// release is closed. It also wraps the listener in order to count connections.
type echo struct {
	net.Listener
	release     chan struct{}
	connections atomic.Int64
}

func (e *echo) Do(request protocol.Request) protocol.Reply {
	if request.Key == "slow" {
		<-e.release
	}
	return protocol.Reply{Status: protocol.OK, Value: request.Key}
}

func (e *echo) Accept() (net.Conn, error) {
	conn, err := e.Listener.Accept()
	e.connections.Add(1)
	return conn, err
}

// start returns a running server, and a client that has already completed one request.
func start(t *testing.T) (*echo, *Client) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	e := &echo{Listener: listener, release: make(chan struct{})}
	// e is both the listener and the store.
	go server.Serve(e, e)
	c := New(listener.Addr().String(), time.Minute)
	if reply := do(t, c, put("first")); reply.Value != "first" {
		t.Fatalf("the first request returned: %v.\nIf c.conn is nil, dial. Then return the reply of c.exchange.", reply)
	}
	return e, c
}

// do sends a request, and checks that the lock was released. A leaked lock would block the next
// request forever.
func do(t *testing.T, c *Client, request protocol.Request) protocol.Reply {
	t.Helper()
	reply := c.Do(request)
	if !c.mu.TryLock() {
		t.Fatalf("Do returned %v, but c.mu is still locked.\nUnlock it before each return, or use defer.", reply)
	}
	c.mu.Unlock()
	return reply
}

func put(key string) protocol.Request { return protocol.Request{Op: protocol.Put, Key: key} }

func TestClient_SharesOneConnectionAmongGoroutines(t *testing.T) {
	e, c := start(t)
	wantOneConnection := func() {
		t.Helper()
		if n := e.connections.Load(); n != 1 {
			t.Fatalf("the client opened %d connections; want 1.\n"+
				"Keep the connection in c.conn for the next request.", n)
		}
	}
	do(t, c, put("second"))
	wantOneConnection()

	// Four goroutines share the client. The server echoes the key, so any other value is another
	// goroutine's reply.
	var wrong atomic.Int64
	var callers sync.WaitGroup
	for _, key := range []string{"a", "b", "c", "d"} {
		callers.Go(func() {
			for i := 0; i < 100 && wrong.Load() == 0; i++ {
				if c.Do(put(key)).Value != key {
					wrong.Add(1)
					c.Close() // unblocks the others, whose replies may have been consumed
				}
			}
		})
	}
	callers.Wait()
	if wrong.Load() > 0 {
		t.Fatal("a goroutine did not get its own reply.\nHold c.mu from sending the request until the reply arrives.")
	}
	wantOneConnection()
}

func TestClient_KnowsWhenNothingWasSent(t *testing.T) {
	c := New("127.0.0.1:1", time.Minute) // Nothing listens on this port.
	if reply := do(t, c, put("a")); reply.Status != protocol.Refused {
		t.Fatalf("with no server running, Do returned: %v.\n"+
			"If the dial fails, nothing was sent, so return Refused.", reply)
	}
	if reply := do(t, c, put(strings.Repeat("k", protocol.MaxFrameBytes))); reply.Status != protocol.Invalid {
		t.Fatalf("a huge request returned: %v.\nIf request.Check fails, return Invalid before anything else.", reply)
	}
}

func TestClient_NeverMistakesALateReplyForTheNextOne(t *testing.T) {
	e, c := start(t)
	// Let a request time out, and then release its late reply.
	c.timeout = 10 * time.Millisecond
	reply := do(t, c, put("slow"))
	close(e.release)
	if reply.Status != protocol.Unknown {
		t.Fatalf("after a timeout, Do returned: %v.\n"+
			"The server may still execute the request, so return Unknown.", reply)
	}
	// A client that kept the old connection would now read "slow" as the reply to "next".
	c.timeout = time.Minute
	if reply := do(t, c, put("next")); reply.Value != "next" {
		t.Fatalf("the request \"next\" returned: %v.\nAfter a failed exchange, call c.disconnect.", reply)
	}
}

func TestClient_LimitsTheTimeForADial(t *testing.T) {
	e, _ := start(t)
	c := New(e.Addr().String(), -time.Second) // The timeout has already expired.
	if reply := do(t, c, put("a")); reply.Status != protocol.Refused {
		t.Fatalf("with an expired dial timeout, Do returned: %v; want Refused.\nDial with c.timeout.", reply)
	}
}

func TestClient_NeverRetriesARequestWhoseReplyIsLost(t *testing.T) {
	_, c := start(t)
	c.Close()
	// The next request goes to a server that reads it and then dies. If the client retried, it
	// would reach the healthy server and succeed.
	clientSide, serverSide := net.Pipe()
	watched := &watchedConn{Conn: clientSide}
	c.conn = watched
	go func() {
		protocol.ReadFrame(serverSide)
		serverSide.Close()
	}()
	if reply := do(t, c, put("a")); reply.Status != protocol.Unknown {
		t.Fatalf("the server read the request and closed the connection, and Do returned: %v.\n"+
			"It may have executed the request. That is Unknown, and the request must not be sent again.", reply)
	}
	if !watched.closed {
		t.Fatal("the broken connection is still open.\nAfter a failed exchange, call c.disconnect.")
	}
}

// watchedConn is a connection that records whether it has been closed.
type watchedConn struct {
	net.Conn
	closed bool
}

func (c *watchedConn) Close() error {
	c.closed = true
	return c.Conn.Close()
}
