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

// Conn is a session that the test drives: it runs only inside the methods of Conn. The methods of the embedded
// client run it until its requests are complete.
type Conn struct {
	*resptest.Client
	Harness *Harness
	Session *session.Session
	// Delivered has the deferred replies that are complete, and that the session has not seen yet.
	Delivered chan *session.PendingReply
	// LargestReply is the size of the largest frame that RoundTrip has received.
	LargestReply int

	out    []byte // taken from the session, but not yet by the test
	lastID uint32 // of the last native request
}

// Connect opens a session whose client has the address 127.0.0.1:4000.
func (h *Harness) Connect() *Conn {
	h.T.Helper()
	c := &Conn{Harness: h, Delivered: make(chan *session.PendingReply, 1<<16)}
	c.Client = resptest.New(h.T, &transport{conn: c})
	ses, refused := h.Server.Admit(clientAddr, clientAddr, c)
	if ses == nil {
		h.T.Fatalf("connection refused: %s", refused.String())
	}
	ses.RedisCluster = h.RedisCluster
	c.Session = ses
	h.T.Cleanup(func() { h.Server.Remove(ses) })
	return c
}

// Dial opens a session that runs on goroutines of its own, behind a pipe in memory. Use it for a client that must
// make progress while the test talks to another one.
func (h *Harness) Dial() *resptest.Client {
	options := h.Server.DriverOptions(session.ClientPort)
	driver := netloop.NewStreams(options)
	ours, theirs := net.Pipe()
	driver.Serve(theirs, func(socket netloop.Socket) netloop.Session {
		ses, _ := options.Host.Accept(socket, clientAddr, clientAddr)
		return ses
	})
	h.T.Cleanup(func() {
		ours.Close()
		h.Engine.Cancel() // ends the scripts that still run
		ctx, cancel := context.WithTimeout(context.Background(), Timeout)
		defer cancel()
		if err := driver.Stop(ctx); err != nil {
			h.T.Errorf("closing a session: %v", err)
		}
	})
	return resptest.New(h.T, ours)
}

// The session calls these methods of its driver.

func (c *Conn) Deliver(w *session.PendingReply) { c.Delivered <- w }
func (c *Conn) Disconnect()                     {}
func (c *Conn) Trim()                           { c.Session.Trim() }

// Exchange gives the session raw bytes, and returns all its output once no request is in flight.
func (c *Conn) Exchange(input string) string {
	c.Session.Input([]byte(input))
	c.Settle()
	return c.Take()
}

// Try sends inline commands, and returns the replies that are ready without waiting.
func (c *Conn) Try(lines ...string) string { return c.TryRaw(resptest.Inline(lines...)) }

// TryRaw is Try for raw bytes.
func (c *Conn) TryRaw(input string) string {
	c.Session.Input([]byte(input))
	return c.Ready()
}

// Ready returns the replies that are ready without waiting.
func (c *Conn) Ready() string {
	c.Poll()
	return c.Take()
}

// Pushed returns the messages that have arrived so far, and the replies to all requests in flight.
func (c *Conn) Pushed() string {
	c.Poll()
	c.Settle()
	return c.Take()
}

// BeforeSync is Exchange for a hanging disk: it returns the output that does not wait for the log.
func (c *Conn) BeforeSync(input string) string {
	c.Session.Input([]byte(input))
	for c.Session.Queue.Open > 0 {
		c.Session.Complete(<-c.Delivered)
	}
	c.Session.Resume()
	c.FlushLog()
	return c.Take()
}

// Poll runs the session until it has to wait.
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

// SetLarge sets a key to a string of this size.
func (c *Conn) SetLarge(key string, size int) {
	c.T.Helper()
	c.Want("+OK", "SET", key, strings.Repeat("x", size))
}

// CopiedBytes returns the size of the copies of the connection's waiting reads. It reads a private field, because
// a counter that leaks shows in no reply until much later.
func (c *Conn) CopiedBytes() int {
	reader := reflect.ValueOf(c.Session.Engine).Elem().FieldByName("reader")
	return int(reader.FieldByName("copiedBytes").Int())
}

// Settle runs the session until no request is in flight, and no reply waits for the log.
func (c *Conn) Settle() {
	c.T.Helper()
	expired := time.After(Timeout)
	c.FlushLog()
	for {
		for c.Collect(); len(c.Session.Gate.Delayed) > 0; c.Collect() {
			c.awaitLog()
		}
		if c.Session.Queue.Open == 0 && (!c.Session.Paused || c.Session.Closing) {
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
			c.T.Fatalf("%d requests still wait, parked=%v", c.Session.Queue.Open, c.Session.Paused)
		}
	}
}

// FlushLog writes the log as far as the replies need it, as a driver does at the end of a turn.
func (c *Conn) FlushLog() {
	if !c.Harness.Server.HasNode() {
		return
	}
	if err := c.Harness.Server.Local.Log.FlushLog(c.Session.Gate.Until); err != nil {
		c.T.Error(err)
	}
}

// awaitLog waits until the oldest held replies may be sent.
func (c *Conn) awaitLog() {
	safe := make(chan struct{})
	c.Harness.Server.Local.Log.NotifyDurable(c.Session.Gate.Delayed[0].Pos, func() { close(safe) })
	select {
	case <-safe:
	case <-time.After(Timeout):
		c.T.Fatal("the log is not durable in time")
	}
}

// Collect takes the session's output, as a driver does when it sends it.
func (c *Conn) Collect() {
	for out := c.Session.NextOutput(); out != nil; out = c.Session.NextOutput() {
		c.out = append(c.out, out...)
		c.reuse(out)
	}
}

// Discard drops the output so far, and returns its size.
func (c *Conn) Discard() (size int) {
	for out := c.Session.NextOutput(); out != nil; out = c.Session.NextOutput() {
		size += len(out)
		c.reuse(out)
	}
	return size
}

// reuse gives the session a buffer again, as a loop does.
func (c *Conn) reuse(buf []byte) {
	if c.Session.Out.Buf == nil {
		c.Session.Out.Buf = buf[:0]
	}
}

// Take returns the output so far, without running the session.
func (c *Conn) Take() string {
	c.Collect()
	out := string(c.out)
	c.out = c.out[:0]
	return out
}
