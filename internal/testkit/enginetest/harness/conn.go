package harness

import (
	"context"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

var clientAddr = netip.MustParseAddrPort("127.0.0.1:4000")

// A Conn is a client session that the test drives directly, playing the role of the driver (the
// event loop that normally feeds a session its input and sends its output). The session makes
// progress only during calls to Conn's methods. The methods of the embedded Client run it until
// their requests have completed.
//
// A reply can be held up in two ways. A deferred reply is completed later by another goroutine, and
// arrives on Delivered. A delayed reply is complete, but must wait until the log is durable.
// Exchange and Settle wait for both kinds, whereas Try, Ready and Poll never wait.
type Conn struct {
	*resptest.Client
	Harness *Harness
	Session *session.Session
	// Delivered holds deferred replies that are complete but have not been passed to the session
	// yet.
	Delivered chan *session.PendingReply
	// LargestReply is the size of the largest frame that RoundTrip has received.
	LargestReply int
	// SocketHasInput pretends that the client has sent input that the driver has not read yet.
	SocketHasInput bool

	out    []byte // output collected from the session but not yet read by the test
	lastID uint32 // ID of the most recent native request
}

// Connect opens a session whose client has the address 127.0.0.1:4000.
func (h *Harness) Connect() *Conn {
	h.T.Helper()
	c := &Conn{Harness: h, Delivered: make(chan *session.PendingReply, 1<<16)}
	c.Client = resptest.New(h.T, &transport{conn: c})
	ses, rejection := h.Server.Admit(clientAddr, clientAddr, c)
	if ses == nil {
		h.T.Fatalf("Admit() rejected the connection: %s", rejection.String())
	}
	ses.RedisCluster = h.RedisCluster
	c.Session = ses
	h.T.Cleanup(func() { h.Server.Remove(ses) })
	return c
}

// Dial opens a session that runs on its own goroutines, behind an in-memory pipe. Use it for a
// client that must make progress while the test is working with another client.
func (h *Harness) Dial() *resptest.Client {
	options := h.Server.DriverOptions(session.ClientPort)
	driver := netloop.NewStreams(options)
	clientEnd, serverEnd := net.Pipe()
	driver.Serve(serverEnd, func(socket netloop.Socket) netloop.Session {
		ses, _ := options.Host.Accept(socket, clientAddr, clientAddr)
		return ses
	})
	h.T.Cleanup(func() {
		clientEnd.Close()
		h.Engine.Cancel() // abort any scripts that are still running
		ctx, cancel := context.WithTimeout(context.Background(), Timeout)
		defer cancel()
		if err := driver.Stop(ctx); err != nil {
			h.T.Errorf("closing a session: %v", err)
		}
	})
	return resptest.New(h.T, clientEnd)
}

// The following methods implement the callbacks that a session expects from its driver.

func (c *Conn) Deliver(w *session.PendingReply) { c.Delivered <- w }
func (c *Conn) Disconnect()                     {}
func (c *Conn) HasInput() bool                  { return c.SocketHasInput }
func (c *Conn) Trim()                           { c.Session.Trim() }

// Exchange feeds raw bytes to the session, waits until no request is in flight, and returns all
// output.
func (c *Conn) Exchange(input string) string {
	c.Session.Input([]byte(input))
	c.Settle()
	return c.Take()
}

// Try sends inline commands and returns the replies that are ready, without waiting for the others.
func (c *Conn) Try(lines ...string) string { return c.TryRaw(resptest.Inline(lines...)) }

// TryRaw is like Try, but sends raw bytes.
func (c *Conn) TryRaw(input string) string {
	c.Session.Input([]byte(input))
	return c.Ready()
}

// Ready returns the replies that are ready, without waiting for the others.
func (c *Conn) Ready() string {
	c.Poll()
	return c.Take()
}

// Pushed waits for all requests in flight, and returns their replies along with the push messages
// that have arrived so far.
func (c *Conn) Pushed() string {
	c.Poll()
	c.Settle()
	return c.Take()
}

// BeforeSync is like Exchange, but for tests with a stalled disk. It returns only the output that
// does not have to wait for the log to be synced.
func (c *Conn) BeforeSync(input string) string {
	c.Session.Input([]byte(input))
	for c.Session.Queue.Open > 0 {
		c.Session.Complete(<-c.Delivered)
	}
	c.Session.Resume()
	c.FlushLog()
	return c.Take()
}

// Poll runs the session until it can make no more progress without blocking.
func (c *Conn) Poll() {
	for {
		for len(c.Delivered) > 0 {
			c.Session.Complete(<-c.Delivered)
		}
		if !c.Session.CanResume() {
			return
		}
		c.Session.Resume()
	}
}

// SetLarge sets key to a string of the given size.
func (c *Conn) SetLarge(key string, size int) {
	c.T.Helper()
	c.Want("+OK", "SET", key, strings.Repeat("x", size))
}

// CopiedBytes returns the total size of the copies held for the connection's pending reads. It
// reads an unexported field through reflection, because a leak in this counter would not affect any
// reply until much later.
func (c *Conn) CopiedBytes() int {
	reader := reflect.ValueOf(c.Session.Engine).Elem().FieldByName("reader")
	return int(reader.FieldByName("copiedBytes").Int())
}

// Settle runs the session until no request is in flight and no reply is waiting for the log.
func (c *Conn) Settle() {
	c.T.Helper()
	expired := time.After(Timeout)
	c.FlushLog()
	for {
		// Gate.Delayed holds the replies that are waiting for the log to become durable.
		for c.Collect(); len(c.Session.Gate.Delayed) > 0; c.Collect() {
			c.awaitLog()
		}
		// Queue.Open counts the requests in flight. A paused session may still have input to
		// process, unless it is closing.
		if c.Session.Queue.Open == 0 && (!c.Session.Paused() || c.Session.Closing()) {
			return
		}
		if c.Session.CanResume() {
			c.Session.Resume()
			c.FlushLog()
			continue
		}
		select {
		case w := <-c.Delivered:
			c.Session.Complete(w)
			if len(c.Delivered) == 0 {
				c.Session.Resume()
				c.FlushLog()
			}
		case <-expired:
			c.T.Fatalf("timed out with %d requests in flight (session paused: %v)",
				c.Session.Queue.Open, c.Session.Paused())
		}
	}
}

// FlushLog writes the log up to the position that the pending replies depend on, as a driver does
// at the end of each iteration.
func (c *Conn) FlushLog() {
	if !c.Harness.Server.HasNode() {
		return
	}
	if err := c.Harness.Server.Local.Log.FlushLog(c.Session.Gate.Until); err != nil {
		c.T.Error(err)
	}
}

// awaitLog waits until the log is durable up to the position that the oldest delayed replies need.
func (c *Conn) awaitLog() {
	durable := make(chan struct{})
	c.Harness.Server.Local.Log.NotifyDurable(c.Session.Gate.Delayed[0].Pos, func() { close(durable) })
	select {
	case <-durable:
	case <-time.After(Timeout):
		c.T.Fatal("timed out waiting for the log to become durable")
	}
}

// Collect moves the session's output into the Conn's buffer, in the way that a driver would send it
// to the socket.
func (c *Conn) Collect() {
	for out := c.Session.NextOutput(); out != nil; out = c.Session.NextOutput() {
		c.out = append(c.out, out...)
		c.reuse(out)
	}
}

// Discard throws away the session's pending output and returns its size.
func (c *Conn) Discard() (size int) {
	for out := c.Session.NextOutput(); out != nil; out = c.Session.NextOutput() {
		size += len(out)
		c.reuse(out)
	}
	return size
}

// reuse returns an output buffer to the session, as an event loop does after sending it.
func (c *Conn) reuse(buf []byte) {
	if c.Session.Out.Buf == nil {
		c.Session.Out.Buf = buf[:0]
	}
}

// Take returns and clears the output produced so far, without running the session.
func (c *Conn) Take() string {
	c.Collect()
	out := string(c.out)
	c.out = c.out[:0]
	return out
}
