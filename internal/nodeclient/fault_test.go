package nodeclient_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file tests how the client handles broken connections, invalid replies, and a Close while
// calls are pending. The fake server does not support sessions here, which would let it recognize a
// retried write. A write whose reply is lost therefore cannot be retried, and has an unknown
// outcome.
//
// bubble runs a test on a simulated clock, with a client c that is connected to a fake server s. An
// optional last argument adjusts the client's options. The tests inject faults in these ways:
//
//   - s.setIntercept installs a hook that sees each request first. The hook can append bytes to the
//     reply buffer fs.Out or close the connection fs, and returns true to skip the request.
//   - withholdReplies(s, op) makes the server accept requests for op without replying.
//   - s.Hello replaces the server's handshake reply, and s.DropConnections closes all connections.

// wantConnections checks how many connections the server has accepted so far.
func wantConnections(t *testing.T, s *fakeServer, want int64) {
	t.Helper()
	if got := s.Accepted.Load(); got != want {
		t.Errorf("the server accepted %d connections, want %d", got, want)
	}
}

func TestConnection_LossRetriesAReadAndLeavesAWriteUnknown(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		_, err := c.Put(context.Background(), "k", []byte("v"))
		must(t, err)
		// dropOnce makes the server close the connection on the next request, without executing it.
		dropOnce := func() {
			first := true
			s.setIntercept(func(fs *fakeSession, _ *wire.Request) bool {
				if !first {
					return false
				}
				first = false
				fs.Close()
				return true
			})
		}
		dropOnce()
		_, err = c.Put(context.Background(), "k", []byte("w"))
		e := wantErr(t, err, ErrUnknownOutcome)
		if !errors.Is(err, io.ErrUnexpectedEOF) || e.Node != "fake:1" {
			t.Errorf("the error is %v, want ErrUnexpectedEOF on node fake:1", err)
		}
		_, err = c.Increment(context.Background(), "n", 1)
		must(t, err)
		dropOnce()
		value, err := c.Get(context.Background(), "k") // a read is simply retried
		if err != nil || string(value) != "v" {
			t.Errorf(`Get() = %q, %v, want "v"`, value, err)
		}
		dropOnce()
		if results, err := c.GetBatch(context.Background(), []string{"k"}); err != nil || !results[0].Found() {
			t.Errorf("GetBatch() = %v, %v, want the key to be found", results, err)
		}
		// Expect the original connection and one more for each of the three drops.
		wantConnections(t, s, 4)
	})
}

func TestConnection_UnsentWriteIsRetried(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		withholdReplies(s, wire.OpPut)
		var wg sync.WaitGroup
		wg.Go(func() {
			_, err := c.Put(context.Background(), "sent", nil)
			wantErr(t, err, ErrUnknownOutcome)
		})
		synctest.Wait()
		wg.Go(func() { // blocks on MaxInFlight, so it is not sent
			if _, err := c.Increment(context.Background(), "waiting", 1); err != nil {
				t.Errorf("Increment() = %v, want success on the new connection", err)
			}
		})
		synctest.Wait()
		s.clearIntercept()
		s.DropConnections()
		wg.Wait()
		if n, err := c.Increment(context.Background(), "waiting", 0); n != 1 || err != nil {
			t.Errorf("the counter is %d (error: %v), want 1", n, err)
		}
	}, func(o *Options) { o.MaxInFlight = 1 })
}

func TestConnection_UnreachableServerIsDialedWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPipeServer(t)
		var mu sync.Mutex
		var dials []time.Time
		down := false
		c := open(t, s, func(o *Options) {
			o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				mu.Lock()
				defer mu.Unlock()
				dials = append(dials, time.Now())
				if down {
					return nil, errors.New("no route")
				}
				return s.DialPipe(ctx, network, address)
			}
		})
		must(t, c.Ping(context.Background()))
		mu.Lock()
		down = true
		mu.Unlock()
		s.DropConnections()
		synctest.Wait()
		began := time.Now()
		_, err := c.Put(context.Background(), "k", nil)
		e := wantErr(t, err, ErrUnavailable)
		// The call waits for a connection until the default timeout expires.
		if took := time.Since(began); took < 4*time.Second || took > 6*time.Second || e.Message == "" {
			t.Errorf("Put() = %v after %v, want an error with a message after 4s to 6s", err, took)
		}
		time.Sleep(time.Hour - time.Since(began))
		mu.Lock()
		if n := len(dials); n < 1000 || n > 4000 { // one dial every one to two seconds
			t.Errorf("got %d dials in an hour, want 1000 to 4000", n)
		}
		longest := retry.DialPauses.Last
		// Skip the early dials, during which the backoff is still growing. Jitter shortens each
		// later pause by up to half.
		for i := 20; i < len(dials)-1; i++ {
			if gap := dials[i+1].Sub(dials[i]); gap < longest/2 || gap > longest {
				t.Errorf("the pause after dial %d is %v, want %v to %v", i, gap, longest/2, longest)
				break
			}
		}
		down = false
		mu.Unlock()
		_, err = c.Put(context.Background(), "k", nil) // waits for the connection
		must(t, err)
		must(t, c.Close())
		s.Stop()
	})
}

func TestConnection_RejectedLoginOnReconnectFailsImmediately(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.Hello = func(wire.ClientHello) wire.ServerHello {
			return wire.ServerHello{Status: wire.Unauthenticated, Message: "user was removed"}
		}
		s.DropConnections()
		synctest.Wait()
		time.Sleep(time.Second)
		began := time.Now()
		_, err := c.Get(context.Background(), "k")
		if e := wantErr(t, err, ErrUnauthenticated); e.Message != "user was removed" || e.Op != "GET" {
			t.Errorf("the error is %+v, want GET with the server's message", e)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("Get() failed after %v, want it to fail immediately", took)
		}
	})
}

func TestConnection_IsClosedOnGarbageFromTheServer(t *testing.T) {
	// frame encodes a reply and then overwrites its flags, which are in byte 5.
	frame := func(kind, flags byte, status uint16, id uint32, body ...byte) []byte {
		r := wire.Response{Kind: kind, Flags: 0, Status: wire.Status(status), ID: id, Body: body}
		b := r.Append(nil)
		b[5] = flags
		return b
	}
	// The arguments of frame are the kind, the flags, the status, the request ID and the body. The
	// raw byte cases start with a 4-byte frame length.
	for name, garbage := range map[string][]byte{
		"an HTTP reply":               []byte("HTTP/1.1 400 Bad Request\r\n\r\n"),
		"a frame of 4 GiB":            {0xFF, 0xFF, 0xFF, 0xFF, 0, 0},
		"a frame of no bytes":         {0, 0, 0, 0},
		"a reply with an unknown ID":  frame(0, 0, 0, 0xABCD1234),
		"a stale reply with ID 0":     frame(0, 0, 0, 0),
		"an error for the connection": frame(0, 0, uint16(wire.TooLarge), 0, []byte("too much")...),
		"unknown flags":               frame(0, 0xFF, 0, 0),
		"truncated header fields":     frame(0, 1, 0, 0, 1, 2, 3),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
				s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
					if s.Accepted.Load() > 1 {
						return false
					}
					fs.Out = append(fs.Out, garbage...)
					return true
				})
				_, err := c.Get(context.Background(), "k")
				wantErr(t, err, ErrNotFound) // retried on a new connection
				wantConnections(t, s, 2)
			})
		})
	}
}

func TestConnection_MalformedReplyToAWriteIsAnUnknownOutcome(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			reply := wire.Response{ID: r.ID}
			b := reply.Append(nil)
			b[5] = 0xFF // unknown flags
			fs.Out = append(fs.Out, b...)
			return true
		})
		_, err := c.Put(context.Background(), "k", nil)
		wantErr(t, err, ErrUnknownOutcome)
	})
}

