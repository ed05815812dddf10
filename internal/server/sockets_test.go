//go:build integration || long

package server_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file contains the helpers that connect to a test server over real sockets, and the basic
// tests that use them. The server has two network drivers, "loops" (event loops) and "streams"
// (goroutines per connection), and most tests run with both.
//
// harness.New builds a single-node server, and h.Connect opens a session on it without a socket.
// harness.Policies lists three configurations whose replies take different code paths: in-memory,
// fsync always, and fsync every second. A client's Want method sends the command that follows its
// first argument, and expects that first argument as the reply.

// listen starts the harness's server with the named network driver, "loops" or "streams".
func listen(h *harness.Harness, driver string) {
	h.T.Helper()
	if driver == "streams" {
		h.Server.SetDriver(netloop.NewStreams(h.Server.DriverOptions(session.ClientPort)))
	}
	if err := h.Server.Start("127.0.0.1:0"); err != nil {
		h.T.Fatal(err)
	}
	h.T.Cleanup(func() { stop(h, harness.Timeout) })
}

// stop shuts the server down and returns how long that took.
func stop(h *harness.Harness, timeout time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	start := time.Now()
	if err := h.Server.Stop(ctx); err != nil {
		h.T.Errorf("Stop: %v", err)
	}
	return time.Since(start)
}

// dial connects to the server over a real TCP socket.
func dial(h *harness.Harness) *net.TCPConn { return open(h).(*net.TCPConn) }

// open connects to the server over the test's network, which may be simulated.
func open(h *harness.Harness) net.Conn {
	h.T.Helper()
	conn, err := bubble.Dial(h.T, h.Server.Addr().String())
	if err != nil {
		h.T.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(harness.Timeout))
	h.T.Cleanup(func() { conn.Close() })
	return conn
}

// dialRESP connects a RESP client to a listening server and runs the setup commands, which must
// succeed.
func dialRESP(h *harness.Harness, setup ...string) *resptest.Client {
	h.T.Helper()
	return resptest.Dial(h.T, h.Server.Addr().String(), setup...)
}

// onDrivers runs test once for each network driver.
func onDrivers(t *testing.T, test func(t *testing.T, driver string)) {
	for _, driver := range []string{"loops", "streams"} {
		t.Run(driver, func(t *testing.T) { test(t, driver) })
	}
}

func write(t testing.TB, conn net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
}

// A client that pipelines 3000 commands and then closes only its sending side must still receive
// every reply before the server closes the connection.
func TestSockets_PeerThatHalfClosesGetsEveryReply(t *testing.T) {
	const n = 3000
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range harness.Policies() {
			t.Run(name, func(t *testing.T) {
				h := harness.New(t, o)
				listen(h, driver)
				conn := dial(h)
				go func() {
					// The input ends in the middle of a command, which must not produce a reply.
					io.WriteString(conn, strings.Repeat("INCR n\r\n", n)+"GET n\r\nSET half a comm")
					conn.CloseWrite()
				}()
				out, err := io.ReadAll(conn)
				if err != nil {
					t.Fatal(err)
				}
				var want strings.Builder
				for i := range n {
					fmt.Fprintf(&want, ":%d\r\n", i+1)
				}
				want.WriteString("$4\r\n3000\r\n")
				if got := string(out); got != want.String() {
					t.Errorf("read %d bytes, want %d; the output ends with %q",
						len(got), want.Len(), got[max(0, len(got)-60):])
				}
			})
		}
	})
}

// A protocol error closes the session, but the client must still receive the earlier replies and
// the error itself.
func TestSockets_RepliesBeforeAProtocolErrorArrive(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range harness.Policies() {
			t.Run(name, func(t *testing.T) {
				h := harness.New(t, o)
				listen(h, driver)
				conn := dial(h)
				// "*1" starts an array, whose element must begin with "$". "nonsense" does not.
				write(t, conn, "SET a 1\r\nSET b 2\r\n*1\r\nnonsense\r\n")
				out, err := io.ReadAll(conn)
				if want := "+OK\r\n+OK\r\n-ERR Protocol error: expected '$', got 'n'\r\n"; err != nil ||
					string(out) != want {
					t.Errorf("read %q, %v; want %q and EOF", out, err, want)
				}
			})
		}
	})
}

