package network

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

// These tests cover WithRawCalls, which wraps a TCP connection to read and write with raw system
// calls that bypass the Go scheduler. The wrapper must be indistinguishable from an ordinary
// net.Conn, including in its errors.

// tcpPair returns both ends of a loopback TCP connection.
func tcpPair() (a, b *net.TCPConn, err error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if a, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		return nil, nil, err
	}
	b, err = l.AcceptTCP()
	return a, b, err
}

// rawPair returns both ends of a loopback connection, the first of them wrapped by WithRawCalls.
func rawPair(t *testing.T) (raw net.Conn, other *net.TCPConn) {
	t.Helper()
	a, b, err := tcpPair()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return WithRawCalls(a), b
}

func TestRawCalls_SatisfyNetConnContract(t *testing.T) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		a, b, err := tcpPair()
		if err != nil {
			return nil, nil, nil, err
		}
		return WithRawCalls(a), WithRawCalls(b), func() { a.Close(); b.Close() }, nil
	})
}

func TestRawCalls_WriteLargerThanTheSocketsBuffersArrivesWhole(t *testing.T) {
	c, other := rawPair(t)
	sent := make([]byte, 16<<20)
	rand.Read(sent)
	go func() {
		if n, err := c.Write(sent); n != len(sent) || err != nil {
			t.Errorf("Write() = %d, %v, want %d, nil", n, err, len(sent))
		}
		c.Close()
	}()
	if got, err := io.ReadAll(WithRawCalls(other)); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("ReadAll() returned %d bytes and error %v, want the %d bytes that were sent",
			len(got), err, len(sent))
	}
}

func TestRawCalls_ErrorsMatchPackageNet(t *testing.T) {
	wantOpError := func(err error, op string, cause error) {
		t.Helper()
		if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != op || e.Addr == nil || !errors.Is(err, cause) {
			t.Errorf("error = %v, want a *net.OpError for %s that wraps %v", err, op, cause)
		}
	}
	c, other := rawPair(t)
	b := make([]byte, 1)
	// A deadline in the past makes the read fail immediately.
	c.SetDeadline(time.Unix(1, 0))
	_, err := c.Read(b)
	wantOpError(err, "read", os.ErrDeadlineExceeded)
	c.SetDeadline(time.Time{})
	// With a linger time of zero, Close resets the connection.
	other.SetLinger(0)
	other.Close()
	_, err = c.Read(b)
	wantOpError(err, "read", syscall.ECONNRESET)
	_, err = c.Write(b)
	// The kernel reports the reset only once, so the write fails with EPIPE instead.
	wantOpError(err, "write", syscall.EPIPE)
	c.Close()
	_, err = c.Write(b)
	wantOpError(err, "write", net.ErrClosed)
}

func TestRawCalls_AllocateNothing(t *testing.T) {
	c, other := rawPair(t)
	peer := WithRawCalls(other)
	b := make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { c.Write(b); peer.Read(b) }); n != 0 {
		t.Errorf("a write and a read allocated %v times, want 0", n)
	}
}