func TestConnection_MalformedBodyFailsOnlyItsOwnCall(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			if r.Op == wire.OpPut {
				return false
			}
			// The frame is valid, but three bytes are not a valid body for any of the calls below.
			fs.Out = wire.AppendReply(fs.Out, r.ID, wire.OK, 0, []byte{1, 2, 3})
			return true
		})
		ctx := context.Background()
		_, err := c.Increment(ctx, "k", 1)
		wantErr(t, err, ErrProtocol)
		_, err = c.TTL(ctx, "k")
		wantErr(t, err, ErrProtocol)
		_, err = c.GetBatch(ctx, []string{"k"})
		wantErr(t, err, ErrProtocol)
		_, err = c.Topology(ctx)
		wantErr(t, err, ErrProtocol)
		for _, err := range c.Scan(ctx) {
			wantErr(t, err, ErrProtocol)
		}
		_, err = c.Put(ctx, "k", nil)
		must(t, err)
		wantConnections(t, s, 1)
	})
}

func TestConnection_UnknownFrameKindIsIgnored(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		s.setIntercept(func(fs *fakeSession, r *wire.Request) bool {
			unknown := wire.Response{Kind: 7, Body: []byte("something new")}
			fs.Out = unknown.Append(fs.Out)
			return false
		})
		_, err := c.Put(context.Background(), "k", nil)
		must(t, err)
	})
}

// oneByteConn is a net.Conn whose Read returns at most one byte at a time.
type oneByteConn struct{ net.Conn }

func (c oneByteConn) Read(b []byte) (int, error) { return c.Conn.Read(b[:min(1, len(b))]) }

func TestConnection_RepliesMayComeByteByByte(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		for i := range 20 {
			value := bytes.Repeat([]byte{byte(i)}, i*100)
			_, err := c.Put(context.Background(), "k", value)
			must(t, err)
			got, err := c.Get(context.Background(), "k")
			if err != nil || !bytes.Equal(got, value) {
				t.Fatalf("Get() returned %d bytes, %v, want the stored value", len(got), err)
			}
		}
	}, func(o *Options) {
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := dial(ctx, network, address)
			return oneByteConn{nc}, err
		}
	})
}

func TestConnection_CallsTimeOutIfTheServerStopsReading(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		stuck := make(chan struct{})
		s.setIntercept(func(*fakeSession, *wire.Request) bool { <-stuck; return true })
		var wg sync.WaitGroup
		for i := range 20 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				began := time.Now()
				_, err := c.Put(ctx, "k", make([]byte, i*10_000))
				if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Second {
					t.Errorf("Put() = %v after %v, want DeadlineExceeded after 1s", err, time.Since(began))
				}
			})
		}
		wg.Wait()
		close(stuck)
	})
}

func TestClose_AbortsPendingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPipeServer(t)
		c := open(t, s, func(o *Options) { o.MaxInFlight = 2 })
		withholdReplies(s, wire.OpPut)
		var wg sync.WaitGroup
		var mu sync.Mutex
		unknown := 0
		closed := 0
		for range 5 { // two are sent, three block on MaxInFlight
			wg.Go(func() {
				_, err := c.Put(context.Background(), "k", nil)
				mu.Lock()
				defer mu.Unlock()
				if !errors.Is(err, ErrClosed) {
					t.Errorf("Put() = %v, want ErrClosed", err)
				}
				if errors.Is(err, ErrUnknownOutcome) {
					unknown++
				} else {
					closed++
				}
			})
		}
		synctest.Wait()
		must(t, c.Close())
		must(t, c.Close())
		wg.Wait()
		if unknown != 2 || closed != 3 {
			t.Errorf("%d calls have an unknown outcome and %d were only closed, want 2 and 3", unknown, closed)
		}
		_, err := c.Get(context.Background(), "k")
		wantErr(t, err, ErrClosed)
		s.Stop()
	})
}

func TestClose_AbortsCallsThatWaitForAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPipeServer(t)
		c := open(t, s)
		s.Stop()
		result := make(chan error)
		go func() { _, err := c.Put(context.Background(), "k", nil); result <- err }()
		synctest.Wait()
		must(t, c.Close())
		wantErr(t, <-result, ErrClosed)
	})
}