func TestSockets_SlowReaderIsThrottledAndReceivesEverything(t *testing.T) {
	const values, size, rounds = 16, 256 << 10, 4
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		writer := h.Connect()
		// Store 4 MiB of values, and build a pipeline that reads them all and its expected output.
		var requests, want strings.Builder
		for i := range values {
			value := strings.Repeat(string(rune('a'+i)), size)
			writer.Want("+OK", "SET", fmt.Sprintf("k%c", 'a'+i), value)
			fmt.Fprintf(&requests, "GET k%c\r\nPING\r\n", 'a'+i)
			want.WriteString(resptest.Bulk(value) + "+PONG\r\n")
		}
		// If the scheduler delays the reader for 5 ms, the server treats it as stalled and buffers
		// more output for it (see package netloop). Retry until one run shows little buffered
		// output. Without backpressure, every run would buffer more.
		suite.Eventually(t, "a run in which backpressure limits the output", func() bool {
			conn := dial(h)
			defer conn.Close()
			conn.SetReadBuffer(64 << 10)
			write(t, conn, strings.Repeat(requests.String(), rounds))
			suite.Eventually(t, "output piles up", func() bool { return h.Server.Stats.Snapshot().OutputBytes > 0 })
			in := bufio.NewReaderSize(conn, 4<<10)
			got := make([]byte, want.Len())
			var maxBuffered int64
			for round := range rounds {
				maxBuffered = max(maxBuffered, h.Server.Stats.Snapshot().OutputBytes)
				if _, err := io.ReadFull(in, got); err != nil {
					t.Fatal(err)
				}
				if string(got) != want.String() {
					t.Fatalf("round %d: the replies do not match the stored values", round)
				}
			}
			suite.Eventually(t, "OutputBytes returns to 0", func() bool { return h.Server.Stats.Snapshot().OutputBytes == 0 })
			// The replies total 16 MiB, of which the server may buffer at most a quarter at a time.
			return maxBuffered <= 4<<20
		})
	})
}

func TestSockets_ThousandConnectionsComeAndGo(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		// Open and close 1000 connections, 100 at a time.
		for range 10 {
			var conns []net.Conn
			for range 100 {
				conn, err := net.Dial("tcp", h.Server.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				conns = append(conns, conn)
				write(t, conn, "PING\r\n")
			}
			for i, conn := range conns {
				resptest.New(t, conn).WantNext("+PONG")
				if i%3 == 0 {
					conn.(*net.TCPConn).SetLinger(0) // close with a TCP reset
				}
				conn.Close()
			}
		}
		suite.Eventually(t, "all sessions are removed", func() bool { return len(h.Server.Connections.Open()) == 0 })
		st := h.Server.Stats.Snapshot()
		// Both normal closes and resets must be counted as closed by the peer.
		if st.Accepted != 1000 || st.Closed["peer"] != 1000 || st.Connections["resp"]+st.Connections["unknown"] != 0 {
			t.Errorf("accepted = %d, closed by peer = %d, open = %v; want 1000, 1000 and none",
				st.Accepted, st.Closed["peer"], st.Connections)
		}
	})
}

func TestSockets_ConnectionsOverTheLimitAreRejectedUntilOneCloses(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.MaxConnections = 3 }})
	listen(h, "loops")
	var open []*net.TCPConn
	for range 3 {
		open = append(open, dial(h))
	}
	suite.Eventually(t, "three connections are open", func() bool { return len(h.Server.Connections.Open()) == 3 })
	// A fourth connection exceeds the limit, so it receives an error and is closed.
	out, err := io.ReadAll(dial(h))
	if string(out) != "-ERR max number of clients reached\r\n" || err != nil {
		t.Errorf("the fourth connection read %q, %v, want the max clients error and EOF", out, err)
	}
	// Closing one connection lets a new one in.
	open[0].Close()
	suite.Eventually(t, "one connection is closed", func() bool { return len(h.Server.Connections.Open()) == 2 })
	conn := dial(h)
	write(t, conn, "PING\r\nQUIT\r\n")
	if out, err := io.ReadAll(conn); string(out) != "+PONG\r\n+OK\r\n" || err != nil {
		t.Errorf("a new connection read %q, %v after another was closed, want PONG, OK and EOF", out, err)
	}
}

