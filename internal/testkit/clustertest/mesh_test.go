//go:build unix && (integration || long)

package clustertest

import (
	"encoding/hex"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// These tests exercise the mesh, the set of proxies that injects network faults between nodes,
// without starting real servers. Each fake node echoes what it receives, so a test checks whether a
// link works by sending text over it and waiting for the echo.

// startPeer starts a fake node that has an ID and echoes everything sent to its peer port. It
// returns the address of the node's proxy.
func startPeer(t *testing.T, m *mesh, number int) (advertised string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				io.Copy(conn, conn)
				conn.Close()
			}()
		}
	}()
	n := &Node{Number: number, Peer: l.Addr().String(), DataDir: t.TempDir()}
	// The proxy identifies a caller through Node.ID, which reads this file.
	if err := os.WriteFile(filepath.Join(n.DataDir, "VEGA"), []byte("vega-directory 1\nnode "+fakeNodeID(number)+"\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	if advertised, err = m.advertise(n); err != nil {
		t.Fatal(err)
	}
	return advertised
}

// fakeNodeID returns the 32-digit ID of the fake node with the given number.
func fakeNodeID(number int) string { return strings.Repeat("0", 31) + string(rune('0'+number)) }

// dialAs connects to the address to and sends a hello that identifies it as node from. The hello
// ends in "the rest", which tests wait for in the echo.
func dialAs(t *testing.T, from int, to string) *net.TCPConn {
	t.Helper()
	conn, err := net.Dial("tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	id, _ := hex.DecodeString(fakeNodeID(from))
	// The hello's purpose byte (3) marks this connection as a call, so the proxy forwards its bytes
	// without parsing frames. The dashed strings fill the 16-byte IDs of the cluster and the
	// destination.
	hello := append([]byte("VNODE\x01\x01\x03----the cluster-"), id...)
	mustWrite(t, conn, string(hello)+"----the called---and the rest")
	return conn.(*net.TCPConn)
}

func mustWrite(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	if _, err := conn.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
}

// receives reports whether want arrives on conn within the given time.
func receives(conn net.Conn, want string, timeout time.Duration) bool {
	conn.SetReadDeadline(time.Now().Add(timeout))
	got := ""
	buf := make([]byte, 1024)
	for !strings.Contains(got, want) {
		n, err := conn.Read(buf)
		got += string(buf[:n])
		if err != nil {
			return false
		}
	}
	return true
}

// longWait is the timeout for data that should arrive, and shortWait for data that should not.
const (
	longWait  = 20 * time.Second
	shortWait = 100 * time.Millisecond
)

// Blocking a link delays its data without losing it. Here and below, conn12 is a connection that
// node 1 opened to node 2, and conn21 is the reverse.
func TestMesh_HoldsOneDirectionAndDeliversLater(t *testing.T) {
	t.Parallel()
	m := newMesh()
	defer m.close()
	addr1 := startPeer(t, m, 1)
	addr2 := startPeer(t, m, 2)
	conn12 := dialAs(t, 1, addr2)
	conn21 := dialAs(t, 2, addr1)
	if !receives(conn12, "the rest", longWait) || !receives(conn21, "the rest", longWait) {
		t.Fatal("the hello was not echoed through a mesh without faults")
	}
	m.Block(1, 2)
	mustWrite(t, conn12, "held")
	mustWrite(t, conn21, "passes")
	if !receives(conn21, "passes", longWait) {
		t.Error("Block(1, 2) also blocked traffic from node 2 to node 1")
	}
	// Nothing passes from node 1 to node 2, on either an existing or a new connection.
	if receives(conn12, "held", shortWait) {
		t.Error("data was delivered over a blocked link")
	}
	newConn := dialAs(t, 1, addr2)
	if receives(newConn, "the rest", shortWait) {
		t.Error("data on a new connection was delivered over a blocked link")
	}
	// After Unblock, both connections deliver the data that was held back.
	m.Unblock(1, 2)
	if !receives(conn12, "held", longWait) || !receives(newConn, "the rest", longWait) {
		t.Error("the held data did not arrive after Unblock")
	}
}

func TestMesh_BreaksOnlyTheConnectionsOfOneDirection(t *testing.T) {
	t.Parallel()
	m := newMesh()
	defer m.close()
	addr1 := startPeer(t, m, 1)
	addr2 := startPeer(t, m, 2)
	conn12 := dialAs(t, 1, addr2)
	conn21 := dialAs(t, 2, addr1)
	if !receives(conn12, "the rest", longWait) || !receives(conn21, "the rest", longWait) {
		t.Fatal("the hello was not echoed through a mesh without faults")
	}
	// Reset must close conn12, but leave conn21 and later connections working.
	m.link(1, 2).Reset()
	conn12.SetReadDeadline(time.Now().Add(longWait))
	if _, err := conn12.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
		t.Errorf("Read after Reset returned %v, want a closed connection", err)
	}
	mustWrite(t, conn21, "passes")
	if !receives(conn21, "passes", longWait) || !receives(dialAs(t, 1, addr2), "the rest", longWait) {
		t.Error("Reset broke the other direction or a new connection")
	}
}

