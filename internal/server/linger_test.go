//go:build integration || long

package server_test

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check that a client receives its last replies when the server closes the connection,
// whether because of an error or a shutdown.
//
// harness.New runs a server in the test process with a fake clock. onDrivers runs a test once for
// each network driver, "loops" (event loops) and "streams" (goroutines per connection), and listen
// opens the TCP port of the server with that driver. dial opens a raw TCP connection to it, and
// stop shuts it down gracefully.

// keepSending writes text repeatedly until the connection is closed.
func keepSending(conn net.Conn, text string) {
	for {
		if _, err := io.WriteString(conn, text); err != nil {
			return
		}
	}
}

// Closing a socket while the client is still sending causes a TCP reset, which would discard the
// final error before the client reads it. To avoid that, the server must linger: it closes only its
// sending side, and discards further input for a while.
func TestLinger_ClientCanReadTheFinalReply(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.MaxConnections = 1 }})
		listen(h, driver)
		for _, test := range []struct{ name, first, want string }{
			{"protocol error", "*1\r\nx\r\n", "-ERR Protocol error: expected '$', got 'x'\r\n"},
			{"quit", "QUIT\r\n", "+OK\r\n"},
		} {
			conn := dial(h)
			write(t, conn, test.first)
			go keepSending(conn, strings.Repeat("PING\r\n", 100))
			// Read late, so that the client's writes arrive after the server has finished with the
			// connection.
			time.Sleep(20 * time.Millisecond)
			if out, err := io.ReadAll(conn); string(out) != test.want || err != nil {
				t.Errorf("%s: the client read %q, %v, want %q and EOF", test.name, out, err, test.want)
			}
			conn.Close()
			suite.Eventually(t, "the connection is closed", func() bool { return len(h.Server.Connections.Open()) == 0 })
		}
		dial(h)
		suite.Eventually(t, "the first connection is accepted",
			func() bool { return len(h.Server.Connections.Open()) == 1 })
		// The connection above occupies the only slot. A client that is rejected for exceeding
		// max-connections must also be able to read its error.
		other := dial(h)
		write(t, other, "PING\r\n")
		if out, err := io.ReadAll(other); !strings.HasPrefix(string(out), "-ERR max number of clients") || err != nil {
			t.Errorf("a connection over the limit read %q, %v, want the max clients error and EOF", out, err)
		}
	})
}

// withTLS returns an option that enables TLS with a self-signed certificate.
func withTLS(t *testing.T) func(*server.Options) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return func(o *server.Options) {
		o.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	}
}

func TestLinger_ClientCanReadTheFinalReplyOverTLS(t *testing.T) {
	h := harness.New(t, harness.Options{Server: withTLS(t)})
	listen(h, "")
	conn := tls.Client(dial(h), &tls.Config{InsecureSkipVerify: true})
	write(t, conn, "*1\r\nx\r\n")
	go keepSending(conn, strings.Repeat("PING\r\n", 100))
	time.Sleep(20 * time.Millisecond) // read late, as in the test above
	if out, err := io.ReadAll(conn); string(out) != "-ERR Protocol error: expected '$', got 'x'\r\n" || err != nil {
		t.Errorf("the client read %q, %v, want the protocol error and EOF", out, err)
	}
}

func TestReject_GivesTheReasonOnAPortWithTLS(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{
			Server: withTLS(t), Settings: func(c *config.Server) { c.MaxConnections = 1 },
		})
		listen(h, driver)
		dial(h)
		suite.Eventually(t, "the server is full", func() bool { return len(h.Server.Connections.Open()) == 1 })
		for name, wrap := range map[string]func(net.Conn) net.Conn{
			"TLS":       func(c net.Conn) net.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) },
			"plaintext": func(c net.Conn) net.Conn { return c },
		} {
			conn := wrap(dial(h))
			write(t, conn, "PING\r\n")
			if out, err := io.ReadAll(conn); string(out) != "-ERR max number of clients reached\r\n" || err != nil {
				t.Errorf("a %s client read %q, %v, want the max clients error and EOF", name, out, err)
			}
			conn.Close()
		}
		if out, err := io.ReadAll(dial(h)); len(out) > 0 || err != nil {
			t.Errorf("a client that never begins its handshake read %q, %v, want EOF", out, err)
		}
	})
}

// The server shuts down while every client has commands in flight. Each client must receive a reply
// for every command that was executed, followed by a clean EOF.
func TestStop_DoesNotLoseReplies(t *testing.T) {
	const clients, batch, batches = 16, 50, 4
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		var replies [clients]atomic.Int64
		var wg sync.WaitGroup
		for c := range clients {
			conn := dial(h)
			// window limits the number of batches of commands that the client has in flight.
			window := make(chan struct{}, batches)
			readerDone := make(chan struct{})
			wg.Go(func() {
				for {
					select {
					case window <- struct{}{}:
					case <-readerDone:
						return
					}
					io.WriteString(conn, strings.Repeat(fmt.Sprintf("INCR n%d\r\n", c), batch))
				}
			})
			wg.Go(func() {
				defer conn.Close()
				defer close(readerDone)
				for in := bufio.NewReader(conn); ; {
					line, err := in.ReadString('\n')
					if err != nil {
						if err != io.EOF || line != "" {
							t.Errorf("client %d read %q, %v, want a clean EOF", c, line, err)
						}
						return
					}
					if n := replies[c].Add(1); line != fmt.Sprintf(":%d\r\n", n) {
						t.Errorf("client %d: reply %d = %q, want the reply's own number", c, n, line)
					}
					if replies[c].Load()%batch == 0 {
						<-window
					}
				}
			})
		}
		suite.Eventually(t, "every client is served", func() bool {
			for c := range replies {
				if replies[c].Load() < 10*batch {
					return false
				}
			}
			return true
		})
		stop(h, harness.Timeout)
		wg.Wait()
		for c := range replies {
			if executed, got := readCounter(h, fmt.Sprintf("n%d", c)), replies[c].Load(); executed != got {
				t.Errorf("client %d: %d commands were executed, but %d replies were received", c, executed, got)
			}
		}
	})
}

// readCounter reads an integer directly from the partition's table, without going through a
// session.
func readCounter(h *harness.Harness, key string) (n int64) {
	p := h.Engine.Partition([]byte(key))
	hash := p.Table.Hash([]byte(key))
	stripe := p.Table.Stripe(hash)
	stripe.Lock()
	defer stripe.Unlock()
	var e store.Entry
	if stripe.Find(hash, []byte(key), &e) {
		fmt.Sscan(string(e.Value), &n)
	}
	return n
}

// Idle connections in a client's pool, which nobody is reading from, must not delay a restart.
func TestStop_DoesNotWaitForIdleConnections(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := harness.New(t, harness.Options{})
		listen(h, driver)
		dialRESP(h).Want("+PONG", "PING")
		h.Clock.Advance(2 * time.Second)
		if idle := h.Server.NowMs() - h.Server.Connections.Open()[0].Status.LastActive.Load(); idle < 2000 {
			t.Error("the session has been idle for less than 2s, want at least 2s")
		}
		if stop(h, harness.Timeout); len(h.Server.Connections.Open()) != 0 {
			t.Error("a connection is still open after Stop")
		}
	})
}
