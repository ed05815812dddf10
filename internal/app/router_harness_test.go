//go:build integration || long

package app_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.Overlap(8)
	debug.SetGCPercent(400) // the heap is small, so the default would collect very often
	goleak.VerifyTestMain(m)
}

// waitLimit bounds every wait of these tests for something that must happen.
const waitLimit = time.Minute

// logBuffer collects a router's log.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// testRouter is a router in front of a fake cluster.
type testRouter struct {
	*app.Router
	t   testing.TB
	log *logBuffer
	// cutOff means that the router was closed with requests in flight, so its counters do not return to zero.
	cutOff bool
}

// startRouter starts a router on free ports of the loopback, and stops it when the
// test ends.
func startRouter(t testing.TB, b proxy.Client, change ...func(*config.Router)) *testRouter {
	t.Helper()
	open := func(context.Context) (proxy.Client, error) {
		if b == nil {
			return nil, errors.New("no cluster in this test")
		}
		return b, nil
	}
	r := launch(t, app.RouterTo(open, 10*time.Millisecond), "fake:1", change)
	if b != nil {
		r.eventually("the cluster is reached", func() bool { return r.State().Ready })
	}
	return r
}

// launch starts a router on the test's network, and does not wait for its cluster.
func launch(t testing.TB, o app.RouterOptions, cluster string, change []func(*config.Router)) *testRouter {
	t.Helper()
	s := config.DefaultRouter()
	s.Front.Addr = "127.0.0.1:0"
	s.Front.AdminAddr = ""
	s.Cluster = cluster
	for _, f := range change {
		f(&s)
	}
	log := &logBuffer{}
	o.Settings = s
	o.Network = bubble.Network(t)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.NewTextHandler(log, nil)))
	r, err := app.StartRouter(o)
	if err != nil {
		t.Fatal(err)
	}
	tr := &testRouter{Router: r, t: t, log: log}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		if err := r.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
		if tr.cutOff {
			return
		}
		if n := r.Server().Stats().InFlight; n != 0 {
			t.Errorf("%d requests are counted as in flight behind the end", n)
		}
		if n := r.Server().Stats().OutputBytes; n != 0 {
			t.Errorf("%d bytes of replies are counted as held behind the end", n)
		}
		for p := range metrics.Protocols {
			if n := r.Server().Stats().Connections[p.String()]; n != 0 {
				t.Errorf("%d connections of protocol %s are counted behind the end", n, p)
			}
		}
	})
	return tr
}

// eventually waits for a condition.
func (r *testRouter) eventually(what string, holds func() bool) {
	r.t.Helper()
	suite.Eventually(r.t, what, holds)
}

// connections is how many connections are open.
func (r *testRouter) connections() (n int64) {
	for _, open := range r.Server().Stats().Connections {
		n += open
	}
	return n
}

// raw is a RESP connection without a client library.
type raw struct {
	t testing.TB
	net.Conn
	in *bufio.Reader
}

func (r *testRouter) dial() *raw {
	r.t.Helper()
	c, err := bubble.Dial(r.t, r.Addr())
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitLimit))
	return &raw{t: r.t, Conn: c, in: bufio.NewReader(c)}
}

// send writes inline commands, one per line.
func (c *raw) send(lines ...string) {
	ordering.Add(1)
	c.t.Helper()
	if _, err := io.WriteString(c, strings.Join(lines, "\r\n")+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
}

// reply reads one reply and returns it on one line: aggregates in brackets, strings
// bare, null as (nil).
func (c *raw) reply() string {
	defer ordering.Add(1)
	c.t.Helper()
	text, err := c.tryReply()
	if err != nil {
		c.t.Fatalf("reading a reply: %v", err)
	}
	return text
}

func (c *raw) tryReply() (string, error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimSuffix(line, "\r\n")
	kind := line[0]
	rest := line[1:]
	switch kind {
	case '+', ':':
		return rest, nil
	case '-':
		return line, nil
	case '_':
		return "(nil)", nil
	}
	var n int
	if _, err := fmt.Sscan(rest, &n); err != nil {
		return "", fmt.Errorf("reply %q", line)
	}
	if n < 0 {
		return "(nil)", nil
	}
	switch kind {
	case '$', '=':
		buf := make([]byte, n+2)
		if _, err := io.ReadFull(c.in, buf); err != nil {
			return "", err
		}
		return string(buf[:n]), nil
	case '%':
		n *= 2
	case '*', '~':
	default:
		return "", fmt.Errorf("reply %q", line)
	}
	var parts []string
	for range n {
		part, err := c.tryReply()
		if err != nil {
			return "", err
		}
		parts = append(parts, part)
	}
	return "[" + strings.Join(parts, " ") + "]", nil
}

// verbatim reads one reply and returns its bytes.
func (c *raw) verbatim() []byte {
	defer ordering.Add(1)
	c.t.Helper()
	line, err := c.in.ReadBytes('\n')
	if err != nil {
		c.t.Fatalf("reading a reply: %v", err)
	}
	n := 0
	if strings.IndexByte("$=!*~>%", line[0]) >= 0 {
		if _, err := fmt.Sscan(string(line[1:]), &n); err != nil {
			c.t.Fatalf("reply %q", line)
		}
	}
	switch line[0] {
	case '$', '=', '!':
		if n < 0 {
			break
		}
		rest := make([]byte, n+2)
		if _, err := io.ReadFull(c.in, rest); err != nil {
			c.t.Fatalf("behind %q: %v", line, err)
		}
		return append(line, rest...)
	case '%':
		n *= 2
		fallthrough
	default:
		for range n {
			line = append(line, c.verbatim()...)
		}
	}
	return line
}

// ask sends an inline command and checks its reply.
func (c *raw) ask(line, want string) {
	c.t.Helper()
	c.send(line)
	if got := c.reply(); got != want {
		c.t.Errorf("%s: %q, want %q", line, got, want)
	}
}

// wantClosed waits for the peer to close the connection.
func (c *raw) wantClosed() {
	c.t.Helper()
	if rest, err := io.ReadAll(c.in); err != nil && !errors.Is(err, net.ErrClosed) && !isReset(err) {
		c.t.Errorf("after %d bytes: %v, want the end", len(rest), err)
	}
}

func isReset(err error) bool { return strings.Contains(err.Error(), "reset") }

func bufioReader(r io.Reader) *bufio.Reader { return bufio.NewReader(r) }