func TestMesh_DelaysAndSlows(t *testing.T) {
	t.Parallel()
	m := newMesh()
	defer m.close()
	startPeer(t, m, 1)
	conn := dialAs(t, 1, startPeer(t, m, 2))
	if !receives(conn, "the rest", longWait) {
		t.Fatal("the hello was not echoed through a mesh without faults")
	}
	roundTrip := func(text string) time.Duration {
		start := time.Now()
		mustWrite(t, conn, text)
		// The echo is complete once the last 8 bytes of the text have come back.
		if !receives(conn, text[len(text)-8:], longWait) {
			t.Fatal("the data did not arrive over a slow link")
		}
		return time.Since(start)
	}
	// The delay applies to the text and again to its echo, so a round trip takes at least 2 * 60
	// ms.
	m.link(1, 2).Slow(60*time.Millisecond, 0)
	if took := roundTrip("delayed, there and back"); took < 120*time.Millisecond {
		t.Errorf("the round trip with a 60ms delay took %s, want at least 120ms", took)
	}
	// At 100 kB/s, 10 kB takes 100 ms in each direction.
	m.link(1, 2).Slow(0, 100_000)
	if took := roundTrip(strings.Repeat("x", 10_000) + "slow end"); took < 200*time.Millisecond {
		t.Errorf("echoing 10 kB at 100 kB/s took %s, want at least 200ms", took)
	}
}

func TestLink_ProxyDelaysAndCountsTheTrafficOfAnyServer(t *testing.T) {
	t.Parallel()
	m := newMesh()
	defer m.close()
	startPeer(t, m, 1)
	var link Link
	link.Slow(30*time.Millisecond, 0)
	addr, err := link.Proxy(t.Context(), m.nodes[1].Peer)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.DialTCP("tcp", nil, addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	start := time.Now()
	mustWrite(t, conn, "PING")
	echoed := receives(conn, "PING", longWait)
	if took := time.Since(start); !echoed || took < 60*time.Millisecond || link.Bytes() != 8 {
		t.Errorf("echoed = %v after %v and %d bytes, want an echo after at least 60ms and 8 bytes",
			echoed, took, link.Bytes())
	}
}

func TestMesh_ForwardsTheEndOfAStream(t *testing.T) {
	t.Parallel()
	m := newMesh()
	defer m.close()
	conn := dialAs(t, 1, startPeer(t, m, 2))
	mustWrite(t, conn, "the end")
	// The fake node closes the connection when it sees EOF, so ReadAll returns only if the proxy
	// forwards the EOF in both directions.
	conn.CloseWrite()
	conn.SetReadDeadline(time.Now().Add(longWait))
	all, err := io.ReadAll(conn)
	if err != nil || !strings.HasSuffix(string(all), "the end") {
		t.Errorf("reading to the end of the stream returned %q, %v; want all that was sent", all, err)
	}
}

// Closing the mesh must not wait for a connection that is blocked, or for one that has not sent its
// hello.
func TestMesh_CloseStopsAllGoroutines(t *testing.T) {
	t.Parallel()
	m := newMesh()
	to := startPeer(t, m, 2)
	held := dialAs(t, 1, to)
	m.Block(1, 2)
	mustWrite(t, held, "held")
	silent, err := net.Dial("tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	closed := make(chan struct{})
	go func() {
		m.close() // waits for every goroutine
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(longWait):
		t.Fatalf("close() did not return within %v", longWait)
	}
}