func TestClose_AbortsAStalledHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPipeServer(t)
		var stalled []net.Conn
		stall := false
		c := open(t, s, func(o *Options) {
			o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if stall {
					clientEnd, serverEnd := net.Pipe()
					stalled = append(stalled, serverEnd)
					return clientEnd, nil
				}
				return s.DialPipe(ctx, network, address)
			}
		})
		stall = true
		s.DropConnections()
		time.Sleep(time.Second)
		began := time.Now()
		must(t, c.Close())
		if time.Since(began) != 0 {
			t.Errorf("Close() took %v, want it not to wait for the handshake", time.Since(began))
		}
		if len(stalled) == 0 {
			t.Error("the client did not reconnect, so no handshake stalled")
		}
		s.Stop()
	})
}

func TestConnection_ReconnectsAfterAServerRestart(t *testing.T) {
	s := newFakeServer(t)
	c := open(t, s)
	ctx := context.Background()
	for i := range 5 {
		_, err := c.Put(ctx, "k", []byte(fmt.Sprint(i)))
		if err != nil && !errors.Is(err, ErrUnknownOutcome) {
			t.Fatal(err)
		}
		s.Stop()
		got := make(chan error)
		go func() { _, err := c.Get(ctx, "k"); got <- err }()
		s.restart()
		must(t, <-got)
	}
}

// A standalone server reports a new cluster ID after its data has been deleted. The client must
// reconnect to it, although it would reject a different ID from any other address.
func TestConnection_ServerWithANewClusterIDIsAccepted(t *testing.T) {
	bubble(t, func(t *testing.T, s *fakeServer, c *Client) {
		_, err := c.Put(context.Background(), "k", nil)
		must(t, err)
		s.Hello = func(wire.ClientHello) wire.ServerHello {
			return wire.ServerHello{Version: 1, Limits: wire.DefaultLimits(), ClusterID: "new"}
		}
		s.DropConnections()
		synctest.Wait()
		_, err = c.Get(context.Background(), "k")
		must(t, err)
	})
}

func TestConnection_SecondAddressTakesOver(t *testing.T) {
	first := newFakeServer(t)
	second := newFakeServer(t)
	c := open(t, first, func(o *Options) { o.Addresses = append(o.Addresses, second.address()) })
	ctx := context.Background()
	must(t, c.Ping(ctx))
	first.Stop()
	must(t, c.Ping(ctx))
	if second.Requests.Load() == 0 {
		t.Fatal("the second server received no requests, want it to take over")
	}
}

// A hung node accepts connections but never completes the TLS handshake.
func TestConnection_TLSHandshakeWithAHungNodeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silent []net.Conn
		opts := Options{Addresses: []string{"silent:1"}, TLS: &tls.Config{InsecureSkipVerify: true}, DialTimeout: time.Second}
		opts.Dial = func(context.Context, string, string) (net.Conn, error) {
			clientEnd, serverEnd := net.Pipe()
			silent = append(silent, serverEnd)
			return clientEnd, nil
		}
		for range 200 { // the handshake races with its timeout, so try many times
			_, err := Open(context.Background(), opts)
			wantErr(t, err, ErrUnavailable)
		}
		for _, nc := range silent {
			nc.Close()
		}
	})
}

func TestConnection_CallWaitsUntilAFailedConnectionIsReplaced(t *testing.T) {
	bubble(t, func(t *testing.T, _ *fakeServer, c *Client) {
		cl := inner(c).Begin(wire.OpGet, "k")
		defer inner(c).Release(cl)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		cn, err := inner(c).Connection(ctx, cl)
		if err != nil {
			t.Fatal(err)
		}
		cn.SetErr(net.ErrClosed) // the link's goroutine has not noticed the failure yet
		// Nothing replaces the connection in this test, so the call must wait until its deadline.
		if again, err := inner(c).Connection(ctx, cl); err == nil {
			t.Errorf("connection() succeeded (returned the failed connection: %v), want a timeout", again == cn)
		}
		cn.SetErr(nil)
	})
}
