//go:build integration || long

package server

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
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// keepSending writes until the connection ends.
func keepSending(conn net.Conn, text string) {
	for {
		if _, err := io.WriteString(conn, text); err != nil {
			return
		}
	}
}

// A reset would destroy the error on its way to a client that has more to say.
func TestLinger_ClientCanReadWhyItsConnectionEnds(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{settings: func(c *config.Server) { c.MaxConnections = 1 }})
		h.listen(driver)
		for _, test := range []struct{ name, first, want string }{
			{"protocol error", "*1\r\nx\r\n", "-ERR Protocol error: expected '$', got 'x'\r\n"},
			{"quit", "QUIT\r\n", "+OK\r\n"},
		} {
			conn := h.dial()
			write(t, conn, test.first)
			go keepSending(conn, strings.Repeat("PING\r\n", 100))
			time.Sleep(20 * time.Millisecond) // the client reads late: what it sends meets a connection that is over
			if out, err := io.ReadAll(conn); string(out) != test.want || err != nil {
				t.Errorf("%s: the client read %q, %v, want %q and EOF", test.name, out, err, test.want)
			}
			conn.Close()
			h.await("the connection has gone", func() bool { return len(h.srv.Shared.Sessions.Open()) == 0 })
		}
		h.dial()
		h.await("the first connection is in", func() bool { return len(h.srv.Shared.Sessions.Open()) == 1 })
		other := h.dial()
		write(t, other, "PING\r\n")
		if out, err := io.ReadAll(other); !strings.HasPrefix(string(out), "-ERR max number of clients") || err != nil {
			t.Errorf("one connection too many: %q, %v", out, err)
		}
	})
}

// withTLS gives a server a certificate.
func withTLS(t *testing.T) func(*Options) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return func(o *Options) {
		o.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	}
}

func TestLinger_ClientCanReadWhyItsConnectionEndsOverTLS(t *testing.T) {
	h := newHarness(t, harnessOptions{server: withTLS(t)})
	h.listen("")
	conn := tls.Client(h.dial(), &tls.Config{InsecureSkipVerify: true})
	write(t, conn, "*1\r\nx\r\n")
	go keepSending(conn, strings.Repeat("PING\r\n", 100))
	time.Sleep(20 * time.Millisecond) // the client reads late, as above
	if out, err := io.ReadAll(conn); string(out) != "-ERR Protocol error: expected '$', got 'x'\r\n" || err != nil {
		t.Errorf("the client read %q, %v, want the protocol error and EOF", out, err)
	}
}

// Clients that always have commands under way get a reply for each one that was executed, and then the connection's end.
func TestStop_LosesNoReply(t *testing.T) {
	const clients, batch, batches = 16, 50, 4
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		var replies [clients]atomic.Int64
		var wg sync.WaitGroup
		for c := range clients {
			conn := h.dial()
			room := make(chan struct{}, batches)
			gone := make(chan struct{})
			wg.Go(func() {
				for {
					select {
					case room <- struct{}{}:
					case <-gone:
						return
					}
					io.WriteString(conn, strings.Repeat(fmt.Sprintf("INCR n%d\r\n", c), batch))
				}
			})
			wg.Go(func() {
				defer conn.Close()
				defer close(gone)
				for in := bufio.NewReader(conn); ; {
					line, err := in.ReadString('\n')
					if err != nil {
						if err != io.EOF || line != "" {
							t.Errorf("client %d: %q, %v", c, line, err)
						}
						return
					}
					if n := replies[c].Add(1); line != fmt.Sprintf(":%d\r\n", n) {
						t.Errorf("client %d: reply %d is %q", c, n, line)
					}
					if replies[c].Load()%batch == 0 {
						<-room
					}
				}
			})
		}
		h.await("every client is served", func() bool {
			for c := range replies {
				if replies[c].Load() < 10*batch {
					return false
				}
			}
			return true
		})
		h.stop(timeout)
		wg.Wait()
		for c := range replies {
			if executed, got := h.counter(fmt.Sprintf("n%d", c)), replies[c].Load(); executed != got {
				t.Errorf("client %d: %d commands were executed, %d answered", c, executed, got)
			}
		}
	})
}

// counter reads an integer from the table, past sessions.
func (h *harness) counter(key string) (n int64) {
	p := h.engine().partition([]byte(key))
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

// Connections of a pool that nobody reads from must not delay a restart.
func TestStop_DoesNotWaitForIdleConnections(t *testing.T) {
	onDrivers(t, func(t *testing.T, driver string) {
		h := newHarness(t, harnessOptions{})
		h.listen(driver)
		conn := h.dial()
		write(t, conn, "PING\r\n")
		if _, err := io.ReadFull(conn, make([]byte, len("+PONG\r\n"))); err != nil {
			t.Fatal(err)
		}
		h.clock.Advance(2 * time.Second)
		if idle := h.srv.Shared.NowMs() - h.srv.Shared.Sessions.Open()[0].Status.LastActive.Load(); idle < 2000 {
			t.Error("the session counts as busy")
		}
		if h.stop(timeout); len(h.srv.Shared.Sessions.Open()) != 0 {
			t.Error("a connection is left")
		}
	})
}
