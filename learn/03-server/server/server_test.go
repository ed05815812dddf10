package server

import (
	"bytes"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade serveConn, the exercise of step 3, so their failure messages include advice for
// the student.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

var (
	put = protocol.Request{Op: protocol.Put, Key: "sky", Value: "blue"}.Encode()
	get = protocol.Request{Op: protocol.Get, Key: "sky"}.Encode()
)

// withConn runs a test against serveConn. The connection and the clock are simulated, so timeouts
// take no real time. The result function waits for serveConn to return, and returns its error.
func withConn(t *testing.T, test func(t *testing.T, conn net.Conn, result func() error)) {
	synctest.Test(t, func(t *testing.T) {
		clientSide, serverSide := net.Pipe()
		defer clientSide.Close()
		done := make(chan error, 1)
		go func() {
			defer serverSide.Close()
			done <- serveConn(serverSide, table.New())
		}()
		test(t, clientSide, func() error {
			select {
			case err := <-done:
				return err
			case <-time.After(2 * idleTimeout):
				return errors.New("serveConn does not return")
			}
		})
	})
}

// send frames the payloads and sends them in a single write, without waiting for the server to read
// them.
func send(conn net.Conn, payloads ...[]byte) {
	var frames bytes.Buffer
	for _, payload := range payloads {
		protocol.WriteFrame(&frames, payload)
	}
	go conn.Write(frames.Bytes())
}

// expect reads the next reply from conn. It fails the test with the given advice unless the reply
// has the status want.
func expect(t *testing.T, conn net.Conn, want protocol.Status, advice string) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(time.Minute))
	payload, err := protocol.ReadFrame(conn)
	if err != nil {
		t.Fatalf("the client got no reply: %v.\n%s", err, advice)
	}
	if reply, err := protocol.DecodeReply(payload); err != nil || reply.Status != want {
		t.Fatalf("the client got %q; want a reply with status %d.\n%s", payload, want, advice)
	}
}

func TestServeConn_RepliesToEachRequestInOrder(t *testing.T) {
	withConn(t, func(t *testing.T, conn net.Conn, result func() error) {
		send(conn, get)
		expect(t, conn, protocol.NotFound, "Read a frame, decode it, call store.Do, and write the reply as a frame.")
		send(conn, put, get)
		expect(t, conn, protocol.OK, "A connection carries many requests, so use a loop.")
		expect(t, conn, protocol.OK, "Two requests arrived together. Create a bufio.Reader once, before the loop.")
		// Let serveConn block on its next read, and then close the connection between two requests.
		synctest.Wait()
		conn.Close()
		if err := result(); err != nil {
			t.Fatalf("the client closed the connection, and serveConn returned %v; want nil.\n"+
				"io.EOF is not a failure.", err)
		}
	})
}

func TestServeConn_SurvivesABadRequestButNotABadFrame(t *testing.T) {
	withConn(t, func(t *testing.T, conn net.Conn, result func() error) {
		// "?" arrives in an intact frame but is too short to be a request, so the connection stays
		// usable.
		send(conn, []byte("?"), put)
		expect(t, conn, protocol.Invalid, "If DecodeRequest fails, reply with protocol.Failure(protocol.Invalid, err).")
		expect(t, conn, protocol.OK, "After an invalid request, continue with the next one.")
		// An oversized frame header must close the connection.
		go conn.Write([]byte{0xff, 0xff, 0xff, 0xff})
		if err := result(); !errors.Is(err, protocol.ErrTooLarge) {
			t.Fatalf("after a header for a 4 GiB frame, serveConn returned %v.\n"+
				"Return the error from ReadFrame.", err)
		}
	})
}

func TestServeConn_DropsOnlyASilentClient(t *testing.T) {
	withConn(t, func(t *testing.T, conn net.Conn, result func() error) {
		// Stay active for almost three times idleTimeout, and then fall silent.
		for range 3 {
			send(conn, put)
			expect(t, conn, protocol.OK, "An active client must stay connected. Set a new deadline for each request.")
			time.Sleep(idleTimeout - time.Second) // simulated time
		}
		if err := result(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("the client went idle, and serveConn returned %v.\n"+
				"Call conn.SetDeadline before each request.", err)
		}
	})
}

func TestServeConn_DropsAClientThatDoesNotRead(t *testing.T) {
	withConn(t, func(t *testing.T, conn net.Conn, result func() error) {
		// net.Pipe is unbuffered, so the server's write blocks if the client never reads.
		start := time.Now()
		send(conn, get)
		if err := result(); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) > idleTimeout {
			t.Fatalf("the client never read its reply, and after %v, serveConn returned %v.\n"+
				"Writing needs the deadline too: use SetDeadline, and return the error of WriteFrame.",
				time.Since(start), err)
		}
	})
}

func TestServeConn_ReportsATruncatedRequest(t *testing.T) {
	withConn(t, func(t *testing.T, conn net.Conn, result func() error) {
		conn.Write([]byte{0, 0})
		conn.Close()
		if err := result(); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("the client disconnected in the middle of a frame, and serveConn returned %v.\n"+
				"Only io.EOF is a clean end.", err)
		}
	})
}

// slowPuts is a table on which each Put takes a second.
type slowPuts struct{ *table.Table }

func (s slowPuts) Do(request protocol.Request) protocol.Reply {
	if request.Op == protocol.Put {
		time.Sleep(time.Second) // simulated time
	}
	return s.Table.Do(request)
}

func TestServeConn_LetsNoRequestOvertakeASlowOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, serverSide := net.Pipe()
		defer time.Sleep(time.Minute) // simulated time; lets the Put finish
		defer conn.Close()
		go func() {
			defer serverSide.Close()
			serveConn(serverSide, slowPuts{table.New()})
		}()
		send(conn, put, get)
		// If the Get overtook the slow Put, it would return NotFound.
		for range 2 {
			expect(t, conn, protocol.OK, "Finish each request before you start the next. Do not use a goroutine.")
		}
	})
}

// One client stalls in the middle of a frame while others use up the remaining connections. The
// others must still be served, one more connection must be rejected, and closing the listener must
// close all connections.
func TestServe_ServesOthersWhileOneClientStalls(t *testing.T) {
	// Hide the server's "too many connections" message, which is expected here but looks like an
	// error.
	log.SetOutput(io.Discard)
	defer log.SetOutput(os.Stderr)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	done := make(chan error, 1)
	go func() { done <- Serve(listener, table.New()) }()
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}

	dial().Write([]byte{0, 0}) // half a header
	var conn net.Conn
	for range maxConnections - 1 {
		conn = dial()
		send(conn, put)
		expect(t, conn, protocol.OK, "Each connection is served by serveConn, so make its tests pass first.")
	}
	if _, err := protocol.ReadFrame(dial()); !errors.Is(err, io.EOF) {
		t.Errorf("reading from a connection beyond the limit returned %v; want io.EOF", err)
	}

	listener.Close()
	if err := <-done; err != nil {
		t.Errorf("Serve returned %v after the listener was closed; want nil", err)
	}
	if _, err := protocol.ReadFrame(conn); !errors.Is(err, io.EOF) {
		t.Errorf("reading from a connection after Serve returned gave %v; want io.EOF", err)
	}
}