func TestSockets_BothProtocolsShareOnePort(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.Always})
		listen(h, driver)
		respClient := dialRESP(h)
		nativeConn := dial(h)
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
		// Write k over the native protocol, VegaDB's binary alternative to RESP, with request ID 1.
		// The zeros mean no flags, no expiry and no version condition.
		put := harness.Frame(1, wire.OpPut, 0, wire.AppendPut(nil, 0, "k", "from native", 0, 0))
		write(t, nativeConn, string(hello.Append(nil))+string(put))
		replies := bufio.NewReader(nativeConn)
		readServerHello(t, replies)
		if r := readReply(t, replies); r.ID != 1 || r.Status != wire.OK {
			t.Fatalf("PUT returned %+v, want ID 1 and OK", r)
		}
		respClient.Want("from native", "GET k")
		// In the other direction, the native client must see a write made over RESP.
		respClient.Want("+OK", "SET k from-resp")
		write(t, nativeConn, string(harness.Frame(2, wire.OpGet, 0, []byte("k"))))
		if r := readReply(t, replies); r.ID != 2 || string(r.Body) != "from-resp" {
			t.Errorf("GET returned %+v, want ID 2 and the value from-resp", r)
		}
		if st := h.Server.Stats.Snapshot(); st.Connections["resp"] != 1 || st.Connections["native"] != 1 {
			t.Errorf("open connections = %v, want one for each protocol", st.Connections)
		}
	})
}

// readServerHello reads the server's handshake message in the native protocol. It peeks one more
// byte at a time until the message is complete, so that it does not consume the replies that
// follow.
func readServerHello(t *testing.T, in *bufio.Reader) (reply wire.ServerHello) {
	t.Helper()
	for n := wire.HelloPreamble; ; n++ {
		buf, err := in.Peek(n)
		if err != nil {
			t.Fatalf("reading the server hello: %v", err)
		}
		if _, size, err := wire.ParseHello(buf); err != nil || size > 0 {
			reply = harness.ParseServerHello(t, string(buf))
			in.Discard(size)
			return reply
		}
	}
}

// readReply reads one frame. The returned body does not alias the reader's buffer.
func readReply(t *testing.T, in *bufio.Reader) (reply wire.Response) {
	t.Helper()
	// A frame starts with a 4-byte length, which Decode does not expect.
	head, err := in.Peek(4)
	if err != nil {
		t.Fatalf("reading a reply: %v", err)
	}
	frame := make([]byte, wire.FrameSize(head))
	if _, err := io.ReadFull(in, frame); err != nil {
		t.Fatal(err)
	}
	if err := reply.Decode(frame[4:]); err != nil {
		t.Fatal(err)
	}
	return reply
}

// A request that is sent right after the hello must wait until the login completes, regardless of
// what else the server is doing.
func TestSockets_RequestsMayFollowAHelloWithAPassword(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		// This server requires a login. Its administrator is "root", with the password "root".
		h := newAuthHarness(t, harness.Options{Dir: "data", FS: vfs.NewMem(), Policy: wal.Always})
		listen(h, driver)
		conn := dial(h)
		hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1, Auth: wire.AuthPassword, Username: "root",
			Password: "root"}
		write(t, conn, string(hello.Append(nil))+string(harness.Frame(7, wire.OpPing, 0, []byte("behind"))))
		in := bufio.NewReader(conn)
		if reply := readServerHello(t, in); reply.Status != wire.OK {
			t.Fatalf("server hello = %+v, want OK", reply)
		}
		if r := readReply(t, in); r.ID != 7 || string(r.Body) != "behind" {
			t.Errorf("PING returned %+v, want ID 7 and the echoed body", r)
		}
	})
}

// onServers runs test for every combination of network driver and fsync policy.
func onServers(t *testing.T, test func(t *testing.T, h *harness.Harness)) {
	onDrivers(t, func(t *testing.T, driver string) {
		for name, o := range harness.Policies() {
			t.Run(name, func(t *testing.T) {
				h := harness.New(t, o)
				listen(h, driver)
				test(t, h)
				h.AwaitBlocked(0)
			})
		}
	})
}

// pipeline runs a pipeline on a new connection, and checks that the connection closes cleanly after
// the expected replies.
func pipeline(h *harness.Harness, add func(p *resptest.Pipeline)) {
	h.T.Helper()
	c := dialRESP(h)
	c.Pipelined(add)
	c.Conn.(*net.TCPConn).CloseWrite()
	if rest, err := io.ReadAll(c); len(rest) > 0 || err != nil {
		h.T.Errorf("after the last reply, read %q, %v, want EOF", rest, err)
	}
}
